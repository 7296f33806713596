// Cooperative time slicing for long synchronous work. The work runs for a *slice* of a few
// milliseconds, and then yields to the event loop. A *turn* is one iteration of that loop.

import { type Clock, yieldToEventLoop } from "@titan/platform";

/** Two slices and a garbage collection can fall into one turn, which should stay below 20 ms. */
const SLICE_MS = 3;
/** In a disk index, the writer, a flush and three compactions can share a turn. */
export const INDEX_SLICE_MS = 1.5;

/** Runs work that comes in small steps, and lets the event loop turn every few milliseconds. */
export class WorkSlices {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #sliceMs: number;
  #turnedAtMs: number;

  constructor(clock: Pick<Clock, "monotonicMs">, sliceMs: number = SLICE_MS) {
    this.#sliceMs = sliceMs;
    this.#clock = clock;
    this.#turnedAtMs = clock.monotonicMs();
  }

  /** Call it after each step. @returns a promise when the event loop is due for a turn */
  pause(turn: () => Promise<void> = yieldToEventLoop): Promise<void> | undefined {
    return this.#clock.monotonicMs() - this.#turnedAtMs < this.#sliceMs
      ? undefined
      : this.#turn(turn);
  }

  /** Does all steps. @returns what the last one returns */
  async run<T>(steps: Generator<void, T>): Promise<T> {
    for (;;) {
      const step = steps.next();
      if (step.done === true) return step.value;
      const pause = this.pause();
      if (pause !== undefined) await pause;
    }
  }

  async #turn(turn: () => Promise<void>): Promise<void> {
    await turn();
    this.#turnedAtMs = this.#clock.monotonicMs();
  }
}
