/**
 * Decides when calls begin. All times are milliseconds since the load began.
 *
 * In an **open** loop calls arrive on a schedule, as real users do, even while the server stalls.
 * Latency counts from the scheduled time. Otherwise a stall of one second would show as one slow
 * call, and hide all that would have been made meanwhile (G. Tene's "coordinated omission"). In a
 * **closed** loop a fixed number of callers each call again once they are answered.
 */
export interface Arrivals {
  /**
   * The calls that are due, as the ascending times from which their latency counts. They are in
   * flight from then on. `nowMs` never decreases.
   */
  due(nowMs: number): readonly number[];
  /** A call has settled. */
  settled(): void;
  readonly inFlight: number;
  /** When to call {@link due} again; `undefined` if not before a call settles. */
  readonly nextMs: number | undefined;
  /** Calls that were due and not begun, as too many were in flight. */
  readonly notSent: number;
}

export interface OpenLoopOptions {
  readonly ratePerSecond: number;
  /** No call arrives at this time or later. */
  readonly durationMs: number;
  /** Calls in flight at once; what arrives beyond is not sent. */
  readonly maxInFlight: number;
}

export class OpenLoop implements Arrivals {
  readonly #options: OpenLoopOptions;
  /** The next arrival time is computed from this count, so rounding errors do not add up. */
  #arrived = 0;
  // Invariant: 0 <= inFlight <= maxInFlight.
  inFlight = 0;
  notSent = 0;

  constructor(options: OpenLoopOptions) {
    this.#options = options;
  }

  due(nowMs: number): readonly number[] {
    const { maxInFlight, durationMs, ratePerSecond } = this.#options;
    const times: number[] = [];
    for (let at = this.nextMs; at !== undefined && at <= nowMs; at = this.nextMs) {
      if (this.inFlight === maxInFlight) {
        // All other calls that are due are counted in one step, however many they are.
        const end = Math.min(nowMs, durationMs);
        const dueCount = Math.floor((end * ratePerSecond) / 1_000) + 1;
        const lastCount = Math.ceil((durationMs * ratePerSecond) / 1_000);
        const after = Math.max(this.#arrived + 1, Math.min(dueCount, lastCount));
        this.notSent += after - this.#arrived;
        this.#arrived = after;
      } else {
        this.#arrived += 1;
        this.inFlight += 1;
        times.push(at);
      }
    }
    return times;
  }

  settled(): void {
    this.inFlight -= 1;
  }

  get nextMs(): number | undefined {
    const at = (this.#arrived * 1_000) / this.#options.ratePerSecond;
    return at < this.#options.durationMs ? at : undefined;
  }
}

export class ClosedLoop implements Arrivals {
  readonly #callers: number;
  readonly #durationMs: number;
  #isOver = false;
  // Invariant: 0 <= inFlight <= callers.
  inFlight = 0;
  readonly notSent = 0;

  constructor({ callers, durationMs }: { readonly callers: number; readonly durationMs: number }) {
    this.#callers = callers;
    this.#durationMs = durationMs;
  }

  due(nowMs: number): readonly number[] {
    this.#isOver ||= nowMs >= this.#durationMs;
    if (this.#isOver) return [];
    const free = this.#callers - this.inFlight;
    this.inFlight = this.#callers;
    return Array.from({ length: free }, () => nowMs);
  }

  settled(): void {
    this.inFlight -= 1;
  }

  /** Is 0, which means at once, when a caller is free. */
  get nextMs(): number | undefined {
    return this.#isOver || this.inFlight === this.#callers ? undefined : 0;
  }
}
