/**
 * Acquires and releases one call's *slot*, its unit of `maxConcurrentCalls` (see `call-slots.ts`).
 *
 * A call that a rate quota has refused releases its slot until it retries, so that calls to other
 * keyspaces can run. Its keyspace then gets a *throttle*: an extra concurrency limit, which calls must
 * pass first.
 */
import { type CallScope, ScopeEnd } from "../model/call-scope.js";
import { notApplied } from "../model/errors.js";
import type { ResolvedOptions } from "../model/options.js";
import type { CallLimiter } from "./call-limiter.js";
import type { CallSlots, Slot } from "./call-slots.js";

export class SlotClaim {
  readonly #slots: CallSlots;
  readonly #options: ResolvedOptions;
  readonly #keyspace: string;
  readonly #key: Uint8Array | undefined;
  #slot: Slot | undefined;
  /** Whether it counts toward the limit of its throttled keyspace. */
  #isCounted = false;

  constructor(
    slots: CallSlots,
    options: ResolvedOptions,
    keyspace: string,
    key: Uint8Array | undefined,
  ) {
    this.#slots = slots;
    this.#options = options;
    this.#keyspace = keyspace;
    this.#key = key;
  }

  tryAcquire(): boolean {
    if (this.#throttle === undefined) this.#slot = this.#slots.tryAcquire(this.#key);
    return this.#slot !== undefined;
  }

  /** @throws ScopeEnd; ClientError `CLIENT_OVERLOADED` beyond `maxQueuedCalls` or `maxWaitMs` */
  acquire(scope: CallScope): Promise<void> {
    const { maxWaitMs } = this.#options;
    if (maxWaitMs === undefined || maxWaitMs >= scope.remainingMs() || scope.isUrgent)
      return this.#wait(scope);
    const bounded = scope.inner(maxWaitMs);
    return this.#wait(bounded)
      .finally(() => bounded.finish())
      .catch((error: unknown) => {
        if (!(error instanceof ScopeEnd) || scope.end !== undefined) throw error;
        const message = `the call waited ${maxWaitMs} ms (maxWaitMs) for other calls: the program has too many calls in flight`;
        throw notApplied("CLIENT_OVERLOADED", message);
      });
  }

  async #wait(scope: CallScope): Promise<void> {
    const slots = this.#slots;
    while (!this.tryAcquire()) {
      const throttle = this.#throttle;
      if (throttle !== undefined) {
        if (!throttle.tryAcquire()) await this.#withRoom(throttle, scope).wait(scope);
        this.#isCounted = true;
        continue;
      }
      this.#slot = await this.#withRoom(slots, scope).wait(this.#key, scope);
      if (this.#throttle === undefined) return;
      // The keyspace has run into its quota during the wait.
      this.#releaseSlot(true);
    }
  }

  /** Gives up the slot after a quota has refused the call. It must `acquire` one before its next try. */
  pause(): void {
    this.#isCounted ||= this.#slots.throttle(this.#keyspace).tryAcquire();
    this.#releaseSlot(true);
  }

  /** @param isAnswered whether the call has succeeded */
  release(isAnswered: boolean): void {
    this.#releaseSlot(isAnswered);
    if (this.#isCounted) this.#slots.leaveThrottle(this.#keyspace);
  }

  /** The limit of its keyspace, if there is one that the call has yet to pass. */
  get #throttle(): CallLimiter | undefined {
    return this.#isCounted ? undefined : this.#slots.throttleOf(this.#keyspace);
  }

  #withRoom<Queue extends { hasRoom(): boolean }>(queue: Queue, scope: CallScope): Queue {
    // A lock, leased key or snapshot has one renewal at a time, which bounds the urgent calls.
    if (scope.isUrgent || queue.hasRoom()) return queue;
    const message = `${this.#options.maxQueuedCalls} calls are already queued (maxQueuedCalls)`;
    throw notApplied("CLIENT_OVERLOADED", message);
  }

  #releaseSlot(isAnswered: boolean): void {
    this.#slot?.release(isAnswered);
    this.#slot = undefined;
  }
}
