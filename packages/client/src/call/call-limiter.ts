/** Bounds how many calls are on the wire and how many wait for that, first come first served. */
import { throwIfAborted } from "./call-scope.js";

/** Invariant: nobody waits while a slot is free. */
export class CallLimiter {
  readonly #maxRunning: number;
  readonly #maxWaiting: number;
  #running = 0;
  // A Set keeps the order of insertion and removes from anywhere in constant time.
  readonly #line = new Set<() => void>();

  constructor(maxRunning: number, maxWaiting: number) {
    this.#maxRunning = maxRunning;
    this.#maxWaiting = maxWaiting;
  }

  /** Takes a slot at once when one is free; give it back with {@link CallLimiter.release}. */
  tryAcquire(): boolean {
    if (this.#running >= this.#maxRunning) return false;
    this.#running += 1;
    return true;
  }

  hasRoom(): boolean {
    return this.#line.size < this.#maxWaiting;
  }

  /** Waits for a slot, or rejects with the signal's reason. The line must have room. */
  wait(signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      throwIfAborted(signal);
      const leave = (): void => {
        this.#line.delete(grant);
        reject(signal.reason as Error);
      };
      const grant = (): void => {
        signal.removeEventListener("abort", leave);
        resolve();
      };
      signal.addEventListener("abort", leave, { once: true });
      this.#line.add(grant);
    });
  }

  /** Gives a slot back, and hands it to the first in line. */
  release(): void {
    const first = this.#line.values().next();
    if (first.done === true) {
      this.#running -= 1;
      return;
    }
    this.#line.delete(first.value);
    first.value();
  }

  load(): { readonly running: number; readonly waiting: number } {
    return { running: this.#running, waiting: this.#line.size };
  }
}
