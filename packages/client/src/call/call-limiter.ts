/**
 * A FIFO semaphore that limits the calls in flight. A running call holds a *slot*, and the others wait
 * in a bounded queue, the *line*. Urgent calls have a line of their own. The two lines take turns, so
 * that neither can block the other.
 */
import { type CallEnd, CallScope, listenTo, nothing } from "../model/call-scope.js";

/**
 * A node of a circular doubly linked list. A `Set` would be slow as a queue, because finding its first
 * item scans past the deleted ones.
 */
class Place {
  previous: Place = this;
  next: Place = this;
  grant: () => void = nothing;

  joinBefore(other: Place): void {
    this.previous = other.previous;
    this.next = other;
    other.previous.next = this;
    other.previous = this;
  }

  /** @returns false if it had left already */
  leave(): boolean {
    if (this.next === this) return false;
    this.previous.next = this.next;
    this.next.previous = this.previous;
    this.previous = this;
    this.next = this;
    return true;
  }
}

/** Invariant: nobody waits while a slot is free. */
export class CallLimiter {
  #maxRunning: number;
  readonly #maxWaiting: number;
  #running = 0;
  #waiting = 0;
  /** The sentinel of the list: its `next` is the first waiter, and its `previous` is the last. */
  readonly #line = new Place();
  readonly #urgentLine = new Place();
  #wasLastUrgent = false;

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
    return this.#waiting < this.#maxWaiting;
  }

  /** Waits for a slot, or rejects with the reason of `end`. The line must have room. */
  wait(end: CallEnd): Promise<unknown> {
    return CallLimiter.waitForAny([this], end);
  }

  /** Waits in several lines at once. @returns the limiter that has granted a slot */
  static waitForAny(limiters: readonly CallLimiter[], end: CallEnd): Promise<CallLimiter> {
    const isUrgent = end instanceof CallScope && end.isUrgent;
    return new Promise((resolve, reject) => {
      const places = limiters.map((limiter) => ({ limiter, place: new Place() }));
      const leave = (): void => {
        for (const { limiter, place } of places) limiter.#remove(place);
      };
      const unlisten = listenTo(end, (reason) => {
        leave();
        reject(reason);
      });
      for (const { limiter, place } of places) {
        place.grant = () => {
          leave();
          unlisten();
          resolve(limiter);
        };
        place.joinBefore(isUrgent ? limiter.#urgentLine : limiter.#line);
        limiter.#waiting += 1;
      }
    });
  }

  /**
   * Lowers the limit by `count` permanently. Running calls keep their slots until they release them.
   */
  shrink(count: number): void {
    this.#maxRunning -= count;
  }

  /** Gives a slot back, and hands it to the first in line. */
  release(): void {
    if (this.#running <= this.#maxRunning && this.hasWaiting) this.grantFirst();
    else this.#running -= 1;
  }

  get hasWaiting(): boolean {
    return this.#waiting > 0;
  }

  /**
   * Wakes the first waiter without counting a slot. The caller must account for the slot itself.
   */
  grantFirst(): void {
    const isUrgentsTurn = !this.#wasLastUrgent || this.#line.next === this.#line;
    this.#wasLastUrgent = isUrgentsTurn && this.#urgentLine.next !== this.#urgentLine;
    const first = (this.#wasLastUrgent ? this.#urgentLine : this.#line).next;
    if (this.#remove(first)) first.grant();
  }

  load(): { readonly running: number; readonly waiting: number } {
    return { running: this.#running, waiting: this.#waiting };
  }

  #remove(place: Place): boolean {
    if (!place.leave()) return false;
    this.#waiting -= 1;
    return true;
  }
}
