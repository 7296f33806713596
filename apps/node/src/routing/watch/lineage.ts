/**
 * Computes where a watch starts and stops reading shards that have split. In a split, a *parent* shard
 * hands half of its token range to a new *child* shard.
 *
 * A shard's history has the changes of all keys that it owned at the time, and the child's history
 * continues from the revision of the split. A watch therefore sees each key's changes in order if it
 * reads a child only after it has delivered the parent's changes up to that revision.
 */

import type { ClusterMap } from "../../model/map/cluster-map.js";
import { layoutOf } from "../../model/map/shard-layout.js";
import type { ShardWatchReader } from "./shard-watch-reader.js";

/** The revision of the latest split that a shard took part in, or 0. */
export function lastSplitOf(map: ClusterMap, shard: number): number {
  return map.shards[layoutOf(map).generationOf(shard) || shard]?.origin?.revision ?? 0;
}

/**
 * Maps each shard that has ever held watched keys to the last revision at which it held them.
 * @param owners the shards that hold the keys now, which map to Infinity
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
 * Returns the revision at which a watch starts in a shard that was split off `parent` at revision
 * `splitAt`. Undefined means the shard's current revision.
 * @param named the start revision that the watch request gives for the child, if any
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
