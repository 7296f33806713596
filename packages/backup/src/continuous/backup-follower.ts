/**
 * The main loop of a continuous backup. `types.ts` defines cuts, deltas and bases.
 *
 * For example, a follower starts with an empty target and an interval of one second:
 * 1. Each *round* of the loop saves one cut, with the changes since the last (`cut-writer.ts`).
 * 2. After the first round, a base backup starts in the background (`base-keeper.ts`). Once it has
 *    finished, every later cut can be restored.
 * 3. The target is down for a minute. The rounds continue, and their cuts wait on the local disk
 *    until it is back (`spool.ts`).
 * 4. An hour later the next base is taken, and backups that are no longer needed are removed
 *    (`retention.ts`).
 * 5. The caller's signal aborts. The follower saves a last cut, checks that it can be restored, and
 *    returns.
 */

import { backoffMs, onAbort, reasonOf, unlessAborted, waitFor } from "@titan/platform";
import { type FeedState, reportFailure, reportFeed } from "../create/status-report.js";
import type { ClusterCalls } from "../model/cluster-calls.js";
import {
  BackupError,
  hasCode,
  isBackupError,
  isDenial,
  isPermanent,
  isStorageOutage,
  isWaiting,
} from "../model/errors.js";
import type { FollowOptions, FollowProgress } from "../model/feed-options.js";
import { anotherWriter, type BackupStorage } from "../model/storage.js";
import { isUrl } from "../storage/open-storage.js";
import { BaseKeeper } from "./base-keeper.js";
import { type CutPurpose, CutWriter } from "./cut-writer.js";
import type { CutRecord, FeedStore } from "./feed-store.js";
import { explainWrongCluster, Outage } from "./outage.js";
import { prune } from "./retention.js";
import { Spool } from "./spool.js";
import type { GuardedTarget } from "./target-guard.js";
import { STALL_MS } from "./timeline.js";

export type Timing = Readonly<
  Record<"intervalMs" | "baseIntervalMs" | "fullIntervalMs" | "retryForMs", number>
>;

/** A base backup's request for a new cut, which the next round answers. */
interface CutRequest {
  resolve(record: Promise<CutRecord>): void;
  reject(reason: unknown): void;
}

/** Retries are quick, because under heavy load the nodes keep their changes for only seconds. */
const BACKOFF = { baseMs: 100, maxMs: 2_000 };
/**
 * Retention waits for this many rounds. If another follower already uses the target, this one
 * notices within that time and stops, before it has removed any of the other's files.
 */
const ROUNDS_BEFORE_PRUNING = 5;
/** How many times in a row another follower may write a cut first before this one gives up. */
const MAX_CONFLICTS = 8;
const CHECK_TARGET_MS = 10_000;
const USUAL_INTERVAL_MS = 1_000;
/** A target that is behind for a shorter time, without failing, causes no warning. */
const WARN_AFTER_MS = 5_000;
/** The longest interval between cuts when a slow target stretches it. */
const MAX_PACE_MS = 10_000;
/** How many base backups a stopping follower attempts, if its last cut needs one. */
const MAX_BASES_AT_STOP = 3;
/** How long a stop waits for a running check. Reading a large base would outlast its deadline. */
const CHECK_AT_STOP_MS = 10_000;
const UNCHECKED_WARNING =
  "the base backup is unchecked, because the follower stopped before it had read it: run `titan backup verify` before you rely on it";

export class BackupFollower {
  readonly #calls: ClusterCalls;
  readonly #store: FeedStore;
  readonly #checkHeader: GuardedTarget["check"];
  readonly #options: FollowOptions;
  readonly #timing: Timing;
  readonly #cuts: CutWriter;
  readonly #spool: Spool;
  readonly #bases: BaseKeeper;
  /** Aborts the background tasks: bases, retention, uploads from the spool and status reports. */
  readonly #background = new AbortController();
  readonly #tasks = new Map<"base" | "prune", Promise<unknown>>();
  #cutRequest: CutRequest | undefined;
  #wake: (() => void) | undefined;
  #rounds = 0;
  #isPruningDue = true;
  /** When the target was last known to have the feed, by the monotonic clock. */
  #checkedMs: number;
  #error: string | undefined;
  /** Set while cuts are not being saved. */
  #outage: Outage | undefined;

  constructor(
    calls: ClusterCalls,
    { store, check }: GuardedTarget,
    options: FollowOptions,
    timing: Timing,
    spool: { readonly local: BackupStorage; readonly maxBytes: number },
  ) {
    this.#calls = calls;
    this.#store = store;
    this.#checkHeader = check;
    this.#options = options;
    this.#timing = timing;
    this.#checkedMs = calls.clock.monotonicMs();
    const warn = (message: string) => this.#warn(message);
    const { encryptionKey, encryption, keyspaces, prefix, timeoutMs } = options;
    const { signal } = this.#background;
    const { access } = store.identity;
    this.#spool = new Spool({ ...spool, clock: calls.clock, target: store, signal, warn });
    this.#cuts = new CutWriter(calls, store, this.#spool, warn, timing.intervalMs);
    this.#bases = new BaseKeeper({
      ...{ calls, store, warn, ...timing },
      options: {
        encryptionKey,
        encryption,
        keyspaces,
        prefix,
        access,
        timeoutMs,
        signal,
        onWarning: warn,
      },
      nextCut: () => this.#nextCut(),
    });
  }

  /**
   * Runs the follower until the caller's signal stops it.
   * @param deadline ends the attempt to save a last cut
   * @param replacedId the ID of the backup that the target held at the last run, if that was a
   *   different one
   */
  async run(deadline: AbortSignal, replacedId: string | undefined): Promise<FollowProgress> {
    const { signal } = this.#options;
    await this.#bases.load();
    // The lag counts from the last restorable moment. If it counted from the start of this process,
    // a follower that keeps restarting would never report one.
    const { protectedMs } = this.#bases;
    this.#cuts.savedMs -= Math.max(0, this.#calls.wallMs() - (protectedMs ?? Infinity));
    const excusedMs = Math.max(0, this.#timing.intervalMs - USUAL_INTERVAL_MS);
    const read = () => this.#state();
    const reporting = reportFeed(
      this.#calls,
      read,
      { excusedMs, replacedId },
      this.#background.signal,
    );
    let failure: { readonly error: unknown } | undefined;
    const stopListening = onAbort(deadline, () => this.#background.abort(deadline.reason));
    try {
      await this.#loop().catch((error: unknown) => {
        failure = { error };
        throw error;
      });
      await this.#finish().catch((cause: unknown) => {
        const reason = deadline.aborted
          ? (this.#spool.failure?.error ?? "it took too long")
          : cause;
        const message = `the backup may lack the last writes (${reasonOf(reason)}): run the follower again before you rely on it`;
        throw new BackupError(isBackupError(reason) ? reason.code : "BACKUP_IO", message, {
          cause,
        });
      });
      if (this.#bases.newest && !this.#bases.checker.hasReadAll)
        await this.#warn(UNCHECKED_WARNING);
      return this.#progress();
    } finally {
      stopListening();
      this.#background.abort(signal?.reason);
      this.#cutRequest?.reject(this.#background.signal.reason);
      await Promise.allSettled([reporting, ...this.#tasks.values()]);
      // A follower that lost to another one does not report, since that would replace the winner's
      // report.
      if (failure && this.#cuts.hasWritten && !hasCode(failure.error, "BACKUP_NOT_EMPTY"))
        await reportFailure(this.#calls, this.#progress(), failure.error);
    }
  }

  /** Whether it has saved a cut. If so, `run` reports a failure to the cluster itself. */
  get hasWritten(): boolean {
    return this.#cuts.hasWritten;
  }

  #state(): FeedState {
    const { last, throughMs } = this.#cuts.stored;
    const progress = this.#progress();
    return {
      ...progress,
      protectedMs: this.#bases.protectedMs,
      quorumLagMs: last ? this.#bases.quorumLagMs(last.cut, throughMs) : 0,
      problem:
        this.#outage?.reason ??
        (progress.isRestorable ? this.#cuts.formerSiteWarning : this.#bases.problem),
    };
  }

  async #loop(): Promise<void> {
    const { clock } = this.#calls;
    const { signal } = this.#options;
    const isStopping = (): boolean => signal?.aborted === true;
    for (let failures = 0; !isStopping();) {
      const startedMs = clock.monotonicMs();
      const failure = await this.#round().catch((error: unknown) => ({
        error: explainWrongCluster(error, this.#store.storage.location),
      }));
      failures = failure === undefined ? 0 : failures + 1;
      if (this.#bases.fatal !== undefined) throw this.#bases.fatal;
      await this.#assess(failure ?? this.#spool.failure, startedMs);
      // A round that finds the target full counts too, because only retention can make room there.
      if (failure === undefined || isFull(failure.error)) this.#rounds += 1;
      if (!isStopping() && !isWaiting(failure?.error)) this.#startTasks();
      await this.#options.onProgress?.(this.#progress());
      // The spool empties only if cuts are taken more slowly than they are uploaded.
      const paceMs = Math.min(MAX_PACE_MS, 2 * (this.#spool.uploadMs ?? 0));
      const dueMs = startedMs + Math.max(this.#timing.intervalMs, paceMs);
      const delayMs = failures > 0 ? backoffMs(failures, BACKOFF) : dueMs - clock.monotonicMs();
      await this.#awaitRound(delayMs, failures > 0);
    }
  }

  /** Waits for the next round. Waking much too late means that the process was suspended. */
  async #awaitRound(delayMs: number, isBackoff: boolean): Promise<void> {
    const { clock } = this.#calls;
    const { signal } = this.#options;
    const dueMs = clock.monotonicMs() + Math.max(0, delayMs);
    await (isBackoff ? waitFor(clock, delayMs, signal) : this.#pause(delayMs, signal));
    const lateMs = clock.monotonicMs() - dueMs;
    if (lateMs > STALL_MS) this.#cuts.stalledMs = this.#calls.wallMs() - lateMs + STALL_MS;
  }

  /** Reports the start and the end of an outage. @throws a failure that is not retried */
  async #assess(
    failure: { readonly error: unknown } | undefined,
    startedMs: number,
  ): Promise<void> {
    if (failure === undefined && !this.#spool.isBehind) {
      if (this.#outage?.reason !== undefined) await this.#warn("cuts are being saved again");
      this.#outage = undefined;
      this.#error = undefined;
      return;
    }
    const slow = `${this.#store.storage.location} is slow or does not answer`;
    const { error } = failure ?? { error: new BackupError("BACKUP_IO", slow) };
    this.#error = reasonOf(error);
    if (this.#options.signal?.aborted) return;
    this.#outage ??= new Outage(this.#calls.clock, startedMs);
    const sinceMs = Math.max(this.#outage.sinceMs, this.#spool.uploadedMs, this.#cuts.savedMs);
    const stalledMs = this.#calls.clock.monotonicMs() - sinceMs;
    const hasWorked =
      this.#spool.isInherited || (isFull(error) && this.#bases.newest !== undefined);
    // If the target has never worked, a failure probably means a wrong setting, and is not retried.
    const isAtStart = failure !== undefined && this.#rounds === 0 && !hasWorked;
    if ((isAtStart && !isWaiting(error)) || (isDenial(error) && !this.#cuts.hasWritten))
      throw error;
    if (stalledMs >= this.#timing.retryForMs || this.#outage.isFinal(error)) throw error;
    if (failure === undefined && stalledMs < WARN_AFTER_MS) return;
    const warning = this.#outage.warningFor(error);
    if (warning !== undefined) await this.#warn(warning);
  }

  /** Stores a last cut, and a base if the backup would otherwise lack writes from before the stop. */
  async #finish(): Promise<void> {
    const { signal } = this.#background;
    let stoppedAt: number | undefined;
    for (let bases = 0; ; bases += 1) {
      const last = await this.#lastCut();
      if (this.#cuts.quorumProblem !== undefined) throw new Error(this.#cuts.quorumProblem);
      stoppedAt ??= last.cut.sequence;
      this.#error = undefined;
      if (!(await this.#needsBase(last, stoppedAt))) return;
      if (bases === MAX_BASES_AT_STOP)
        throw new Error("they need a new base backup, which has failed");
      this.#start("base", () => this.#bases.take());
      void this.#tasks.get("base")?.then(() => this.#wake?.());
      while (this.#tasks.has("base")) {
        await this.#pause(this.#timing.intervalMs, signal);
        signal.throwIfAborted();
        await this.#round();
      }
    }
  }

  /** Retries while the target fails, until the deadline of the stop. */
  async #lastCut(): Promise<CutRecord> {
    const { signal } = this.#background;
    const isRetried = (error: unknown): boolean => isDenial(error) && this.#cuts.hasWritten;
    for (let failures = 1; ; failures += 1) {
      try {
        await this.#advance("last");
        const { error } = this.#spool.failure ?? {};
        if (isPermanent(error) && !isRetried(error)) await this.#spool.flush();
        const last = await this.#storedCut();
        await unlessAborted(this.#checkTarget(), signal);
        return last;
      } catch (error) {
        const isOutage = isStorageOutage(error) && this.#spool.failure !== undefined;
        if (!isOutage && !isRetried(error)) throw error;
        await waitFor(this.#calls.clock, backoffMs(failures, BACKOFF), signal);
        if (signal.aborted) throw error;
      }
    }
  }

  /**
   * Whether a stopping follower must take a base so that `last` can be restored. It does not wait
   * for the feed's very first base, which the next follower continues.
   */
  async #needsBase(last: CutRecord, stoppedAt: number): Promise<boolean> {
    const { newest, checker } = this.#bases;
    const { signal } = this.#background;
    if (newest === undefined) return false;
    const isBusy = this.#tasks.has("base");
    this.#start("base", () => this.#bases.check());
    await waitFor(this.#calls.clock, CHECK_AT_STOP_MS, signal, (wake) => {
      void (isBusy ? this.#bases.checking : this.#tasks.get("base"))?.then(wake, wake);
    });
    // That check may be old, unfinished or failed, so it does not show that all files are there.
    const { plan } = await unlessAborted(checker.assess(), signal);
    if (plan?.base.run !== last.cut.run || !this.#bases.leadsTo(last.cut)) return true;
    const { keyspaces } = await this.#store.catalogOf(last);
    return (
      keyspaces.some(({ quorum }) => quorum) && newest.from < (last.cut.quorum?.since ?? stoppedAt)
    );
  }

  async #round(): Promise<void> {
    const request = this.#cutRequest;
    if (this.#calls.clock.monotonicMs() - this.#checkedMs >= CHECK_TARGET_MS)
      await this.#spool.tryRequest(() => this.#checkTarget());
    const before = this.#cuts.stored.last;
    await this.#advance(request === undefined ? "regular" : "base");
    await this.#checkStillStored(before);
    if (request !== undefined) this.#cutRequest = undefined;
    request?.resolve(this.#storedCut());
  }

  /**
   * Checks that a directory still has a cut that was stored. It may have been emptied, or replaced
   * by an older copy that has the same header.
   */
  async #checkStillStored(record: CutRecord | undefined): Promise<void> {
    if (record === undefined || isUrl(this.#store.storage.location)) return;
    await this.#spool.tryRequest(async () => {
      const found = await this.#store.readableCut(record.cut.sequence);
      if (found?.id !== record.id) this.#bases.markUnrestorable();
    });
  }

  /** Resolves with the newest cut, once the target has it. */
  async #storedCut(): Promise<CutRecord> {
    const { last, outcome } = this.#cuts;
    if (await unlessAborted(outcome, this.#background.signal)) return last as CutRecord;
    throw new BackupError("BACKUP_IO", "changes that waited in the spool were dropped");
  }

  async #checkTarget(): Promise<void> {
    const nowMs = this.#calls.clock.monotonicMs();
    await this.#checkHeader();
    this.#checkedMs = nowMs;
  }

  async #advance(purpose: CutPurpose): Promise<void> {
    for (let conflicts = 0; !(await this.#cuts.advance(purpose)); conflicts += 1) {
      if (conflicts === MAX_CONFLICTS) throw anotherWriter(this.#store.storage.location);
    }
  }

  #pause(delayMs: number, signal: AbortSignal | undefined): Promise<void> | undefined {
    if (this.#cutRequest !== undefined) return undefined;
    return waitFor(this.#calls.clock, Math.max(0, delayMs), signal, (wake) => {
      this.#wake = wake;
    });
  }

  #nextCut(): Promise<CutRecord> {
    return new Promise((resolve, reject) => {
      const { signal } = this.#background;
      if (signal.aborted) reject(signal.reason as Error);
      this.#cutRequest = { resolve, reject };
      this.#wake?.();
    });
  }

  #startTasks(): void {
    const { last, throughMs } = this.#cuts;
    // Bases wait while the target is down, but not if it is only slow.
    const isWorking = this.#outage?.reason === undefined || this.#spool.uploadMs !== undefined;
    if (last === undefined) return;
    if (isWorking && this.#bases.isDue({ ...last.cut, timeMs: throughMs })) {
      this.#start("base", async () => {
        await this.#bases.take();
        this.#isPruningDue = true;
      });
    } else if (this.#error === undefined && this.#bases.checker.isDue) {
      this.#start("base", () => this.#bases.check());
    }
    if (this.#isPruningDue && this.#rounds >= ROUNDS_BEFORE_PRUNING) {
      this.#start("prune", () => this.#prune(this.#cuts.stored.throughMs));
    }
  }

  /** Starts a background task, unless one of that name is running. */
  #start(name: "base" | "prune", task: () => Promise<void>): void {
    if (this.#tasks.has(name)) return;
    // Only the caller's `onWarning` can fail here.
    const running = task().catch(() => {});
    this.#tasks.set(
      name,
      running.finally(() => this.#tasks.delete(name)),
    );
  }

  async #prune(nowMs: number): Promise<void> {
    const { keep, encryptionKey } = this.#options;
    const { signal } = this.#background;
    this.#isPruningDue = false;
    const settledMs = nowMs - this.#timing.baseIntervalMs;
    const isInUse = (name: string): boolean => name === this.#bases.unfinished?.name;
    try {
      await prune(this.#store, { keep, encryptionKey, signal, settledMs, isInUse });
    } catch (error) {
      if (!signal.aborted) await this.#warn(`old backups were not removed: ${reasonOf(error)}`);
    }
  }

  #progress(): FollowProgress {
    const { stored, saved, savedMs } = this.#cuts;
    const { last, throughMs } = stored;
    const { newest, copying } = this.#bases;
    return {
      id: this.#store.identity.id,
      location: this.#store.storage.location,
      sequence: last?.cut.sequence ?? 0,
      throughMs,
      lagMs: Math.round(this.#calls.clock.monotonicMs() - savedMs),
      isRestorable: last !== undefined && this.#bases.leadsTo(last.cut),
      gaps: last?.gaps.count ?? 0,
      lastGapMs: last?.gaps.lastMs,
      lastBaseMs: newest?.readyMs,
      copying,
      ...saved,
      error: this.#error,
    };
  }

  async #warn(message: string): Promise<unknown> {
    return this.#options.onWarning?.(message);
  }
}

function isFull(error: unknown): boolean {
  return hasCode(error, "BACKUP_DISK_FULL");
}
