/** Decides how long a shard's log may grow for a follower that is absent. */

import type { StoreStats } from "./store/shard-store.js";

/** A node's replicas share this allowance, so that few shards bridge as long an absence as many. */
const PER_NODE = { bytes: 1024 ** 3, entries: 1_600_000 };

/**
 * A replica's share of the allowance. It is no more than the shard's size, since a snapshot is then
 * cheaper than the log. Raft ignores values below its own limits.
 */
export function retentionOf(
  store: Pick<StoreStats, "keys" | "liveBytes"> | undefined,
  replicasOnNode: number,
): { readonly everyBytes: number; readonly everyEntries: number } {
  const replicas = Math.max(1, replicasOnNode);
  return {
    everyBytes: Math.min(PER_NODE.bytes / replicas, store?.liveBytes ?? 0),
    everyEntries: Math.min(PER_NODE.entries / replicas, store?.keys ?? 0),
  };
}
