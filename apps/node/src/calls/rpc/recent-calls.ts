/** The rate and latency of calls on keys in the last minute, for `titan status`. */

import type { Clock } from "@titan/platform";
import type { CallActivity } from "@titan/proto";

const SLOT_MS = 5_000;
const SLOTS = 12;
/** A percentile is the upper bound of its bucket, so it is at most 19% too high. */
const BUCKETS_PER_DOUBLING = 4;
const BUCKETS = 32 * BUCKETS_PER_DOUBLING;

function newSlot(number: number) {
  return { number, buckets: new Uint32Array(BUCKETS), failed: 0, sumMicros: 0 };
}

type Slot = ReturnType<typeof newSlot>;

export class RecentCalls {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #startedMs: number;
  #current = newSlot(0);
  #slots = [this.#current];
  #total = 0;

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
    this.#startedMs = clock.monotonicMs();
  }

  nowMs(): number {
    return this.#clock.monotonicMs() - this.#startedMs;
  }

  /** @param startMs what {@link RecentCalls.nowMs} returned when the call began */
  record(startMs: number, hasFailed: boolean): void {
    const nowMs = this.nowMs();
    const slot = this.#slotAt(nowMs);
    const micros = Math.max(1, 1000 * (nowMs - startMs));
    const bucket = Math.min(BUCKETS - 1, Math.ceil(BUCKETS_PER_DOUBLING * Math.log2(micros)));
    slot.buckets[bucket] = (slot.buckets[bucket] ?? 0) + 1;
    slot.sumMicros += micros;
    if (hasFailed) slot.failed += 1;
    this.#total += 1;
  }

  /** @param slots how many periods of 5 s to cover, including the current one */
  summary(slots = SLOTS): CallActivity {
    const nowMs = this.nowMs();
    const firstSlot = Math.max(0, this.#slotAt(nowMs).number - slots + 1);
    const covered = this.#slots.filter(({ number }) => number >= firstSlot);
    const sum = (read: (slot: Slot) => number): number =>
      covered.reduce((total, slot) => total + read(slot), 0);
    let calls = 0;
    const cumulative = Array.from({ length: BUCKETS }, (_, bucket) => {
      calls += sum(({ buckets }) => buckets[bucket] ?? 0);
      return calls;
    });
    const percentile = (fraction: number): number => {
      const bucket = cumulative.findIndex((count) => count >= fraction * calls);
      return calls === 0 ? 0 : Math.round(2 ** (bucket / BUCKETS_PER_DOUBLING));
    };
    return {
      total: this.#total,
      windowMs: Math.ceil(nowMs - firstSlot * SLOT_MS),
      calls,
      failed: sum(({ failed }) => failed),
      meanMicros: Math.round(sum(({ sumMicros }) => sumMicros) / Math.max(1, calls)),
      medianMicros: percentile(0.5),
      p99Micros: percentile(0.99),
    };
  }

  #slotAt(nowMs: number): Slot {
    const number = Math.floor(nowMs / SLOT_MS);
    if (number > this.#current.number) {
      this.#current = newSlot(number);
      this.#slots = [...this.#slots.filter((slot) => slot.number > number - SLOTS), this.#current];
    }
    return this.#current;
  }
}
