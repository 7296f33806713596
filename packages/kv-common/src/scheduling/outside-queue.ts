/**
 * Detects that callbacks are queueing for something outside Titan, such as a pool of database
 * connections, where they would run out of time.
 *
 * The sign of such a queue is a *late success*: a call that succeeds after more than half its
 * deadline while many others are in progress. Each late success shows that the queue moves, so the
 * calls that started after it get a new deadline. The calls of several lines (see `admission.ts`)
 * may use one pool, so the lines of a group share one instance.
 */
import type { Ticket } from "./ticket.js";

/**
 * Unless more than this many calls are in progress, a slow callback is not assumed to be queueing
 * behind others.
 */
const FEW_CALLS = 64;
/**
 * Successes that are closer together than this fraction of the deadline are recorded as one, which
 * bounds the list.
 */
const RESOLUTION_SHARE = 0.01;
/**
 * Calls that start within this fraction of the deadline count as simultaneous, since they may reach
 * a pool in any order after their reads.
 */
const TOGETHER_SHARE = 0.1;

export class OutsideQueue {
  readonly #timeoutMs: number;
  /** The late successes within the last deadline, ascending in both fields. */
  readonly #successes: { readonly startMs: number; readonly atMs: number }[] = [];
  /**
   * The `startNumber` of the last call whose start brought the calls in progress above `FEW_CALLS`.
   */
  #lastOfMany = 0;
  #started = 0;
  #inProgress = 0;

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
  }

  /** @returns the call's `startNumber` */
  noteStart(): number {
    this.#started += 1;
    if (++this.#inProgress > FEW_CALLS) this.#lastOfMany = this.#started;
    return this.#started;
  }

  noteEnd(): void {
    this.#inProgress -= 1;
  }

  noteSuccess({ sinceMs, wasContended }: Ticket, nowMs: number): void {
    if (wasContended || nowMs - sinceMs < this.#timeoutMs / 2) return;
    const successes = this.#successes;
    while ((successes.at(-1)?.startMs ?? sinceMs) > sinceMs) successes.pop();
    while ((successes[0]?.atMs ?? nowMs) < nowMs - this.#timeoutMs) successes.shift();
    const lastMs = successes.at(-1)?.atMs ?? Number.NEGATIVE_INFINITY;
    if (nowMs - lastMs >= RESOLUTION_SHARE * this.#timeoutMs)
      successes.push({ startMs: sinceMs, atMs: nowMs });
  }

  /**
   * Returns when a call ahead of this one last left the outside queue, or undefined if none did.
   */
  movedMs({ startNumber, sinceMs }: Ticket): number | undefined {
    if (this.#successes.length === 0 || startNumber > this.#lastOfMany) return undefined;
    const latestMs = sinceMs + TOGETHER_SHARE * this.#timeoutMs;
    return this.#successes.findLast(({ startMs }) => startMs <= latestMs)?.atMs;
  }
}
