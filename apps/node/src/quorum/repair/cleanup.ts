/**
 * Removes the quorum data that a node can delete without coordinating with other replicas: the records
 * of dropped keyspaces, and expired values.
 */

import type { ClusterMap } from "../../model/map/cluster-map.js";
import { END, keyspaceOfKey, rangeOf } from "./key-range.js";
import { isDropped } from "./local-records.js";
import type { RepairContext } from "./repair-context.js";

/** Keyspace numbers are never reused, so these records need no tombstones. */
export async function removeDropped(
  { index, records }: RepairContext,
  map: ClusterMap,
): Promise<void> {
  const dropped = new Set([...index.keyspaces].filter((keyspace) => isDropped(map, keyspace)));
  if (dropped.size === 0) return;
  // If a write is still in flight, it adds its keyspace to this set again.
  for (const keyspace of dropped) index.keyspaces.delete(keyspace);
  try {
    for await (const runs of records.scan([{ from: "", to: END }])) {
      await records.removeUnchanged(
        runs.flat().filter(({ key }) => dropped.has(keyspaceOfKey(key))),
      );
    }
  } catch (error) {
    for (const keyspace of dropped) index.keyspaces.add(keyspace);
    throw error;
  }
}

/** @param nowMs a cluster time that a majority has confirmed */
export async function removeExpired(
  { self, index, records, counters }: RepairContext,
  map: ClusterMap,
  nowMs: number,
): Promise<void> {
  const isDue = ({ expiresAtMs }: { readonly expiresAtMs: number }): boolean =>
    expiresAtMs <= nowMs;
  for (const { shard, replicas } of map.shards) {
    if (!replicas.includes(self)) continue;
    const branches = [...(index.tree(shard)?.find(isDue) ?? [])];
    for await (const runs of records.scan(branches.map((branch) => rangeOf(map, shard, branch)))) {
      const expired = await records.discardExpired(runs.flat().filter(isDue), nowMs);
      counters.siblingsExpired += expired;
    }
    for (const branch of branches) index.invalidate(shard, branch);
  }
}
