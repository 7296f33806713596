/**
 * Whether the next group may block the event loop. A blocking write and fdatasync save the 40–60 µs of
 * the thread pool, which is a third of a durable write; but they hold up everything else. And whether
 * many calls are committed in two halves, one synced while the other is answered.
 */
import type { Clock } from "../ports.js";

/** Larger groups lose little by waiting for the thread pool. */
const MAX_BLOCKING_WRITES = 512;
const MAX_BLOCKING_BYTES = 128 * 1024;
/** Blocked time, or groups, in a row before the event loop gets a turn. */
const MAX_BLOCKED_MS = 5;
const MAX_BLOCKED_GROUPS = 256;
/** A disk slower than this does not block the loop; it is tried again after some groups. */
const SLOW_GROUP_MS = 3;
const GROUPS_AFTER_SLOW = 64;
/** Of a call, what its caller does between two of them included: no more than it takes. */
const CALL_MS = 0.001;
/** Of fewer, the processor is done before the thread pool has begun. */
const LEAST_OVERLAPPED_CALLS = 512;

export class WritePace {
  readonly #clock: Clock;
  #blockedMs = 0;
  #blockedGroups = 0;
  #groupsToWait = 0;
  /** What the last sync of the thread pool took, or the processor's work beside it if that took longer. */
  #syncMs = Number.POSITIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  mayBlock(writes: number, bytes: number): boolean {
    if (this.#groupsToWait > 0) {
      this.#groupsToWait -= 1;
      return false;
    }
    return (
      writes <= MAX_BLOCKING_WRITES &&
      bytes <= MAX_BLOCKING_BYTES &&
      this.#blockedMs < MAX_BLOCKED_MS &&
      this.#blockedGroups < MAX_BLOCKED_GROUPS
    );
  }

  /** The start of a blocking group, for {@link WritePace.ended}. */
  started(): number {
    return this.#clock.monotonicMs();
  }

  ended(startedAt: number): void {
    const ms = this.#clock.monotonicMs() - startedAt;
    this.#blockedMs += ms;
    this.#blockedGroups += 1;
    if (ms > SLOW_GROUP_MS) this.#groupsToWait = GROUPS_AFTER_SLOW;
  }

  /** A sync of the thread pool ended that had begun at `startedAt`. */
  synced(startedAt: number): void {
    this.#syncMs = this.#clock.monotonicMs() - startedAt;
  }

  /**
   * Whether so many calls had better be two groups, one synced while the other is answered. That takes two
   * syncs instead of one, so it pays when a sync takes less time than the processor needs for the calls.
   */
  mayOverlap(calls: number): boolean {
    return calls > LEAST_OVERLAPPED_CALLS && this.#syncMs < calls * CALL_MS;
  }

  /** The event loop had a turn. */
  yielded(): void {
    this.#blockedMs = 0;
    this.#blockedGroups = 0;
  }
}
