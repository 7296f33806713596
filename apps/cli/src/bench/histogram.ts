/**
 * Counts latencies in Node's HdrHistogram, in constant time and space. A quantile is never below the
 * exact one, and above it by less than 0.1 %. Values beyond 2^40 µs (12 days) are counted as that.
 */
import { createHistogram } from "node:perf_hooks";

const MAX_US = 2 ** 40;

export class Histogram {
  /** Holds microseconds plus 1, because it cannot record 0. */
  readonly #values = createHistogram({ highest: MAX_US + 1, figures: 3 });
  /** The largest value in milliseconds, which Node would round up; 0 when there is none. */
  maxMs = 0;

  /** Counts a value of 0 or more milliseconds, to the microsecond. */
  record(ms: number): void {
    const us = Math.min(MAX_US, Math.max(0, Math.round(ms * 1_000)));
    this.#values.record(us + 1);
    this.maxMs = Math.max(this.maxMs, us / 1_000);
  }

  get count(): number {
    return this.#values.count;
  }

  /** The value in milliseconds at `quantile`, which is in (0, 1]; 0 when there is none. */
  quantileMs(quantile: number): number {
    const { count } = this;
    if (count === 0) return 0;
    // Node rounds the rank to the nearest, which would hide the slowest of a few calls.
    const percentile = (100 * Math.ceil(count * quantile)) / count;
    return Math.min((this.#values.percentile(percentile) - 1) / 1_000, this.maxMs);
  }
}
