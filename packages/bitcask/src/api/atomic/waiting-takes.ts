/**
 * Takes with `waitMs`. Those of one range form a line. Only the first in line is woken by a put or
 * by the end of a hold, and it wakes the next when it leaves, so a put does not wake every worker.
 */
import { SpanTree } from "@titan/kv-common";
import { type Clock, onAbort } from "@titan/platform";
import { notApplied } from "../../model/errors.js";
import type { Holds } from "./holds.js";
import type { ByteEntry, LatestState, WriteObserver } from "./latest-state.js";
import type { BoundedRange } from "./range-walk.js";

interface Waiter {
  readonly range: BoundedRange;
  readonly signal: AbortSignal | undefined;
  /** Whether it was woken since its last attempt began. */
  isWoken: boolean;
  endSleep?: () => void;
}

export class WaitingTakes implements WriteObserver {
  readonly #clock: Clock;
  readonly #holds: Holds;
  /** The waiters of equal ranges form a line. */
  readonly #lines = new SpanTree<Waiter>();
  readonly #waiters = new Set<Waiter>();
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
    const endMs = this.#clock.monotonicMs() + waitMs;
    const waiter: Waiter = { range, signal, isWoken: false };
    const leave = this.#join(waiter);
    try {
      while (!this.#isStopped) {
        waiter.isWoken = false;
        const entries = await attempt();
        const leftMs = endMs - this.#clock.monotonicMs();
        if (entries.length > 0 || leftMs <= 0) return entries;
        await this.#sleep(waiter, leftMs);
      }
      throw notApplied("BITCASK_CLOSED", "the store was closed while take() waited");
    } finally {
      leave();
    }
  }

  /** Ends all waiting with `BITCASK_CLOSED`. */
  stop(): void {
    this.#isStopped = true;
    this.#waiters.forEach(wake);
  }

  onPutApplied(keyText: string): void {
    if (!this.isActive) return;
    for (const [first] of this.#lines.find(keyText)) wake(first as Waiter);
  }

  onLeft(): void {
    this.#watchHolds();
  }

  /** @returns the function with which it leaves its line */
  #join(waiter: Waiter): () => void {
    const line = this.#lines.add(waiter.range, waiter);
    this.#waiters.add(waiter);
    return () => {
      const [first, second] = line;
      this.#lines.delete(waiter.range, waiter);
      this.#waiters.delete(waiter);
      if (first === waiter && second !== undefined) wake(second);
      this.#watchHolds();
    };
  }

  /** While takes wait, one timer ends the earliest hold. */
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

  async #sleep(waiter: Waiter, ms: number): Promise<void> {
    const { signal } = waiter;
    this.#watchHolds();
    if (waiter.isWoken || signal?.aborted) return;
    const end = (): void => wake(waiter);
    const cancel = this.#clock.schedule(ms, end, true);
    const stopListening = signal && onAbort(signal, end);
    await new Promise<void>((resolve) => {
      waiter.endSleep = resolve;
    });
    cancel();
    stopListening?.();
  }
}

function wake(waiter: Waiter): void {
  waiter.isWoken = true;
  waiter.endSleep?.();
}
