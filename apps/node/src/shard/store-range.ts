/** Turns a range of a user's keys into bounds on the keys of the store. */

import { MAX_KEYSPACE_NUMBER, toStoreKey } from "../kv/keyspace.js";
import type { KeyRange } from "./buffered-store.js";
import type { ShardRange } from "./shard-replica.js";

const NOTHING = new Uint8Array(0);

/** @param after a store key to continue after, in the range's direction */
export function storeRange(range: ShardRange, after?: Uint8Array): KeyRange {
  const { keyspace, from, afterFrom, reverse } = range;
  if (after !== undefined && !reverse) return { gt: after, lt: endOf(range) };
  const first = toStoreKey(keyspace, from);
  const lt = after ?? endOf(range);
  return afterFrom ? { gt: first, lt, reverse } : { gte: first, lt, reverse };
}

function endOf({ keyspace, to }: ShardRange): Uint8Array | undefined {
  if (to.length > 0) return toStoreKey(keyspace, to);
  return keyspace < MAX_KEYSPACE_NUMBER ? toStoreKey(keyspace + 1, NOTHING) : undefined;
}
