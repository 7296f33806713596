/**
 * Takes with `waitMs`. Those of one range form a line. Only the first in line is woken by a put or
 * by the end of a hold, and it wakes the next when it leaves, so a put does not wake every worker.
 */
import { type Clock, onAbort } from "@titan/platform";
import { notApplied } from "../errors.js";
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
  /** The lines by the prefix of their range, and then by its bounds. None is empty. */
  readonly #lines = new Map<string, Map<string, Set<Waiter>>>();
  /** How many waiters have a prefix of each length. A put looks up only those prefixes. */
  readonly #prefixLengths = new Map<number, number>();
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
    return this.#lines.size > 0;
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
    for (const lines of this.#lines.values()) for (const line of lines.values()) line.forEach(wake);
  }

  onPutApplied(keyText: string): void {
    if (!this.isActive) return;
    for (const length of this.#prefixLengths.keys()) {
      for (const [first] of this.#lines.get(keyText.slice(0, length))?.values() ?? []) {
        if (first && first.range.from <= keyText && keyText < first.range.to) wake(first);
      }
    }
  }

  onLeft(): void {
    this.#watchHolds();
  }

  /** @returns the function with which it leaves its line */
  #join(waiter: Waiter): () => void {
    const { prefix, from, to } = waiter.range;
    const name = JSON.stringify([from, to]);
    const lines = this.#lines.get(prefix) ?? new Map<string, Set<Waiter>>();
    const line = lines.get(name) ?? new Set();
    this.#lines.set(prefix, lines.set(name, line.add(waiter)));
    this.#countPrefix(prefix, 1);
    return () => {
      const [first, second] = line;
      line.delete(waiter);
      if (second === undefined) lines.delete(name);
      else if (first === waiter) wake(second);
      if (lines.size === 0) this.#lines.delete(prefix);
      this.#countPrefix(prefix, -1);
      this.#watchHolds();
    };
  }

  #countPrefix({ length }: string, change: number): void {
    const count = (this.#prefixLengths.get(length) ?? 0) + change;
    if (count === 0) this.#prefixLengths.delete(length);
    else this.#prefixLengths.set(length, count);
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
