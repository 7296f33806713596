/**
 * Takes with `waitMs`. Those of one range form a line. Only the first in line is woken by a put or
 * by the end of a hold, and it wakes the next when it leaves, so a put does not wake every worker.
 */

import { onAbort } from "@titan/platform";
import { notApplied } from "../errors.js";
import type { ByteEntry, LatestState } from "./latest-state.js";
import type { BoundedRange } from "./range-walk.js";

export interface TakeAttempt {
  readonly entries: ByteEntry[];
  /** When the first hold that it passed ends, by the monotonic clock; `Infinity` without any. */
  readonly holdEndMs: number;
}

interface Waiter {
  readonly range: BoundedRange;
  readonly signal: AbortSignal | undefined;
  /** Whether it was woken since its last attempt began. */
  isWoken: boolean;
  endSleep?: () => void;
}

export class WaitingTakes {
  readonly #state: LatestState;
  /** By the name of the range. No line is empty. */
  readonly #lines = new Map<string, Set<Waiter>>();
  #isStopped = false;

  constructor(state: LatestState) {
    this.#state = state;
  }

  /** Repeats `attempt` until it has entries or `waitMs` is over. */
  async run(
    range: BoundedRange,
    waitMs: number,
    signal: AbortSignal | undefined,
    attempt: () => Promise<TakeAttempt>,
  ): Promise<ByteEntry[]> {
    const { clock } = this.#state.store.options;
    const endMs = clock.monotonicMs() + waitMs;
    const waiter: Waiter = { range, signal, isWoken: false };
    const line = this.#lines.get(range.name) ?? new Set();
    this.#lines.set(range.name, line.add(waiter));
    this.#state.queued.onPut = (keyText) => this.#notePut(keyText);
    try {
      while (!this.#isStopped) {
        waiter.isWoken = false;
        const { entries, holdEndMs } = await attempt();
        const nowMs = clock.monotonicMs();
        if (entries.length > 0 || nowMs >= endMs) return entries;
        const [first] = line;
        await this.#sleep(waiter, (first === waiter ? Math.min(endMs, holdEndMs) : endMs) - nowMs);
      }
      throw notApplied("BITCASK_CLOSED", "the store was closed while take() waited");
    } finally {
      const [first, second] = line;
      line.delete(waiter);
      if (second === undefined) this.#lines.delete(range.name);
      else if (first === waiter) wake(second);
      if (this.#lines.size === 0) this.#state.queued.onPut = undefined;
    }
  }

  /** Ends all waiting with `BITCASK_CLOSED`. */
  stop(): void {
    this.#isStopped = true;
    for (const line of this.#lines.values()) line.forEach(wake);
  }

  #notePut(keyText: string): void {
    for (const [first] of this.#lines.values()) {
      if (first?.range.includes(keyText)) wake(first);
    }
  }

  async #sleep(waiter: Waiter, ms: number): Promise<void> {
    const { signal } = waiter;
    if (waiter.isWoken || signal?.aborted) return;
    const end = (): void => wake(waiter);
    const cancel = this.#state.store.options.clock.schedule(Math.max(0, ms), end, true);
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
