/**
 * Schedules *cuts*, the states of all shards at one instant from which snapshots and backups read. Each
 * cut briefly *freezes* writes, so the node that leads shard 0 takes them one at a time, with pauses.
 *
 * Concurrent callers share the next cut. They cannot join one that has begun, since it may lack a write
 * that was acknowledged before their call. Cuts of a single shard have their own coordinator, on the
 * node that leads that shard.
 */

import { randomHex } from "@titan/platform";
import { KvError } from "../../model/kv/kv-error.js";
import type { RequestScope } from "../../model/request-scope.js";
import { sleep, waitFor } from "../../model/waiting.js";
import { notLeader } from "../../shard/replica-errors.js";
import { CutAttempt, probeLeaders, type TakenCut } from "./cut-attempt.js";
import type { CutDeps } from "./cut-calls.js";
import type { CutStats } from "./cut-stats.js";

export const COORDINATING_SHARD = 0;
export const ID_DIGITS = 12;

/**
 * The more cuts are open, the further apart new ones begin. Slow readers then share cuts, and stay
 * within their limit.
 */
const SPACING = { perOpenCutMs: 10, maxMs: 100 };
/** After a cut has delayed writes, the next cut waits for this multiple of the delay. */
const REST_PER_DELAY = 3;
/**
 * A long rest ends if the slow link that caused it is no longer in the way. A link counts as the cause
 * if the delay was at most `delayPerProbe` times as long as the probes. They are then repeated at this
 * interval, until they are `speedUp` times as quick.
 */
const RECOVERY = { delayPerProbe: 8, intervalMs: 1_000, speedUp: 4 };
/**
 * A rate limit that keeps cuts from delaying writes for more than a tenth of the time. Each cut is
 * charged ten times its delay. Once the charges exceed the elapsed time by `creditMs`, the next cut
 * waits, but for at most `maxPauseMs`.
 */
const SUSTAINED = { chargePerDelay: 10, creditMs: 5_000, maxPauseMs: 1_000 };
const BACKOFF = { firstMs: 100, maxMs: 1_000 };
/** A cut is reused for this long, which leaves its callers time to claim its views. */
const REUSE_MS = 1_000;
const MIN_FREEZE_MS = 250;
/** This limit and `STEP_MS` are raised to the election timeout, if that is longer. */
const MAX_FREEZE_MS = 2_000;
const STEP_MS = 1_500;
/** The time limit of the next freeze, as a multiple of the last freeze's duration. */
const FREEZE_MARGIN = { afterCut: 4, afterFailure: 2 };

type Waiter = (result: TakenCut | Error) => void;

export interface CutRequest {
  /** Makes the shards remember the cut, so that a later one can prove that it follows. */
  readonly forBackup: boolean;
  /**
   * The ID of the attempt that this caller waited for in its previous call. That attempt may have
   * begun since.
   */
  readonly awaited: number | undefined;
}

/** The latest attempt. It may outlast a call, whose caller then asks again. */
interface Begun {
  readonly id: number;
  readonly forBackup: boolean;
  readonly waiters: Set<Waiter>;
  result?: TakenCut | Error;
}

export class CutCoordinator {
  readonly #deps: CutDeps;
  readonly #stats: CutStats;
  readonly #onlyShard: number | undefined;
  /** The callers that wait for the next attempt. The node's limits on calls bound their number. */
  #waiting = new Set<Waiter>();
  #nextId: number | undefined;
  #isNextForBackup = false;
  #begun: Begun | undefined;
  #isRunning = false;
  #nextStartMs = -Infinity;
  #paidUntilMs = -Infinity;
  #freezeMs = MIN_FREEZE_MS;
  /** How long the probes of the last attempt took, if that explains its delay, and otherwise 0. */
  #probeMs = 0;
  #failures = 0;
  #last: TakenCut | undefined;
  #reuseUntilMs = -Infinity;
  #suspects: ReadonlySet<number> = new Set();

  constructor(deps: CutDeps, stats: CutStats, onlyShard?: number) {
    this.#onlyShard = onlyShard;
    this.#deps = deps;
    this.#stats = stats;
  }

  /**
   * Waits for the next attempt.
   * @returns the attempt's cut or failure, or its ID if the call times out first
   * @throws KvError `NOT_LEADER`
   */
  async next(
    { forBackup, awaited }: CutRequest,
    { timeoutMs, signal }: RequestScope,
  ): Promise<TakenCut | KvError | number> {
    const refusal = this.#refusal();
    if (refusal !== undefined) throw refusal;
    const begun = this.#begun?.id === awaited ? this.#begun : undefined;
    const id = begun?.id ?? this.#idOfNext();
    if (begun === undefined) this.#isNextForBackup ||= forBackup;
    let result = begun?.result;
    if (result === undefined) {
      await waitFor(this.#deps.clock, timeoutMs, signal, (wake) => {
        const waiter: Waiter = (outcome) => {
          result = outcome;
          wake();
        };
        const waiters = (begun?.waiters ?? this.#waiting).add(waiter);
        if (!this.#isRunning) void this.#run();
        return () => waiters.delete(waiter);
      });
    }
    if (result instanceof Error && !(result instanceof KvError)) throw result;
    return result ?? id;
  }

  #idOfNext(): number {
    return (this.#nextId ??= Number.parseInt(randomHex(this.#deps.random, ID_DIGITS), 16));
  }

  /** Runs attempts while callers are waiting. It never rejects. */
  async #run(): Promise<void> {
    this.#isRunning = true;
    while (this.#waiting.size > 0) {
      if (this.#restMs > 0) await this.#rest();
      const waiters = this.#waiting;
      this.#waiting = new Set();
      if (waiters.size === 0) break;
      const begun: Begun = { id: this.#idOfNext(), forBackup: this.#isNextForBackup, waiters };
      this.#begun = begun;
      this.#nextId = undefined;
      this.#isNextForBackup = false;
      const result = this.#refusal() ?? (await this.#attempt());
      begun.result = result;
      for (const waiter of waiters) waiter(result);
    }
    this.#isRunning = false;
  }

  get #restMs(): number {
    return Math.ceil(this.#nextStartMs - this.#deps.clock.monotonicMs());
  }

  async #rest(): Promise<void> {
    const { clock } = this.#deps;
    while (this.#probeMs > 0 && this.#restMs > RECOVERY.intervalMs) {
      await sleep(clock, RECOVERY.intervalMs);
      const probing = probeLeaders(this.#deps, this.#onlyShard, this.#probeMs / RECOVERY.speedUp);
      if (await probing.catch(() => undefined)) return;
    }
    await sleep(clock, Math.max(0, this.#restMs));
  }

  async #attempt(): Promise<TakenCut | Error> {
    const { view, clock } = this.#deps;
    const electionMs = view.electionMs ?? 0;
    const { id, forBackup } = this.#begun as Begun;
    const startedMs = clock.monotonicMs();
    const attempt = new CutAttempt(this.#deps, {
      id,
      forBackup,
      onlyShard: this.#onlyShard,
      stepMs: Math.max(STEP_MS, electionMs),
      freezeMs: this.#freezeMs,
      maxFreezeMs: Math.max(MAX_FREEZE_MS, electionMs),
      suspects: this.#suspects,
      last: forBackup || startedMs >= this.#reuseUntilMs ? undefined : this.#last,
    });
    const result = await attempt.run().catch((error: unknown) => error as Error);
    const { frozenMs, delayMs, probeMs, unmarked } = attempt;
    this.#probeMs = delayMs <= RECOVERY.delayPerProbe * probeMs ? probeMs : 0;
    const hasFailed = result instanceof Error;
    this.#failures = hasFailed ? this.#failures + 1 : 0;
    const lastAtMs = this.#last?.atMs ?? 0;
    if (!hasFailed && result.id !== id) {
      this.#stats.outcomes.reused += 1;
      return (this.#last = { ...result, atMs: Math.max(lastAtMs, result.atMs) });
    }
    // The set is shared with the attempt, so late answers to its marks still remove shards from it.
    if (frozenMs !== undefined || !hasFailed) this.#suspects = unmarked;
    if (frozenMs !== undefined) {
      const margin = hasFailed ? FREEZE_MARGIN.afterFailure : FREEZE_MARGIN.afterCut;
      this.#freezeMs = Math.max(MIN_FREEZE_MS, margin * frozenMs);
    }
    const restedMs = clock.monotonicMs() + REST_PER_DELAY * delayMs;
    this.#nextStartMs = Math.max(startedMs + this.#spacingMs(), restedMs);
    this.#stats.record(hasFailed, frozenMs);
    if (hasFailed) return result;
    this.#charge(delayMs);
    this.#reuseUntilMs = startedMs + REUSE_MS;
    return (this.#last = { ...result, atMs: Math.max(lastAtMs + 1, result.atMs) });
  }

  #spacingMs(): number {
    if (this.#failures > 0)
      return Math.min(BACKOFF.maxMs, BACKOFF.firstMs * 2 ** (this.#failures - 1));
    const open = 1 + (this.#deps.replica(this.#onlyShard ?? COORDINATING_SHARD)?.cuts.claimed ?? 0);
    return Math.min(SPACING.maxMs, SPACING.perOpenCutMs * open);
  }

  #charge(delayMs: number): void {
    const { chargePerDelay, creditMs, maxPauseMs } = SUSTAINED;
    const nowMs = this.#deps.clock.monotonicMs();
    const paidUntilMs = Math.max(this.#paidUntilMs, nowMs) + chargePerDelay * delayMs;
    this.#paidUntilMs = Math.min(paidUntilMs, nowMs + creditMs + maxPauseMs);
    this.#nextStartMs = Math.max(this.#nextStartMs, this.#paidUntilMs - creditMs);
  }

  #refusal(): KvError | undefined {
    const replica = this.#deps.view.replica(this.#onlyShard ?? COORDINATING_SHARD);
    return replica?.isLeader === true ? undefined : notLeader(replica?.leader);
  }
}
