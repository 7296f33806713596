/**
 * Begins calls when they are due, then waits for the last answers. A run ends within `durationMs +
 * drainMs` even if no call settles, and at once when its signal fires.
 */
import type { Clock } from "../ports.js";
import type { Arrivals } from "./arrivals.js";

export interface LoadPort<Answer> {
  readonly clock: Clock;
  readonly arrivals: Arrivals;
  /** Never rejects. */
  readonly call: () => Promise<Answer>;
  /** Gets each answer with the time since its call was due, until the run ends. */
  readonly onAnswer: (answer: Answer, latencyMs: number) => void;
  readonly signal: AbortSignal;
}

export interface LoadBounds {
  /** Milliseconds in which calls begin. */
  readonly durationMs: number;
  /** Milliseconds that are waited for the last answers. */
  readonly drainMs: number;
}

export interface LoadEnd {
  /** The time from the first call to the last answer, or to the end of the wait. */
  readonly elapsedMs: number;
  /** Calls that had no answer by then. */
  readonly unanswered: number;
  readonly isInterrupted: boolean;
}

/** Never rejects. */
export function runLoad<Answer>(port: LoadPort<Answer>, bounds: LoadBounds): Promise<LoadEnd> {
  return new Promise((resolve) => new LoadRun(port, bounds, resolve).start());
}

class LoadRun<Answer> {
  readonly #port: LoadPort<Answer>;
  readonly #bounds: LoadBounds;
  readonly #onEnd: (end: LoadEnd) => void;
  readonly #startMs: number;
  #isDraining = false;
  #isEnded = false;
  #cancelNext: (() => void) | undefined;
  #cancelBound: (() => void) | undefined;

  constructor(port: LoadPort<Answer>, bounds: LoadBounds, onEnd: (end: LoadEnd) => void) {
    this.#port = port;
    this.#bounds = bounds;
    this.#onEnd = onEnd;
    this.#startMs = port.clock.monotonicMs();
  }

  start(): void {
    const { clock, signal } = this.#port;
    if (signal.aborted) return this.#end();
    signal.addEventListener("abort", this.#end);
    this.#cancelBound = clock.schedule(this.#bounds.durationMs, () => this.#drain());
    this.#begin();
  }

  get #elapsedMs(): number {
    return this.#port.clock.monotonicMs() - this.#startMs;
  }

  /** Begins what is due, and comes back when more is. */
  #begin(): void {
    this.#cancelNext = undefined;
    for (const dueMs of this.#port.arrivals.due(this.#elapsedMs)) void this.#call(dueMs);
    this.#planNext();
  }

  #planNext(): void {
    const { arrivals, clock } = this.#port;
    const { nextMs } = arrivals;
    if (this.#isDraining || this.#cancelNext !== undefined || nextMs === undefined) return;
    // Going through the clock keeps calls that settle at once from starving the event loop.
    const delayMs = Math.max(0, nextMs - this.#elapsedMs);
    this.#cancelNext = clock.schedule(delayMs, () => this.#begin());
  }

  async #call(dueMs: number): Promise<void> {
    const answer = await this.#port.call();
    if (this.#isEnded) return;
    this.#port.arrivals.settled();
    this.#port.onAnswer(answer, this.#elapsedMs - dueMs);
    if (this.#isDraining && this.#port.arrivals.inFlight === 0) this.#end();
    else this.#planNext();
  }

  #drain(): void {
    this.#cancelNext?.();
    // Calls that were due before the end are still made.
    this.#begin();
    this.#isDraining = true;
    this.#cancelNext?.();
    if (this.#port.arrivals.inFlight === 0) this.#end();
    else this.#cancelBound = this.#port.clock.schedule(this.#bounds.drainMs, this.#end);
  }

  readonly #end = (): void => {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#cancelNext?.();
    this.#cancelBound?.();
    const { signal, arrivals } = this.#port;
    signal.removeEventListener("abort", this.#end);
    const elapsedMs = this.#elapsedMs;
    this.#onEnd({ elapsedMs, unanswered: arrivals.inFlight, isInterrupted: signal.aborted });
  };
}
