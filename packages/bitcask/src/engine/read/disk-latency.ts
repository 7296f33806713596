import type { Clock } from "@titan/platform";

/** A read from the page cache takes a few microseconds, and one from a device much longer. */
const SLOW_READ_MS = 0.05;
const SAMPLE_INTERVAL = 32;
/**
 * A sampled read blocks the event loop, so while reads stay slow the interval doubles up to this limit.
 */
const MAX_SAMPLE_INTERVAL = 1024;
const SAMPLE_WEIGHT = 1 / 8;
/** If at least this fraction of reads is slow, the thread pool saves more time than it costs. */
const MIN_SLOW_SHARE = 0.3;

/** Estimates from a sample of blocking reads whether they miss the page cache. */
export class DiskLatency {
  readonly #clock: Clock;
  #untilSample = 0;
  #interval = SAMPLE_INTERVAL;
  #slowShare = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isSlow(): boolean {
    return this.#slowShare >= MIN_SLOW_SHARE;
  }

  /** Counts a read. @returns whether it should be measured */
  isSampleDue(): boolean {
    return --this.#untilSample <= 0;
  }

  measure<T>(read: () => T): T {
    const startedAt = this.#clock.monotonicMs();
    const result = read();
    const isSlow = this.#clock.monotonicMs() - startedAt > SLOW_READ_MS;
    this.#slowShare += (Number(isSlow) - this.#slowShare) * SAMPLE_WEIGHT;
    // A sample that contradicts the estimate is repeated at once, so few reads block on a cold disk.
    this.#untilSample = isSlow === this.isSlow ? this.#interval : 1;
    if (!this.isSlow) this.#interval = SAMPLE_INTERVAL;
    else if (isSlow) this.#interval = Math.min(2 * this.#interval, MAX_SAMPLE_INTERVAL);
    return result;
  }
}
