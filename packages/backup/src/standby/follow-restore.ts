/**
 * Runs the *restorer*, the loop that keeps a *standby* (a read-only cluster) up to date with the
 * continuous backup of a *primary* cluster, until it is stopped or the standby is promoted.
 *
 * The backup, or *feed*, is written by a *follower* process. It consists of *base* backups and of
 * *deltas* with the changes since. The standby's *moment* is the primary's time up to which it has
 * applied everything. To write to the standby, a restorer claims a numbered *term*, which fences off
 * earlier writers.
 */

import { backoffMs, checkOptions, reasonOf } from "@titan/platform";
import type { GetStandbyResponse } from "@titan/proto";
import { type Feed, openFeed } from "../continuous/feed.js";
import { isFeed } from "../continuous/location.js";
import { checkEncryptionOptions } from "../create/encryption-guard.js";
import { ClusterCalls } from "../model/cluster-calls.js";
import { type ClusterConnection, isClientError } from "../model/connection.js";
import { Denials } from "../model/denials.js";
import {
  hasCode,
  isDamage,
  isDenial,
  isPermanent,
  isStorageOutage,
  mismatch,
} from "../model/errors.js";
import type { TransferOptions } from "../model/options.js";
import type { BackupStorage } from "../model/storage.js";
import { isSuperseded } from "../restore/stepped-writer.js";
import { positionOf, StandbyLoader } from "./standby-loader.js";
import { checkPrimary, readStandby, StandbyTerm } from "./standby-term.js";

export interface StandbyOptions
  extends Pick<TransferOptions, "encryptionKey" | "signal" | "timeoutMs" | "onWarning"> {
  /**
   * With `false`, the primary's users, roles and access mode are left out, even if that makes
   * protected keys readable. @default true
   */
  readonly access?: boolean | undefined;
  /** `false` lets an unencrypted standby follow a primary that is encrypted at rest. @default refused */
  readonly encryption?: false | undefined;
}

export interface FollowRestoreOptions extends StandbyOptions {
  /** How often to look for new changes. Without any, it slows down to a fifth, or once a second. @default 200 */
  readonly pollMs?: number | undefined;
  /** Called when the phase or the moment changes. The work waits for a promise that it returns. */
  readonly onProgress?: ((progress: FollowRestoreProgress) => unknown) | undefined;
}

export interface FollowRestoreProgress {
  /** It is `waiting` for a base backup, for the end of a failure, or for a promotion. */
  readonly phase: "waiting" | "loading" | "following";
  /** The last moment of the primary that the standby has applied completely, in ISO 8601. */
  readonly moment: string | undefined;
  /** How long ago that was, by this machine's clock. */
  readonly lagMs: number | undefined;
}

export const STANDBY_OPTIONS = {
  encryptionKey: true,
  signal: true,
  timeoutMs: true,
  onWarning: true,
  access: true,
  encryption: true,
} as const;

const OPTIONS = { ...STANDBY_OPTIONS, pollMs: true, onProgress: true } as const;
const DEFAULT_POLL_MS = 200;
const MAX_POLL_MS = 60_000;
const BACKOFF = { baseMs: 250, maxMs: 10_000 };
/**
 * Applying deltas delays consistent reads on the standby. So after `workMs` of catching up, the
 * restorer pauses for the fraction `share` of the time that it has worked, but for at most `maxMs`.
 */
const THROTTLE = { workMs: 1_000, share: 0.25, maxMs: 1_000 };
/**
 * Quorum (leaderless) keyspaces are copied separately from the deltas. This is the interval between
 * copies while new deltas arrive (`busy`) and while none do (`idle`).
 */
const QUORUM_COPY_INTERVAL_MS = { busy: 3_000, idle: 20_000 };
/** After this many polls without a new delta, the restorer polls less often. */
const IDLE = { polls: 10, factor: 5, maxMs: 1_000 };
/** After this many polls without any change, the restorer reopens the backup. */
const STALLED_POLLS = 15;
const FEED_WAIT_MS = 3_000;
/**
 * How long connection failures are retried at startup. It is limited because the address may be wrong.
 */
const START_MS = 60_000;
const TERM_CHECK_MS = 1_000;
const REPEAT_WARNING_MS = 60_000;
const MAX_REMEMBERED_WARNINGS = 64;
const ROLLED_BACK =
  "the standby has gone back to an earlier state: the restorer continues from there";
const TRANSIENT: readonly string[] = [
  "CLIENT_UNAVAILABLE",
  "CLIENT_TIMEOUT",
  "CLIENT_OVERLOADED",
  "CLIENT_RESOURCE_EXHAUSTED",
];

/** Documented where `@titan/client/backup` exports it. */
export async function followRestore(
  connection: ClusterConnection,
  location: string | BackupStorage,
  options: FollowRestoreOptions = {},
): Promise<"stopped" | "promoted"> {
  checkOptions(options, OPTIONS, "followRestore()");
  checkEncryptionOptions({ encryption: options.encryption });
  const { pollMs = DEFAULT_POLL_MS, signal } = options;
  if (!Number.isInteger(pollMs) || pollMs < 1 || pollMs > MAX_POLL_MS)
    throw new RangeError(`pollMs must be an integer from 1 to ${MAX_POLL_MS}`);
  const calls = new ClusterCalls(connection, { timeoutMs: options.timeoutMs, signal });
  const restorer = new Restorer(calls, location, options, pollMs);
  try {
    return await restorer.run();
  } catch (error) {
    if (signal?.aborted === true) return "stopped";
    throw error;
  }
}

export function toIso(timeMs: number | undefined): string | undefined {
  return timeMs ? new Date(timeMs).toISOString() : undefined;
}

class Restorer {
  readonly #calls: ClusterCalls;
  readonly #location: string | BackupStorage;
  readonly #options: FollowRestoreOptions;
  readonly #pollMs: number;
  readonly #warnedMs = new Map<string, number>();
  /** Tracks "access denied" errors of the quorum keyspace copies, to decide when to stop retrying. */
  readonly #copyDenials: Denials;
  #reported = "";
  #momentMs = 0;

  constructor(
    calls: ClusterCalls,
    location: string | BackupStorage,
    options: FollowRestoreOptions,
    pollMs: number,
  ) {
    this.#calls = calls;
    this.#location = location;
    this.#options = options;
    this.#pollMs = pollMs;
    this.#copyDenials = new Denials(calls.clock);
  }

  async run(): Promise<"promoted"> {
    const calls = this.#calls;
    const endMs = calls.clock.monotonicMs() + START_MS;
    const isStartupOutage = (error: unknown): boolean =>
      isOutage(error) && calls.clock.monotonicMs() < endMs;
    let state = await this.#withRetries(() => readStandby(calls), isStartupOutage);
    if (state.promotion !== undefined) return "promoted";
    const feed = await this.#withRetries(() => this.#awaitFeed(), isStartupOutage);
    checkPrimary(state.progress, feed.identity);
    for (let mayTakeOver = true; state.promotion === undefined;) {
      this.#momentMs = state.progress?.momentMs ?? 0;
      let heldTerm = -1;
      if (state.standby?.state === "promoting") {
        await this.#report("waiting");
        await this.#warn(
          "the standby is being promoted: repeat titan promote if it was interrupted",
        );
        await calls.pause(this.#pollMs);
      } else if (mayTakeOver || state.holder === "") heldTerm = await this.#claimTerm(state, feed);
      else throw mismatch("another restorer has taken over this standby: run only one");
      state = await this.#withRetries(() => readStandby(calls));
      // If this restorer was rejected although nobody has claimed a later term, the standby was rolled
      // back, and the restorer may claim a term again.
      mayTakeOver = state.promotion === undefined && state.term <= heldTerm;
      if (mayTakeOver) await this.#warn(ROLLED_BACK);
    }
    return "promoted";
  }

  /**
   * Claims the next term, and applies the backup until the standby no longer accepts that term.
   * @returns the claimed term, or -1 if the claim was rejected
   */
  async #claimTerm(seen: GetStandbyResponse, feed: Feed): Promise<number> {
    let loader: StandbyLoader | undefined;
    try {
      const claim = StandbyTerm.claimer(this.#calls, seen, false);
      loader = new StandbyLoader(await this.#withRetries(claim), feed, {
        location: this.#location,
        access: this.#options.access,
        encryption: this.#options.encryption,
        warn: (message) => this.#warn(message),
        onLoading: () => this.#report("loading"),
      });
      await this.#follow(loader, seen.term + 1);
    } catch (error) {
      if (!isSuperseded(error)) throw error;
    } finally {
      await loader?.stopCopying();
    }
    return loader === undefined ? -1 : seen.term + 1;
  }

  /** Polls the backup and applies new changes for as long as `term` is the standby's current term. */
  async #follow(loader: StandbyLoader, term: number): Promise<void> {
    const { clock } = this.#calls;
    let restedMs = clock.monotonicMs();
    let checkedMs = restedMs;
    let lastCopy = { atMs: -Infinity, applied: -1 };
    let [applied, idlePolls, stalledPolls] = [-1, 0, 0];
    let fatal: { readonly error: unknown } | undefined;
    const isReplaced = async () => (await readStandby(this.#calls)).term !== term;
    for (let blocked = 0; ;) {
      const result = await this.#withRetries(async (failures) => {
        // A backup that was deleted or recreated looks like an idle one until it is reopened.
        if (failures + blocked > 0 || stalledPolls >= STALLED_POLLS) {
          stalledPolls = 0;
          // Check the term first, so that a promotion ends the retries even if the storage is gone.
          if (await isReplaced()) return undefined;
          loader.use(await this.#openFeed());
        }
        return loader.advance();
      });
      if (result === undefined) return;
      if (fatal !== undefined) throw fatal.error;
      const momentMs = loader.progress?.momentMs ?? 0;
      const reached = positionOf(loader.progress)?.applied ?? -1;
      idlePolls = reached === applied ? idlePolls + 1 : 0;
      applied = reached;
      stalledPolls = momentMs === this.#momentMs ? stalledPolls + 1 : 0;
      this.#momentMs = momentMs;
      const phase = this.#momentMs === 0 ? "loading" : "following";
      await this.#report(result === "blocked" ? "waiting" : phase);
      blocked = result === "blocked" ? blocked + 1 : 0;
      if (blocked > 0 && this.#momentMs > 0)
        await this.#warn("the backup has a gap after the standby's moment: waiting for a new base");
      if (clock.monotonicMs() >= checkedMs + TERM_CHECK_MS) {
        // A restorer normally learns from a rejected write that it was replaced. An idle one writes
        // nothing, so it has to check the term.
        if (await this.#withRetries(isReplaced)) return;
        checkedMs = clock.monotonicMs();
      }
      const copyIntervalMs =
        lastCopy.applied === applied ? QUORUM_COPY_INTERVAL_MS.idle : QUORUM_COPY_INTERVAL_MS.busy;
      if (clock.monotonicMs() >= lastCopy.atMs + copyIntervalMs) {
        lastCopy = { atMs: clock.monotonicMs(), applied };
        this.#copy(loader).catch((error: unknown) => (fatal = { error }));
      }
      const workedMs = clock.monotonicMs() - restedMs;
      if (result === "behind" && (phase === "loading" || workedMs < THROTTLE.workMs)) continue;
      const slowMs = idlePolls < IDLE.polls ? 0 : Math.min(IDLE.factor * this.#pollMs, IDLE.maxMs);
      const pollMs = Math.max(slowMs, Math.min(blocked + 1, 10) * this.#pollMs);
      const idleMs = result === "behind" ? 0 : pollMs;
      await this.#calls.pause(
        Math.max(idleMs, Math.min(THROTTLE.share * workedMs, THROTTLE.maxMs)),
      );
      restedMs = clock.monotonicMs();
    }
  }

  /** Retries `work` after transient failures. */
  async #withRetries<Result>(
    work: (failures: number) => Promise<Result>,
    isRetryable = isTransient,
  ): Promise<Result> {
    const denials = new Denials(this.#calls.clock);
    for (let failures = 0; ; failures += 1) {
      try {
        return await work(failures);
      } catch (error) {
        const isFinal = !isRetryable(error) || denials.isFinal(error);
        if (isFinal || this.#options.signal?.aborted === true) throw error;
        await this.#warn(`trying again after a failure: ${reasonOf(error)}`);
        await this.#report("waiting");
      }
      await this.#calls.pause(backoffMs(failures + 1, BACKOFF));
    }
  }

  /**
   * Waits briefly for the feed to appear, since its follower may have been started at the same
   * time.
   */
  async #awaitFeed(): Promise<Feed> {
    const { clock, options } = this.#calls;
    const endMs = clock.monotonicMs() + FEED_WAIT_MS;
    while (
      clock.monotonicMs() < endMs &&
      !(await isFeed(this.#location, { signal: options.signal }))
    )
      await this.#calls.pause(this.#pollMs);
    return this.#openFeed();
  }

  #openFeed(): Promise<Feed> {
    const { encryptionKey, signal } = this.#options;
    return openFeed(this.#location, { encryptionKey, signal });
  }

  async #report(phase: FollowRestoreProgress["phase"]): Promise<void> {
    const moment = toIso(this.#momentMs);
    if (this.#reported === `${phase} ${moment}`) return;
    this.#reported = `${phase} ${moment}`;
    const lagMs =
      moment === undefined ? undefined : Math.max(0, this.#calls.wallMs() - this.#momentMs);
    await this.#options.onProgress?.({ phase, moment, lagMs });
  }

  async #warn(message: string): Promise<void> {
    const nowMs = this.#calls.clock.monotonicMs();
    if (nowMs < (this.#warnedMs.get(message) ?? -Infinity) + REPEAT_WARNING_MS) return;
    if (this.#warnedMs.size >= MAX_REMEMBERED_WARNINGS) this.#warnedMs.clear();
    this.#warnedMs.set(message, nowMs);
    await this.#options.onWarning?.(message);
  }

  /** Updates the quorum keyspaces. After a transient failure, the next update tries again. */
  async #copy(loader: StandbyLoader): Promise<void> {
    try {
      await loader.copyQuorumKeyspaces();
      this.#copyDenials.clear();
    } catch (error) {
      if (isSuperseded(error) || this.#options.signal?.aborted === true) return;
      if (this.#copyDenials.isFinal(error) || hasCode(error, "BACKUP_MISMATCH")) throw error;
      await this.#warn(`the quorum keyspaces were not updated: ${reasonOf(error)}`);
    }
  }
}

function isOutage(error: unknown): boolean {
  return isClientError(error) ? TRANSIENT.includes(error.code) : isStorageOutage(error);
}

/**
 * Whether an error is worth retrying. That includes a missing backup, whose volume may only be
 * unmounted.
 */
function isTransient(error: unknown): boolean {
  const hasVanished = hasCode(error, "BACKUP_FORMAT");
  if (isDenial(error)) return true;
  return isOutage(error) || (!isPermanent(error) && (isDamage(error) || hasVanished));
}
