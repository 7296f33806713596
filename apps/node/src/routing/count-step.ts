/**
 * Counts the keys of a range across shards, one bounded *step* at a time. In each step, all shards
 * count up to the same key. A count can therefore use an ordinary scan cursor, which stays valid after
 * a split and at a node of any release.
 */

import { keyAfter } from "@titan/kv-common";
import type { ShardRange } from "../shard/shard-replica.js";
import type { ShardCount } from "./peer-bodies.js";

/** @param shares the shard's work limit, as a multiple of its even share of one step */
export type CountShard = (shard: number, range: ShardRange, shares: number) => Promise<ShardCount>;

export interface CountStep {
  readonly count: number;
  /** The last key that was counted, and its shard; undefined at the end of the range. */
  readonly end: { readonly key: Uint8Array; readonly shard: number } | undefined;
}

/**
 * The shard `first` counts with one share of work, and the key that it reaches becomes the end of the
 * step. The other shards get two shares to reach that key. If one stops short, the step ends there
 * instead, and the shards that went further count again.
 */
export async function countStep(
  range: ShardRange,
  shards: readonly number[],
  first: number,
  countShard: CountShard,
): Promise<CountStep> {
  const parts = new Map<number, ShardCount>();
  let end: CountStep["end"];
  const compareToEnd = ({ last }: ShardCount): number => (end ? Buffer.compare(last, end.key) : -1);
  for (let due = [first], shares = 1; due.length > 0; shares = 2) {
    const span = end ? { ...range, to: keyAfter(end.key) } : range;
    const counting = due.map(async (shard) => {
      const part = await countShard(shard, span, shares);
      parts.set(shard, part);
      if (part.isMore && part.keys > 0 && compareToEnd(part) < 0) end = { key: part.last, shard };
    });
    await Promise.all(counting);
    due = shards.filter((shard) => {
      const part = parts.get(shard);
      return part === undefined || compareToEnd(part) > 0;
    });
  }
  return { count: [...parts.values()].reduce((sum, { keys }) => sum + keys, 0), end };
}
