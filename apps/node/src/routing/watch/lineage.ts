/**
 * What splits mean for a watch. A shard's history has the changes of all keys that it owned at the
 * time, and its child's history continues from the revision of the split. So the changes of one key
 * are in order if a child is read only after its parent has been delivered up to that revision.
 */

import type { ClusterMap } from "../../model/map/cluster-map.js";
import { layoutOf } from "../../model/map/shard-layout.js";
import type { ShardWatchReader } from "./shard-watch-reader.js";

/** The revision of the latest split that a shard took part in, or 0. */
export function lastSplitOf(map: ClusterMap, shard: number): number {
  return map.shards[layoutOf(map).generationOf(shard) || shard]?.origin?.revision ?? 0;
}

/**
 * For each shard that ever held watched keys, the revision up to which it did.
 * @param owners the shards that hold them now
 */
export function ownershipOf(map: ClusterMap, owners: readonly number[]): Map<number, number> {
  const until = new Map(owners.map((shard) => [shard, Infinity]));
  // The iteration includes the ancestors that it adds.
  for (const shard of until.keys()) {
    const origin = map.shards[shard]?.origin;
    if (origin !== undefined && !until.has(origin.parent))
      until.set(origin.parent, origin.revision);
  }
  return until;
}

/**
 * Where a watch begins in a shard that was split off `parent` at `splitAt`; undefined means now.
 * @param named the revision that the watch's position has for it
 */
export function childStart(
  named: number | undefined,
  parent: ShardWatchReader,
  splitAt: number,
): number | undefined {
  if (named !== undefined) return Math.max(named, splitAt);
  // A parent that is still asking for its revision will begin after the split.
  const isParentLater = parent.beginsNow && (parent.start ?? Infinity) >= splitAt;
  return isParentLater ? undefined : splitAt;
}
