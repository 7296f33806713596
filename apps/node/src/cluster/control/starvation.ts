/** Tells whether this process is *starved*: it has been paused for most of the last seconds. */

import type { Clock } from "@titan/platform";

/** A pause counts less as it ages, by a factor of e in this time. */
const MEMORY_MS = 4_000;
const STARVED_MS = (2 / 3) * MEMORY_MS;
/** A pause counts for at most this long, so that a single one is not enough. */
const MAX_PAUSE_MS = MEMORY_MS / 2;

export class Starvation {
  readonly #clock: Pick<Clock, "monotonicMs">;
  #paused = { ms: 0, atMs: -Infinity };

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  get isStarved(): boolean {
    return this.#pausedMs() > STARVED_MS;
  }

  notePause(pauseMs: number): void {
    const ms = this.#pausedMs() + Math.min(pauseMs, MAX_PAUSE_MS);
    this.#paused = { ms, atMs: this.#clock.monotonicMs() };
  }

  #pausedMs(): number {
    const { ms, atMs } = this.#paused;
    return ms * Math.exp((atMs - this.#clock.monotonicMs()) / MEMORY_MS);
  }
}
