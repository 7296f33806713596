/** The follower's loop. It saves a cut at each interval, and starts bases and retention beside it. */

import { backoffMs, reasonOf, waitFor } from "@titan/platform";
import { reportFeed } from "../create/status-report.js";
import { FEED_FILE } from "../format/feed-names.js";
import type { ClusterCalls } from "../model/cluster-calls.js";
import { isClientError } from "../model/connection.js";
import { isBackupError, mismatch } from "../model/errors.js";
import type { FollowOptions, FollowProgress } from "../model/feed-options.js";
import { anotherWriter, locationOf } from "../model/storage.js";
import { BaseKeeper } from "./base-keeper.js";
import { CutWriter } from "./cut-writer.js";
import type { CutRecord, FeedStore } from "./feed-store.js";
import { isFeed } from "./location.js";
import { prune } from "./retention.js";
import { protectedThrough } from "./timeline.js";

export type Timing = Readonly<
  Record<"intervalMs" | "baseIntervalMs" | "fullIntervalMs" | "retryForMs", number>
>;

interface Request {
  resolve(record: CutRecord): void;
  reject(reason: unknown): void;
}

/** Short, since the nodes remember changes only for seconds under heavy load. */
const BACKOFF = { baseMs: 100, maxMs: 2_000 };
/** By then, a second follower has met the first and stopped, without removing any of its work. */
const ROUNDS_BEFORE_PRUNING = 5;
const MAX_CONFLICTS = 8;
const CHECK_TARGET_MS = 10_000;
const USUAL_INTERVAL_MS = 1_000;
const FATAL = new Set([
  "BACKUP_MISMATCH",
  "BACKUP_NOT_EMPTY",
  "CLIENT_CLOSED",
  "CLIENT_PERMISSION_DENIED",
]);

export class Follower {
  readonly #calls: ClusterCalls;
  readonly #store: FeedStore;
  readonly #options: FollowOptions;
  readonly #timing: Timing;
  readonly #cuts: CutWriter;
  readonly #bases: BaseKeeper;
  /** Ends the work beside the loop. */
  readonly #background = new AbortController();
  readonly #tasks = new Map<"base" | "prune", Promise<unknown>>();
  #request: Request | undefined;
  #wake: (() => void) | undefined;
  #rounds = 0;
  #isPruningDue = true;
  /** When the last successful round began, by the monotonic clock. */
  #savedMs: number;
  /** When the target was last known to have the feed, by the same clock. */
  #checkedMs: number;
  #error: string | undefined;

  constructor(calls: ClusterCalls, store: FeedStore, options: FollowOptions, timing: Timing) {
    this.#calls = calls;
    this.#store = store;
    this.#options = options;
    this.#timing = timing;
    this.#savedMs = calls.clock.monotonicMs();
    this.#checkedMs = this.#savedMs;
    const warn = (message: string) => this.#warn(message);
    const { encryptionKey, keyspaces, prefix, timeoutMs } = options;
    const { signal } = this.#background;
    const { access } = store.identity;
    this.#cuts = new CutWriter(calls, store, warn, timing.intervalMs);
    this.#bases = new BaseKeeper({
      ...{ calls, store, warn, ...timing },
      options: { encryptionKey, keyspaces, prefix, access, timeoutMs, signal, onWarning: warn },
      nextCut: () => this.#nextCut(),
    });
  }

  /** Resolves when the signal has stopped it. */
  async run(): Promise<FollowProgress> {
    const { signal } = this.#options;
    await this.#bases.load();
    // Otherwise a follower that keeps restarting would never report a lag.
    const protectedMs = await protectedThrough(this.#store);
    this.#savedMs -= Math.max(0, this.#calls.wallMs() - (protectedMs ?? Infinity));
    const excusedMs = Math.max(0, this.#timing.intervalMs - USUAL_INTERVAL_MS);
    const read = () => this.#progress();
    const reporting = reportFeed(this.#calls, read, excusedMs, this.#background.signal);
    try {
      await this.#loop();
      if (await this.#round()) await this.#warn(`no last cut was saved: ${this.#error}`);
      return this.#progress();
    } finally {
      this.#background.abort(signal?.reason);
      this.#request?.reject(this.#background.signal.reason);
      await Promise.allSettled([reporting, ...this.#tasks.values()]);
    }
  }

  async #loop(): Promise<void> {
    const { clock } = this.#calls;
    const { signal } = this.#options;
    const { intervalMs, retryForMs } = this.#timing;
    const isStopping = (): boolean => signal?.aborted === true;
    for (let failures = 0; !isStopping(); ) {
      const startedMs = clock.monotonicMs();
      const failure = await this.#round();
      if (failure !== undefined && !isStopping()) {
        const { error } = failure;
        const isOverdue = clock.monotonicMs() - this.#savedMs >= retryForMs;
        if (this.#rounds === 0 || isOverdue || isFatal(error)) throw error;
        if (failures === 0) await this.#warn(`no cut is being saved; retrying: ${this.#error}`);
      }
      if (failure === undefined && failures > 0) await this.#warn("cuts are being saved again");
      failures = failure === undefined ? 0 : failures + 1;
      if (!isStopping()) this.#startTasks();
      await this.#options.onProgress?.(this.#progress());
      if (failures > 0) await waitFor(clock, backoffMs(failures, BACKOFF), signal);
      else await this.#pause(startedMs + intervalMs - clock.monotonicMs());
    }
  }

  /** @returns the failure, if nothing was saved */
  async #round(): Promise<{ readonly error: unknown } | undefined> {
    const startedMs = this.#calls.clock.monotonicMs();
    const request = this.#request;
    try {
      await this.#checkTarget();
      await this.#advance(request !== undefined);
    } catch (error) {
      this.#error = reasonOf(error);
      return { error };
    }
    this.#rounds += 1;
    this.#savedMs = startedMs;
    this.#error = undefined;
    if (request !== undefined) this.#request = undefined;
    request?.resolve(this.#cuts.last as CutRecord);
    return undefined;
  }

  /** Writes would still succeed, but nothing could be restored from them. */
  async #checkTarget(): Promise<void> {
    const nowMs = this.#calls.clock.monotonicMs();
    if (nowMs - this.#checkedMs < CHECK_TARGET_MS) return;
    const { storage } = this.#store;
    if (!(await isFeed(storage))) {
      throw mismatch(
        `${locationOf(storage, FEED_FILE)} has disappeared: if the backup was deleted, use a new target`,
      );
    }
    this.#checkedMs = nowMs;
  }

  async #advance(forBase: boolean): Promise<void> {
    for (let conflicts = 0; !(await this.#cuts.advance(forBase)); conflicts += 1) {
      if (conflicts === MAX_CONFLICTS) throw anotherWriter(this.#store.storage.location);
    }
  }

  #pause(delayMs: number): Promise<void> | undefined {
    if (this.#request !== undefined) return undefined;
    return waitFor(this.#calls.clock, Math.max(0, delayMs), this.#options.signal, (wake) => {
      this.#wake = wake;
    });
  }

  #nextCut(): Promise<CutRecord> {
    return new Promise((resolve, reject) => {
      const { signal } = this.#background;
      if (signal.aborted) reject(signal.reason as Error);
      this.#request = { resolve, reject };
      this.#wake?.();
    });
  }

  #startTasks(): void {
    const { last, throughMs } = this.#cuts;
    if (last === undefined) return;
    if (this.#error === undefined && this.#bases.isDue({ run: last.cut.run, timeMs: throughMs })) {
      this.#start("base", async () => {
        await this.#bases.take();
        this.#isPruningDue = true;
      });
    }
    if (this.#isPruningDue && this.#rounds >= ROUNDS_BEFORE_PRUNING) {
      this.#start("prune", () => this.#prune(throughMs));
    }
  }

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
    const { last, throughMs, saved } = this.#cuts;
    const { newest, copying } = this.#bases;
    return {
      id: this.#store.identity.id,
      location: this.#store.storage.location,
      sequence: last?.cut.sequence ?? 0,
      throughMs,
      lagMs: Math.round(this.#calls.clock.monotonicMs() - this.#savedMs),
      isRestorable: last !== undefined && newest?.run === last.cut.run,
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

function isFatal(error: unknown): boolean {
  return (isBackupError(error) || isClientError(error)) && FATAL.has(error.code);
}
