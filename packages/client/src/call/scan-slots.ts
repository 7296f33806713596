/**
 * Enforces `maxConcurrentScans`. A scan holds one *slot* of that limit while it has a request or a
 * stream open.
 *
 * A stream stays open while the program processes a page, and the program may meanwhile be waiting for
 * another scan. To avoid that deadlock, a scan that finds no free slot takes the slot of such an idle
 * stream. The idle scan reopens its stream at its cursor when it needs the next page.
 */
import type { CallScope } from "../model/call-scope.js";
import type { Clock } from "../model/ports.js";
import { CallLimiter } from "./call-limiter.js";

/**
 * How long a scan waits for a free slot before it takes an idle stream's. It is capped at half of
 * `maxWaitMs`.
 */
const GRACE_MS = 50;
/** Slots count as scarce for this long after a scan has had to take one from another. */
const SCARCE_MS = 5_000;

export interface SlotHolder {
  /** Closes its stream, and calls `release`. */
  giveUpSlot(): void;
}

export class ScanSlots {
  readonly #clock: Clock;
  readonly #graceMs: number;
  /** Its queue needs no limit, because `Scanner` already limits how many scans get this far. */
  readonly #limiter: CallLimiter;
  /** The slot holders whose program is processing a page, the longest idle first. */
  readonly #idle = new Set<SlotHolder>();
  /** The number of scans that have waited longer than the grace period. */
  #overdue = 0;
  #scarceUntilMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, count: number, maxWaitMs: number = Number.POSITIVE_INFINITY) {
    this.#graceMs = Math.min(GRACE_MS, Math.floor(maxWaitMs / 2));
    this.#clock = clock;
    this.#limiter = new CallLimiter(count, Number.POSITIVE_INFINITY);
  }

  /** Whether a new stream would probably be cancelled before its end. */
  get areScarce(): boolean {
    return this.#clock.monotonicMs() < this.#scarceUntilMs;
  }

  tryAcquire(): boolean {
    return this.#limiter.tryAcquire();
  }

  /** Resolves with a slot, or rejects when the scope ends. */
  async wait(scope: CallScope): Promise<void> {
    let isOverdue = false;
    const cancel = this.#clock.schedule(this.#graceMs, () => {
      isOverdue = true;
      this.#overdue += 1;
      this.#takeFromIdle();
    });
    try {
      await this.#limiter.wait(scope);
    } finally {
      cancel();
      this.#overdue -= Number(isOverdue);
    }
  }

  /** Notes that the holder's reader has a page. The holder may lose its slot at once. */
  noteIdle(holder: SlotHolder): void {
    this.#idle.add(holder);
    if (this.#overdue > 0) this.#takeFromIdle();
  }

  noteBusy(holder: SlotHolder): void {
    this.#idle.delete(holder);
  }

  release(holder: SlotHolder): void {
    this.#idle.delete(holder);
    this.#limiter.release();
  }

  #takeFromIdle(): void {
    const [longest] = this.#idle;
    if (longest === undefined) return;
    this.#scarceUntilMs = this.#clock.monotonicMs() + SCARCE_MS;
    longest.giveUpSlot();
  }
}
