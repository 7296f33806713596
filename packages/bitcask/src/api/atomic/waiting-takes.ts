/**
 * Implements the waiting of `take` with `waitMs`. The calls that wait for the same range form a FIFO
 * queue, a *line*. An entry becomes available through a put, or when its *hold* (the time for which an
 * earlier take hides it) ends. That wakes only the first call in the line, which wakes the next when it
 * leaves, so one put does not wake every worker.
 */
import { SpanTree, WaitingTake } from "@titan/kv-common";
import { type Clock, Deadline } from "@titan/platform";
import { notApplied } from "../../model/errors.js";
import type { Holds } from "./holds.js";
import type { ByteEntry, LatestState, WriteObserver } from "./latest-state.js";
import type { BoundedRange } from "./range-walk.js";

export class WaitingTakes implements WriteObserver {
  readonly #clock: Clock;
  readonly #holds: Holds;
  /** The waiters of equal ranges form a line. */
  readonly #lines = new SpanTree<WaitingTake>();
  readonly #waiters = new Set<WaitingTake>();
  #holdEndMs = Number.POSITIVE_INFINITY;
  #cancelTimer: (() => void) | undefined;
  #isStopped = false;

  constructor(state: LatestState, holds: Holds) {
    this.#clock = state.store.options.clock;
    this.#holds = holds;
    holds.onFree = (keyText) => this.onPutApplied(keyText);
    state.queued.observers.push(this);
  }

  get isActive(): boolean {
    return this.#waiters.size > 0;
  }

  /** Repeats `attempt` until it has entries or `waitMs` is over. */
  async run(
    range: BoundedRange,
    waitMs: number,
    signal: AbortSignal | undefined,
    attempt: () => Promise<ByteEntry[]>,
  ): Promise<ByteEntry[]> {
    const attemptIfOpen = (): Promise<ByteEntry[]> => {
      if (!this.#isStopped) return attempt();
      throw notApplied("BITCASK_CLOSED", "the store was closed while take() waited");
    };
    const deadline = new Deadline(this.#clock, waitMs, signal);
    const waiter = new WaitingTake();
    const line = this.#lines.add(range, waiter);
    this.#waiters.add(waiter);
    // The first attempt starts at once.
    waiter.wake();
    try {
      return await waiter.run(deadline, attemptIfOpen, () => this.#watchHolds());
    } finally {
      const [first, second] = line;
      this.#lines.delete(range, waiter);
      this.#waiters.delete(waiter);
      if (first === waiter) second?.wake();
      this.#watchHolds();
    }
  }

  /** Ends all waiting with `BITCASK_CLOSED`. */
  stop(): void {
    this.#isStopped = true;
    for (const waiter of this.#waiters) waiter.wake();
  }

  onPutApplied(keyText: string): void {
    if (!this.isActive) return;
    for (const [first] of this.#lines.find(keyText)) first?.wake();
  }

  onLeft(): void {
    this.#watchHolds();
  }

  /** While any take is waiting, keeps one timer set for the end of the earliest hold. */
  #watchHolds(): void {
    const endMs = this.isActive ? this.#holds.current().earliestEndMs : Number.POSITIVE_INFINITY;
    if (endMs === this.#holdEndMs) return;
    this.#cancelTimer?.();
    this.#holdEndMs = endMs;
    if (endMs === Number.POSITIVE_INFINITY) return;
    this.#cancelTimer = this.#clock.schedule(Math.max(0, endMs - this.#clock.monotonicMs()), () => {
      this.#holdEndMs = Number.POSITIVE_INFINITY;
      this.#watchHolds();
    });
  }
}
