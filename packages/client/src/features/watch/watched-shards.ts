/**
 * Determines which shards hold the keys of a watch, from a cluster map that is reread after a split.
 */

import type { GetClusterMapResponse, ShardRevision } from "@titan/proto";
import { hashTagOfRange, type TokenRanges } from "@titan/ring";
import type { WatchSpec } from "../../call/watcher.js";
import { toLatin1 } from "../../model/keys.js";
import { shardRangesOf } from "../../routing/leader-routes.js";

export class WatchedShards {
  /** A key whose shard has all watched keys, if there is one. */
  readonly #onlyKey: Uint8Array | undefined;
  #ranges: TokenRanges | undefined;
  /** The shards' numbers, in token order. */
  #numbers: readonly number[] = [];

  constructor({ range }: WatchSpec) {
    if (range === undefined) return;
    const { start, end } = range;
    const isOneKey = start.length > 0 && toLatin1(end) === `${toLatin1(start)}\0`;
    this.#onlyKey = isOneKey ? start : hashTagOfRange(range);
  }

  /** Whether the map must be read before `own` can leave anything out of these revisions. */
  isOutdated(now: readonly ShardRevision[]): boolean {
    return now.length > this.#numbers.length;
  }

  learn(map: GetClusterMapResponse): void {
    this.#ranges = shardRangesOf(map);
    this.#numbers = map.shards.map(({ shard }) => shard);
  }

  shardOf(key: Uint8Array): number {
    return this.#numbers[this.#ranges?.rangeOf(key) ?? 0] ?? 0;
  }

  /**
   * Leaves out the shards that have none of the watched keys, since they may fail at any time.
   * @param now the revisions of all shards; if they are of another layout, all are kept
   */
  own(now: readonly ShardRevision[]): readonly ShardRevision[] {
    const count = this.#numbers.length;
    const isSame = now.length === count && now.every(({ shard }) => shard < count);
    if (this.#onlyKey === undefined || !isSame) return now;
    const owner = this.shardOf(this.#onlyKey);
    return now.filter(({ shard }) => shard === owner);
  }
}
