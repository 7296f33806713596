/**
 * Keeps calls that wait for a failed shard from taking all slots. A quarter of the slots is divided
 * among the shards, and a call takes one of its shard's when the common ones are in use.
 */
import type { GetClusterMapResponse } from "@titan/proto";
import type { TokenRanges } from "@titan/ring";
import type { CallScope } from "../retry/call-scope.js";
import { shardRangesOf } from "../routing/leader-routes.js";
import { CallLimiter } from "./call-limiter.js";

const RESERVED_SHARE = 0.25;

/** Each slot is given back with `release()` of the limiter that granted it. */
export class CallSlots {
  readonly #most: number;
  readonly #common: CallLimiter;
  #ranges: TokenRanges | undefined;
  /** By shard, and one more for calls without a shard. */
  #reserves: readonly CallLimiter[] = [];

  constructor(maxRunning: number, maxWaiting: number) {
    this.#most = maxRunning;
    this.#common = new CallLimiter(maxRunning, maxWaiting);
  }

  /** Only the first map counts, since a cluster's shards never change. */
  learn(map: GetClusterMapResponse): void {
    if (this.#ranges !== undefined || map.shards.length < 2) return;
    const length = map.shards.length + 1;
    const each = Math.floor((RESERVED_SHARE * this.#most) / length);
    if (each === 0) return;
    this.#ranges = shardRangesOf(map);
    this.#reserves = Array.from({ length }, () => new CallLimiter(each, Infinity));
    this.#common.shrink(each * length);
  }

  tryAcquire(key: Uint8Array | undefined): CallLimiter | undefined {
    if (this.#common.tryAcquire()) return this.#common;
    const reserve = this.#reserveOf(key);
    return reserve?.tryAcquire() === true ? reserve : undefined;
  }

  hasRoom(): boolean {
    return this.#common.hasRoom();
  }

  wait(key: Uint8Array | undefined, scope: CallScope): Promise<CallLimiter> {
    const reserve = this.#reserveOf(key);
    return CallLimiter.waitForAny(reserve ? [this.#common, reserve] : [this.#common], scope);
  }

  #reserveOf(key: Uint8Array | undefined): CallLimiter | undefined {
    return this.#reserves.at((key && this.#ranges?.rangeOf(key)) ?? -1);
  }
}
