/**
 * Keeps calls that wait for a failed shard from taking all slots. A quarter of the slots is a
 * reserve, of which each shard may use a share when the common slots are in use.
 *
 * Load is never exactly even, so with fixed shares some calls would wait while slots are free, and
 * frames would get smaller. A shard that answers its calls from the reserve may use two shares.
 * Many such shards can fail together, so each shard that holds no slot has one kept for it.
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
  /** It has no slots of its own, and only keeps the order of the shard's waiting calls. */
  readonly line: CallLimiter;
  held: number;
  limit: number;
}

export class CallSlots {
  readonly #max: number;
  readonly #maxWaiting: number;
  readonly #common: CallLimiter;
  /**
   * Calls that pause for a quota have no slots. So that a burst does not flood its quota, a keyspace with
   * such calls has a limit of its own, which counts them too. It is half of the slots, so that the
   * writes that wait for the sessions of paused ones cannot take all slots.
   */
  readonly #throttles = new Map<string, CallLimiter>();
  #ranges: TokenRanges | undefined;
  /** The shards' numbers, in token order. */
  #numbers: readonly number[] = [];
  /** One for calls without a shard, and then by shard. */
  readonly #shares: Share[] = [];
  #reserve = 0;
  #size = 0;
  /** The slots of the reserve that are not in use. */
  #free = 0;
  /**
   * The shares that hold no slot. Invariant: they are no more than the free slots,
   * except for a while after a split.
   */
  #unused = 0;

  constructor(maxRunning: number, maxWaiting: number) {
    this.#max = maxRunning;
    this.#maxWaiting = maxWaiting;
    this.#common = new CallLimiter(maxRunning, maxWaiting);
  }

  /** The first map with several shards fixes the reserve, and later ones divide it again. */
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

  /** Hands free slots to the waiting shards that hold the fewest. All wait in the common line too. */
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
