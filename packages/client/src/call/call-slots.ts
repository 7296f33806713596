/**
 * Divides the client's concurrency limit among shards, so that calls stuck on a failed shard cannot
 * block all others. Each call in flight holds one *slot*.
 *
 * Three quarters of the slots are *common* to all calls. The rest is a *reserve*, which is split into
 * equal *shares* per shard and is used once the common slots are taken.
 *
 * Load is never exactly even, so fixed shares would leave slots unused while calls wait. A shard whose
 * calls succeed may therefore use twice its share. Since many such shards can fail together, one slot
 * is always kept free for each shard that holds none.
 */
import type { GetClusterMapResponse } from "@titan/proto";
import type { TokenRanges } from "@titan/ring";
import type { CallScope } from "../model/call-scope.js";
import { shardRangesOf } from "../routing/leader-routes.js";
import { CallLimiter } from "./call-limiter.js";

const RESERVED_SHARE = 0.25;

export interface Slot {
  /** @param isAnswered whether the call has succeeded */
  release(isAnswered: boolean): void;
}

/** One shard's use of the reserve. */
interface Share extends Slot {
  /** The queue of the shard's waiting calls. This limiter has no slots, and only keeps their order. */
  readonly line: CallLimiter;
  held: number;
  limit: number;
}

export class CallSlots {
  readonly #max: number;
  readonly #maxWaiting: number;
  readonly #common: CallLimiter;
  /**
   * An extra concurrency limit for each keyspace that has hit its rate quota. Calls that back off for a
   * quota release their slots, so without this limit a burst would keep flooding the keyspace. It
   * counts paused calls too, and allows half of all slots, so that writes which wait for the sessions
   * of paused calls cannot occupy every slot.
   */
  readonly #throttles = new Map<string, CallLimiter>();
  #ranges: TokenRanges | undefined;
  /** The shards' numbers, in token order. */
  #numbers: readonly number[] = [];
  /** Index 0 is for calls without a shard, and index n + 1 is for shard n. */
  readonly #shares: Share[] = [];
  #reserve = 0;
  #size = 0;
  /** The slots of the reserve that are not in use. */
  #free = 0;
  /**
   * The number of shares that hold no slot. Invariant: it is at most `#free`, except for a while
   * after a split.
   */
  #unused = 0;

  constructor(maxRunning: number, maxWaiting: number) {
    this.#max = maxRunning;
    this.#maxWaiting = maxWaiting;
    this.#common = new CallLimiter(maxRunning, maxWaiting);
  }

  /**
   * Sets the size of the reserve from the first cluster map with several shards. A later map with
   * more shards only divides it again.
   */
  learn(map: GetClusterMapResponse): void {
    if (map.shards.length < Math.max(2, this.#numbers.length + 1)) return;
    const length = map.shards.length + 1;
    const each = Math.floor((this.#reserve || RESERVED_SHARE * this.#max) / length);
    if (each === 0) return;
    this.#ranges = shardRangesOf(map);
    this.#numbers = map.shards.map(({ shard }) => shard);
    this.#size = each;
    for (const share of this.#shares) share.limit = each;
    this.#unused += length - this.#shares.length;
    while (this.#shares.length < length) this.#shares.push(this.#createShare());
    if (this.#reserve > 0) return;
    this.#reserve = each * length;
    this.#free = this.#reserve;
    this.#common.shrink(this.#reserve);
  }

  tryAcquire(key: Uint8Array | undefined): Slot | undefined {
    if (this.#common.tryAcquire()) return this.#common;
    const share = this.#free > 0 ? this.#shareOf(key) : undefined;
    if (share === undefined || !this.#mayTake(share)) return undefined;
    this.#take(share);
    return share;
  }

  hasRoom(): boolean {
    return this.#common.hasRoom();
  }

  wait(key: Uint8Array | undefined, scope: CallScope): Promise<Slot> {
    const share = this.#shareOf(key);
    if (share === undefined) return CallLimiter.waitForAny([this.#common], scope);
    const granted = CallLimiter.waitForAny([this.#common, share.line], scope);
    return granted.then((line) => (line === share.line ? share : line));
  }

  /** The limit of a keyspace that has run into its quota. It lasts until its last call leaves. */
  throttle(keyspace: string): CallLimiter {
    const limiter =
      this.#throttles.get(keyspace) ?? new CallLimiter(Math.ceil(this.#max / 2), this.#maxWaiting);
    this.#throttles.set(keyspace, limiter);
    return limiter;
  }

  throttleOf(keyspace: string): CallLimiter | undefined {
    return this.#throttles.size === 0 ? undefined : this.#throttles.get(keyspace);
  }

  leaveThrottle(keyspace: string): void {
    const limiter = this.throttle(keyspace);
    limiter.release();
    if (limiter.load().running === 0) this.#throttles.delete(keyspace);
  }

  /** @returns undefined without a key, and until a map with several shards is known */
  shardOf(key: Uint8Array | undefined): number | undefined {
    const position = key && this.#ranges?.rangeOf(key);
    return position === undefined ? undefined : (this.#numbers[position] ?? position);
  }

  #shareOf(key: Uint8Array | undefined): Share | undefined {
    const shard = this.shardOf(key);
    return this.#shares[shard === undefined ? 0 : 1 + shard];
  }

  #createShare(): Share {
    const release = (isAnswered: boolean): void => {
      share.limit = isAnswered ? 2 * this.#size : this.#size;
      share.held -= 1;
      if (share.held === 0) this.#unused += 1;
      this.#free += 1;
      this.#grant();
    };
    const line = new CallLimiter(0, Infinity);
    const share: Share = { line, held: 0, limit: this.#size, release };
    return share;
  }

  #mayTake({ held, limit }: Share): boolean {
    return held === 0 || (held < limit && this.#free > this.#unused);
  }

  #take(share: Share): void {
    if (share.held === 0) this.#unused -= 1;
    share.held += 1;
    this.#free -= 1;
  }

  /**
   * Hands free slots to the waiting shards that hold the fewest. Every waiter is also in the common
   * line, so that line shows whether any is left.
   */
  #grant(): void {
    while (this.#free > 0 && this.#common.hasWaiting) {
      let next: Share | undefined;
      for (const share of this.#shares) {
        const isEligible = share.line.hasWaiting && this.#mayTake(share);
        if (isEligible && share.held < (next?.held ?? Infinity)) next = share;
      }
      if (next === undefined) return;
      this.#take(next);
      next.line.grantFirst();
    }
  }
}
