/** What a benchmark has measured, operation by operation. */

import type { Failure } from "../failure.js";
import { Histogram } from "./histogram.js";
import type { BenchOperation } from "./mix.js";

/** What came of one call. `"missing"` means that a get or delete found no value. */
export type CallOutcome = "ok" | "missing" | Failure;

export interface Latency {
  readonly p50: number;
  readonly p90: number;
  readonly p99: number;
  readonly p999: number;
  readonly max: number;
}

export interface OperationResult {
  readonly operation: BenchOperation;
  /** The number of successful calls. */
  readonly count: number;
  readonly perSecond: number;
  /** The latency of successful calls; `undefined` when there are none. */
  readonly latencyMs: Latency | undefined;
  /** The number of successful calls that found no value. */
  readonly missing: number;
  /** Calls that failed, by code. */
  readonly errors: Readonly<Record<string, ErrorTally>>;
}

export interface ErrorTally {
  readonly count: number;
  /** The message of the first failure with this code. */
  readonly example: string;
}

/** Measures the calls of one operation. */
export class Measurement {
  readonly #histogram = new Histogram();
  readonly #errors = new Map<string, ErrorTally>();
  #missing = 0;

  constructor(readonly operation: BenchOperation) {}

  /**
   * Records one call. The latency of a failed call is ignored, because quick failures would improve
   * the percentiles.
   */
  record(outcome: CallOutcome, latencyMs: number): void {
    if (typeof outcome === "string") {
      this.#histogram.record(latencyMs);
      if (outcome === "missing") this.#missing += 1;
      return;
    }
    const { count = 0, example = outcome.message } = this.#errors.get(outcome.code) ?? {};
    this.#errors.set(outcome.code, { count: count + 1, example });
  }

  result(elapsedMs: number): OperationResult {
    const { count } = this.#histogram;
    return {
      operation: this.operation,
      count,
      perSecond: elapsedMs === 0 ? 0 : (count * 1_000) / elapsedMs,
      latencyMs: count === 0 ? undefined : latencyOf(this.#histogram),
      missing: this.#missing,
      errors: Object.fromEntries([...this.#errors].toSorted(([a], [b]) => (a < b ? -1 : 1))),
    };
  }
}

function latencyOf(histogram: Histogram): Latency {
  return {
    p50: histogram.quantileMs(0.5),
    p90: histogram.quantileMs(0.9),
    p99: histogram.quantileMs(0.99),
    p999: histogram.quantileMs(0.999),
    max: histogram.maxMs,
  };
}
