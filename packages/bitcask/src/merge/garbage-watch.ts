/**
 * Asks for a look at what is due after writes have made bytes dead: deletions are too small to fill a file,
 * so no rotation may ever ask. It waits for a pause, since more of the same files is likely to die.
 */
import type { Clock } from "../ports.js";

const PAUSE_MS = 1000;
/** So often a pause is waited for in vain before the look is taken anyway. */
const MOST_WAITS = 30;

export class GarbageWatch {
  readonly #clock: Clock;
  readonly #look: () => void;
  #hasGrown = false;
  #cancel: (() => void) | undefined;
  #isStopped = false;

  constructor(clock: Clock, look: () => void) {
    this.#clock = clock;
    this.#look = look;
  }

  /** A record was deleted or overwritten. */
  note(): void {
    this.#hasGrown = true;
    if (this.#cancel === undefined && !this.#isStopped) this.#wait(MOST_WAITS);
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }

  #wait(waitsLeft: number): void {
    this.#hasGrown = false;
    this.#cancel = this.#clock.schedule(PAUSE_MS, () => {
      this.#cancel = undefined;
      if (this.#hasGrown && waitsLeft > 1) this.#wait(waitsLeft - 1);
      else this.#look();
    });
  }
}
