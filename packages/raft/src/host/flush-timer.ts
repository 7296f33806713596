/** One timer for messages that the groups of a host hold back, so that they share frames. */

import type { Clock } from "../wal/ports.js";

export interface Holder {
  flush(): void;
}

export class FlushTimer {
  readonly #clock: Clock;
  readonly #onFlushed: () => void;
  readonly #holders = new Set<Holder>();
  #delayMs = Number.POSITIVE_INFINITY;
  #cancel: (() => void) | undefined;

  constructor(clock: Clock, onFlushed: () => void) {
    this.#clock = clock;
    this.#onFlushed = onFlushed;
  }

  /** Flushes `holder` after `delayMs` at the latest. */
  add(holder: Holder, delayMs: number): void {
    // The running timer may be too late for a group with a shorter delay.
    if (this.#cancel !== undefined && delayMs < this.#delayMs) this.flush();
    this.#delayMs = Math.min(this.#delayMs, delayMs);
    this.#holders.add(holder);
    this.#cancel ??= this.#clock.schedule(this.#delayMs, () => this.flush());
  }

  flush(): void {
    if (this.#cancel === undefined) return;
    this.#cancel();
    this.#cancel = undefined;
    for (const holder of this.#holders) holder.flush();
    this.#holders.clear();
    this.#onFlushed();
  }
}
