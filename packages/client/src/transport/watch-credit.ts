/**
 * Credit-based flow control for a watch. *Credit* is the number of bytes that the client allows the
 * server to send, and the *window* is the most that may be unread. The window adapts to the reader's
 * speed, so that network latency does not limit a fast reader, while little is buffered for a slow one.
 */

import type { Clock } from "../model/ports.js";

/** The window of a new or slow watch. It queues this much, and one frame more. */
export const CREDIT_BYTES = 128 * 1024;
/** The credit beyond `CREDIT_BYTES` that all watches of one stream may borrow in total. */
export const SHARED_CREDIT_BYTES = 16 * 1024 * 1024;
/** A window doubles if it is read within this time, and halves if that takes twice as long. */
const WINDOW_MS = 500;

export interface SharedCredit {
  readonly clock: Pick<Clock, "monotonicMs">;
  freeBytes: number;
}

export class WatchCredit {
  readonly #shared: SharedCredit;
  /** How much this watch has borrowed from the shared credit. */
  #extraBytes = 0;
  /** How much of `#extraBytes` is to be returned, by not renewing credit that the server has used. */
  #surplusBytes = 0;
  #owedBytes = 0;
  #readBytes = 0;
  /**
   * When the reader began the current window. It is undefined during the first window, which is not
   * timed because one large change can fill it.
   */
  #sinceMs: number | undefined;
  #hasWaited = false;
  #isReleased = false;

  constructor(shared: SharedCredit) {
    this.#shared = shared;
  }

  /** Notes that the reader has run out of frames. Only then could a wider window help. */
  onWait(): void {
    this.#hasWaited = true;
  }

  /** @returns the credit to send now, or 0 */
  onRead(bytes: number): number {
    if (this.#isReleased) return 0;
    const withheld = Math.min(bytes, this.#surplusBytes);
    this.#surplusBytes -= withheld;
    this.#borrow(-withheld);
    this.#owedBytes += bytes;
    this.#readBytes += bytes - withheld;
    if (this.#readBytes >= CREDIT_BYTES + this.#extraBytes) this.#resize();
    const owed = this.#owedBytes;
    if (2 * owed < CREDIT_BYTES) return 0;
    this.#owedBytes = 0;
    return owed;
  }

  /** Gives back the shared credit of a watch that has ended. Idempotent. */
  release(): void {
    this.#isReleased = true;
    this.#borrow(-this.#extraBytes);
  }

  #resize(): void {
    const { clock, freeBytes } = this.#shared;
    const nowMs = clock.monotonicMs();
    const elapsedMs = nowMs - (this.#sinceMs ?? Number.NEGATIVE_INFINITY);
    // A watch borrows only so much that at least as much stays free for the others.
    const mostBytes = Math.max(0, Math.floor((freeBytes - this.#extraBytes) / 2));
    if (elapsedMs > 2 * WINDOW_MS) this.#surplusBytes = Math.ceil(this.#extraBytes / 2);
    else if (elapsedMs < WINDOW_MS && this.#hasWaited)
      this.#borrow(Math.min(CREDIT_BYTES + this.#extraBytes, mostBytes));
    this.#sinceMs = nowMs;
    this.#readBytes = 0;
    this.#hasWaited = false;
  }

  /** Borrows from the shared credit, or returns credit if `bytes` is negative. */
  #borrow(bytes: number): void {
    this.#shared.freeBytes -= bytes;
    this.#extraBytes += bytes;
    this.#owedBytes += bytes;
  }
}
