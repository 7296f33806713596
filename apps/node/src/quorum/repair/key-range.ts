/**
 * Ranges of record keys, for quorum repair. A key begins with its *token*, the hash that selects its
 * shard. Repair represents keys as hex strings, which sort like the bytes, and can be compared directly
 * with the shard boundaries in the cluster map.
 */

import { countBefore } from "../../model/collections.js";
import type { ClusterMap } from "../../model/map/cluster-map.js";
import { layoutOf } from "../../model/map/shard-layout.js";

export interface KeyRange {
  readonly from: string;
  /** Exclusive. */
  readonly to: string;
}

/** Sorts after every key. */
export const END = "g";
const TOKEN_DIGITS = 16;
const KEYSPACE_DIGITS = 4;

export function toHex(key: Uint8Array): string {
  if (key instanceof Buffer) return key.toString("hex");
  return Buffer.from(key.buffer, key.byteOffset, key.length).toString("hex");
}

export function fromHex(key: string): Buffer {
  return Buffer.from(key, "hex");
}

export function successorOf(key: string): string {
  return `${key}00`;
}

export function keyspaceOfKey(key: string): number {
  return Number.parseInt(key.slice(TOKEN_DIGITS, TOKEN_DIGITS + KEYSPACE_DIGITS), 16);
}

export function shardOfKey(map: ClusterMap, key: string): number {
  const { order } = layoutOf(map);
  return order[countBefore(order, (shard) => (map.shards[shard]?.start ?? END) <= key) - 1] ?? 0;
}

/** The keys of a shard that begin with `branch`. */
export function rangeOf(map: ClusterMap, shard: number, branch = ""): KeyRange {
  const { shards } = map;
  const start = shards[shard]?.start;
  if (start === undefined) return { from: END, to: END };
  const layout = layoutOf(map);
  const end = shards[layout.order[layout.positionOf(shard) + 1] ?? -1]?.start ?? END;
  const from = branch.padEnd(TOKEN_DIGITS, "0");
  const next = (Number.parseInt(branch, 16) + 1).toString(16).padStart(branch.length, "0");
  const to = /^f*$/.test(branch) ? END : next.padEnd(TOKEN_DIGITS, "0");
  return { from: from > start ? from : start, to: to < end ? to : end };
}
