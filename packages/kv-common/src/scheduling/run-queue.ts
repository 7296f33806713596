/**
 * Runs transactions one after the other for as long as they wait for nothing but `tx`. Where reads
 * need no I/O, such a callback finishes within a few microtasks, so overlapping it with others gains
 * nothing and makes them conflict.
 *
 * The queue is first come, first served, and needs neither keys nor timers. A transaction that has
 * read no new key for some microtasks is waiting for something else, and loses its place. So nothing
 * here can deadlock or outlast an iteration of the event loop. Correctness does not depend on it.
 */

/** How long a transaction keeps its place without a read. It allows a few nested async calls. */
const IDLE_MICROTASKS = 16;
const SETTLED = Promise.resolve();

export class QueuePlace {
  /**
   * Resolves when the transaction may read. It is undefined once the transaction is first in the
   * queue.
   */
  wait: Promise<void> | undefined;
  wake: (() => void) | undefined;
  next: QueuePlace | undefined;
}

export class RunQueue {
  /** The head of the queue, whose transaction is the one that runs. */
  #first: QueuePlace | undefined;
  #last: QueuePlace | undefined;
  #idleMicrotasks = 0;
  #isCounting = false;
  /**
   * The first conflict sets this. Until then the queue is not used, so it costs a store without
   * conflicts nothing.
   */
  isNeeded = false;

  join(): QueuePlace {
    const place = new QueuePlace();
    const ahead = this.#last;
    this.#last = place;
    if (ahead === undefined) {
      this.#first = place;
      this.#idleMicrotasks = 0;
      return place;
    }
    ahead.next = place;
    place.wait = new Promise((resolve) => {
      place.wake = resolve;
    });
    if (!this.#isCounting) this.#count();
    return place;
  }

  noteRead(place: QueuePlace): void {
    if (place === this.#first) this.#idleMicrotasks = 0;
  }

  /**
   * Lets the next transaction run, if `place` is the head. Any other place stays in the queue, and
   * is dropped as idle after it has reached the head.
   */
  leave(place: QueuePlace | undefined): void {
    if (place === undefined || place !== this.#first) return;
    const { next } = place;
    place.next = undefined;
    this.#first = next;
    this.#idleMicrotasks = 0;
    if (next === undefined) {
      this.#last = undefined;
      return;
    }
    next.wait = undefined;
    next.wake?.();
  }

  /**
   * Counts one idle microtask, and repeats while any transaction waits. It uses a promise, because
   * the fake timers of test runners hold back `queueMicrotask` and `nextTick`.
   */
  readonly #count = (): void => {
    if (++this.#idleMicrotasks > IDLE_MICROTASKS) this.leave(this.#first);
    this.#isCounting = this.#first !== this.#last;
    if (this.#isCounting) void SETTLED.then(this.#count);
  };
}
