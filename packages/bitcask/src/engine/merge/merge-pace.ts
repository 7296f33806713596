/**
 * Limits the speed of a merge (the compaction of data files). The merge processes a *slice* of bytes at
 * a time, and yields to the event loop after each. While there is little garbage, slices are small and
 * the rate is limited, especially while the store is being written. As garbage grows, slices grow and
 * the limit is lifted, since a full disk is worse than added latency.
 *
 * Evenly loaded stores, such as a server's shards, tend to merge at the same time. The stores of one
 * `cacheGroup` therefore share one rate limit while they are busy.
 */
import { type Clock, waitFor, yieldToEventLoop } from "@titan/platform";
import type { ScanPauses } from "../../files/record-scanner.js";

/** 16 KiB are about a hundred small records, a tenth of a millisecond. */
const LEAST_SLICE_BYTES = 16 * 1024;
const MOST_SLICE_BYTES = 1024 * 1024;
/** Bytes that may be read at once after a pause: the size of the token bucket. */
const BURST_BYTES = 1024 * 1024;
/**
 * The fractions of the normal rate and slice size that a merge uses while the store is being
 * written.
 */
const BUSY_RATE_SHARE = 0.25;
const BUSY_SLICE_SHARE = 0.5;
/** A group counts as busy for this long after a write. A server's shards write once a second. */
const GROUP_BUSY_MS = 2000;

class TokenBucket {
  #tokens = BURST_BYTES;
  #refilledAtMs = Number.NEGATIVE_INFINITY;

  /** Takes tokens for `bytes`. @returns the milliseconds until the bucket is out of debt */
  take(bytes: number, bytesPerSecond: number, nowMs: number): number {
    const earned = ((nowMs - this.#refilledAtMs) / 1000) * bytesPerSecond;
    this.#refilledAtMs = nowMs;
    this.#tokens = Math.min(this.#tokens + earned, BURST_BYTES) - bytes;
    return Math.ceil((-this.#tokens / bytesPerSecond) * 1000);
  }
}

interface GroupPace {
  readonly bucket: TokenBucket;
  busyUntilMs: number;
}

const groups = new WeakMap<object, GroupPace>();

export interface MergeLoad {
  /** The amount of garbage relative to its allowance. At 1 or more, the rate is not limited. */
  pressure(): number;
  /** A counter that increases whenever the store completes writes. */
  foregroundWrites(): number;
  waitingWrites(): number;
  /** The bytes that must be merged before throttled writers may continue. */
  owedBytes(): number;
  /** Whether the disk is short of space. The store then does not share its group's rate limit. */
  isCrowded?(): boolean;
}

export class MergePace implements ScanPauses {
  readonly #clock: Clock;
  readonly #bytesPerSecond: number;
  readonly #load: MergeLoad;
  readonly #bucket = new TokenBucket();
  readonly #group: GroupPace | undefined;
  #lastWrites = 0;
  #wasBusy = false;
  #wake: (() => void) | undefined;
  #isHurrying = false;
  /** The number of callers that have lifted the rate limit. */
  #lifts = 0;

  constructor(clock: Clock, bytesPerSecond: number, load: MergeLoad, group?: object) {
    this.#clock = clock;
    this.#bytesPerSecond = bytesPerSecond;
    this.#load = load;
    if (group === undefined) return;
    this.#group = groups.getOrInsert(group, { bucket: new TokenBucket(), busyUntilMs: -Infinity });
  }

  /** Bytes to process before the next {@link MergePace.pause}. */
  get sliceBytes(): number {
    const pressure = this.#isHurrying ? 2 : this.#load.pressure();
    const whole = Math.min(LEAST_SLICE_BYTES * 8 ** Math.max(0, pressure), MOST_SLICE_BYTES);
    if (!this.#wasBusy || this.#isHurrying) return Math.floor(whole);
    // A put may have to wait for one slice. Throttled writers must wait for all of `owedBytes` anyway.
    return Math.floor(Math.min(whole, Math.max(BUSY_SLICE_SHARE * whole, this.#load.owedBytes())));
  }

  /** Lets the event loop turn after `bytes` were processed, and sleeps if the rate requires it. */
  async pause(bytes: number): Promise<void> {
    await yieldToEventLoop();
    this.#wasBusy = this.#isBusy();
    if (this.#isHurrying || this.#lifts > 0 || this.#load.pressure() >= 1) return;
    const rate = this.#bytesPerSecond * (this.#wasBusy ? BUSY_RATE_SHARE : 1);
    const isShared = this.#wasBusy && this.#load.isCrowded?.() !== true;
    const bucket = isShared && this.#group ? this.#group.bucket : this.#bucket;
    const restMs = bucket.take(bytes, rate, this.#clock.monotonicMs());
    if (restMs > 0) await this.#sleep(restMs);
  }

  /**
   * Ends a sleep and lifts the limit, because a caller waits for the merge.
   * @returns a function that must be called once, when the caller waits no longer
   */
  liftRateLimit(): () => void {
    this.#lifts += 1;
    this.#wake?.();
    return () => {
      this.#lifts -= 1;
    };
  }

  /** Ends a sleep, because writers wait for the merge. */
  wakeUp(): void {
    this.#wake?.();
  }

  /** Ends the current sleep and prevents further ones, because the store is closing. */
  hurry(): void {
    this.#isHurrying = true;
    this.#wake?.();
  }

  #isBusy(): boolean {
    const writes = this.#load.foregroundWrites();
    const isBusy = writes > this.#lastWrites || this.#load.waitingWrites() > 0;
    this.#lastWrites = writes;
    if (this.#group === undefined || this.#load.isCrowded?.() === true) return isBusy;
    const nowMs = this.#clock.monotonicMs();
    if (isBusy) this.#group.busyUntilMs = nowMs + GROUP_BUSY_MS;
    return nowMs < this.#group.busyUntilMs;
  }

  #sleep(ms: number): Promise<void> {
    return waitFor(this.#clock, ms, undefined, (wake) => {
      this.#wake = wake;
    });
  }
}
