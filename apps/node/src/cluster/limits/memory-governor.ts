/**
 * Keeps the process within `--max-memory`, including the memory that the budgets of calls do not
 * cover.
 *
 * For example, with a limit of 1,000 MiB, it collects garbage and shrinks the caches and budgets
 * above 750 MiB, and throttles writes above 800 MiB. Below 650 MiB, the caches grow again. Writes
 * never stop entirely, because the allocator may keep memory that the node has already freed.
 */

import { KvError } from "../../model/kv/kv-error.js";
import type { Logger } from "../../model/logger.js";
import type { MemoryBudget } from "../../model/memory-budget.js";
import { sleep, type Timers } from "../../model/waiting.js";

interface MemoryGovernorDeps {
  readonly maxBytes: number;
  readonly clock: Timers;
  readonly logger: Pick<Logger, "warn">;
  /** Measures the process's resident memory. If it is undefined, the governor does nothing. */
  readonly residentBytes?: (() => number) | undefined;
  readonly collectGarbage?: (() => void) | undefined;
  /** @param share the fraction of their configured sizes that the caches may use, at most 1 */
  readonly resizeCaches: (share: number) => void;
  /** The fraction of their configured sizes that the node's replicas leave to caches and budgets. */
  readonly shareBesideReplicas?: (() => number) | undefined;
  /** The lowest `writeRate` of the other nodes, which receive this node's writes. */
  readonly peerWriteRate: () => number;
}

const SAMPLE_MS = 100;
/** These thresholds are fractions of the memory limit. */
const GROW_BELOW = 0.65;
const BURST_ABOVE = 0.5;
const SHRINK_ABOVE = 0.75;
const THROTTLE_ABOVE = 0.8;
const MIN_RATE_ABOVE = 0.95;
const MIN_CACHE_SHARE = 1 / 4;
/** The node warns when its replicas leave less than this share. */
const CROWDED_BELOW = 1 / 2;
const SHRINK_PAUSE_MS = 500;
const GROW_PAUSE_MS = 10_000;
/** A collection blocks the event loop, so the next one waits for this many times its duration. */
const COLLECTION_PAUSE_FACTOR = 10;
/**
 * The next collection also waits until the process has grown, or clients have written, this share
 * of the limit.
 */
const COLLECTION_STEP = 1 / 64;
/** Memory is measured whenever calls have reserved this share of the limit. */
const BURST_STEP = 1 / 128;
/**
 * Above `GROW_BELOW`, garbage is collected each time calls have reserved this share of the limit.
 */
const GARBAGE_STEP = 1 / 32;
/**
 * During a burst, the pause between collections is this many times a collection's duration. Above
 * `SHRINK_ABOVE` there is no pause.
 */
const BURST_PAUSE_FACTOR = 4;
const IDLE_COLLECTION_MS = 10_000;
/** In each second, clients may write this share of the remaining memory. */
const HEADROOM_SHARE = 1 / 4;
const MIN_WRITE_RATE = 1024 * 1024;
const WRITE_OVERHEAD_BYTES = 512;
/** Smaller writes queue separately, so that a bulk load does not delay lease renewals. */
const LARGE_WRITE_BYTES = 4096;
const MAX_DELAY_MS = 1_000;
const WARNING_PAUSE_MS = 60_000;

export class MemoryGovernor {
  readonly maxBytes: number;
  /** The share of their sizes that the caches may use under the current memory pressure. */
  cacheShare = 1;
  /** The bytes per second that this node can take; undefined if there is no limit. */
  writeRate: number | undefined;
  /** Whether the process is almost at its limit, even though writes are throttled. */
  isExhausted = false;
  delayedWrites = 0;
  rejectedWrites = 0;
  readonly #deps: MemoryGovernorDeps;
  readonly #nextWriteMs = { small: 0, large: 0 };
  #clusterRate = Infinity;
  #hasWrites = false;
  #shareBesideReplicas = 1;
  #resizedMs = -Infinity;
  #warnedMs = -Infinity;
  #collection = { notBeforeMs: -Infinity, residentBytes: 0, writtenBytes: 0 };
  #budgets: readonly MemoryBudget[] = [];
  readonly #burst = { heldBytes: 0, garbageBytes: 0, residentBytes: 0, notBeforeMs: -Infinity };
  #cancel: (() => void) | undefined;

  constructor(deps: MemoryGovernorDeps) {
    this.#deps = deps;
    this.maxBytes = deps.maxBytes;
  }

  govern(budgets: readonly MemoryBudget[]): void {
    this.#budgets = budgets;
    for (const budget of budgets) budget.onTaken = (bytes) => this.#onTaken(bytes);
    if (this.#shareBesideReplicas < 1) this.#applyShares();
  }

  start(): void {
    if (this.#deps.residentBytes === undefined) return;
    this.#cancel = this.#deps.clock.schedule(SAMPLE_MS, () => {
      this.#sample();
      this.start();
    });
  }

  stop(): void {
    this.#cancel?.();
  }

  /**
   * @returns undefined if the write may start at once
   * @throws KvError `OVERLOADED` if it would wait too long
   */
  pace(bytes: number): Promise<unknown> | undefined {
    this.#hasWrites = true;
    if (!this.isPacing) return undefined;
    const { clock } = this.#deps;
    const queue = bytes < LARGE_WRITE_BYTES ? "small" : "large";
    const nowMs = clock.monotonicMs();
    const delayMs = Math.max(0, this.#nextWriteMs[queue] - nowMs);
    this.#collection.writtenBytes += bytes;
    if (delayMs > MAX_DELAY_MS) {
      this.rejectedWrites += 1;
      const message = "a node is near its memory limit (--max-memory); the request was not applied";
      throw new KvError({ code: "OVERLOADED", message });
    }
    const costMs = (1000 * (bytes + WRITE_OVERHEAD_BYTES)) / this.#clusterRate;
    this.#nextWriteMs[queue] = nowMs + delayMs + costMs;
    if (delayMs < 1) return undefined;
    this.delayedWrites += 1;
    return sleep(clock, delayMs);
  }

  /** Whether {@link MemoryGovernor.pace} may delay or refuse a write. */
  get isPacing(): boolean {
    return this.#clusterRate !== Infinity;
  }

  /**
   * Called when a call reserves memory. A burst of calls makes garbage faster than the timer
   * samples, so this collects early. Otherwise the allocator would keep much of the peak memory.
   */
  #onTaken(bytes: number): void {
    const burst = this.#burst;
    burst.heldBytes += bytes;
    burst.garbageBytes += bytes;
    if (burst.heldBytes < BURST_STEP * this.maxBytes) return;
    burst.heldBytes = 0;
    const residentBytes = this.#measure() ?? 0;
    burst.residentBytes = Math.min(burst.residentBytes, residentBytes);
    const used = residentBytes / this.maxBytes;
    const hasGrown = residentBytes - burst.residentBytes >= COLLECTION_STEP * this.maxBytes;
    // Freed memory stays resident, so waiting for growth alone would raise the peak each time.
    const isDue = used > GROW_BELOW && burst.garbageBytes >= GARBAGE_STEP * this.maxBytes;
    if (used < BURST_ABOVE || !(hasGrown || isDue)) return;
    const { clock, collectGarbage } = this.#deps;
    const startMs = clock.monotonicMs();
    if (startMs < burst.notBeforeMs && used < SHRINK_ABOVE) return;
    collectGarbage?.();
    burst.garbageBytes = 0;
    burst.residentBytes = residentBytes;
    burst.notBeforeMs = startMs + BURST_PAUSE_FACTOR * (clock.monotonicMs() - startMs);
  }

  #sample(): void {
    const residentBytes = this.#measure();
    if (residentBytes === undefined) return;
    const used = residentBytes / this.maxBytes;
    this.#followReplicas();
    this.#resizeCaches(used);
    if (used > SHRINK_ABOVE) this.#collect(residentBytes);
    else this.#collection.residentBytes = 0;
    const rate = Math.floor((MIN_RATE_ABOVE - used) * this.maxBytes * HEADROOM_SHARE);
    this.writeRate = used > THROTTLE_ABOVE ? Math.max(MIN_WRITE_RATE, rate) : undefined;
    this.isExhausted = used > MIN_RATE_ABOVE;
    if (this.writeRate !== undefined) this.#warn(residentBytes);
    // Asking for the peers' rates polls them, which an idle node need not do.
    const asksPeers = this.#hasWrites || this.#clusterRate !== Infinity;
    const peerRate = asksPeers ? this.#deps.peerWriteRate() : Infinity;
    this.#clusterRate = Math.min(this.writeRate ?? Infinity, peerRate);
    this.#hasWrites = false;
  }

  #measure(): number | undefined {
    try {
      return this.#deps.residentBytes?.();
    } catch {
      // Linux needs a free file descriptor to answer. The last limits stay in force.
      return undefined;
    }
  }

  #followReplicas(): void {
    const { shareBesideReplicas, logger, maxBytes } = this.#deps;
    const before = this.#shareBesideReplicas;
    const share = shareBesideReplicas?.() ?? 1;
    if (share === before) return;
    this.#shareBesideReplicas = share;
    this.#applyShares();
    if (share >= CROWDED_BELOW || before < CROWDED_BELOW) return;
    logger.warn(
      { maxBytes },
      "the node's replicas take over half of the memory for data and calls, so it may exceed --max-memory: raise that, or add nodes",
    );
  }

  #resizeCaches(used: number): void {
    const nowMs = this.#deps.clock.monotonicMs();
    const sinceMs = nowMs - this.#resizedMs;
    let share = this.cacheShare;
    if (used > SHRINK_ABOVE && sinceMs >= SHRINK_PAUSE_MS)
      share = Math.max(MIN_CACHE_SHARE, share / 2);
    if (used < GROW_BELOW && sinceMs >= GROW_PAUSE_MS) share = Math.min(1, share + MIN_CACHE_SHARE);
    if (share === this.cacheShare) return;
    this.cacheShare = share;
    this.#resizedMs = nowMs;
    this.#collection.residentBytes = 0;
    this.#applyShares();
  }

  #applyShares(): void {
    const share = Math.max(MIN_CACHE_SHARE, this.cacheShare * this.#shareBesideReplicas);
    this.#deps.resizeCaches(share);
    for (const budget of this.#budgets) budget.resize(share);
  }

  /**
   * Forces a garbage collection if one is due. V8 does not know the limit, and may keep unused
   * buffers until the process is killed.
   */
  #collect(residentBytes: number): void {
    const { clock, collectGarbage } = this.#deps;
    const last = this.#collection;
    const startMs = clock.monotonicMs();
    last.residentBytes = Math.min(last.residentBytes, residentBytes);
    const growth = Math.max(residentBytes - last.residentBytes, last.writtenBytes);
    const waitMs = growth >= COLLECTION_STEP * this.maxBytes ? 0 : IDLE_COLLECTION_MS;
    if (startMs < last.notBeforeMs + waitMs) return;
    collectGarbage?.();
    const notBeforeMs = startMs + COLLECTION_PAUSE_FACTOR * (clock.monotonicMs() - startMs);
    this.#collection = { notBeforeMs, residentBytes, writtenBytes: 0 };
  }

  #warn(residentBytes: number): void {
    const { clock, logger, maxBytes } = this.#deps;
    if (clock.monotonicMs() - this.#warnedMs < WARNING_PAUSE_MS) return;
    this.#warnedMs = clock.monotonicMs();
    logger.warn(
      { residentBytes, maxBytes, bytesPerSecond: this.writeRate },
      "memory is near --max-memory: caches are reduced and the write rate is limited",
    );
  }
}
