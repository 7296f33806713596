/** Which replica should lead a shard that has no leader. All nodes derive this from the map. */
import { type ClusterMap, nodeOf } from "./cluster-map.js";

/** `load` keeps leaders on as few nodes as the load allows; `even` spreads them by weight. */
export type LeaderPlacement = "load" | "even";

/**
 * A shard's replicas, the preferred leader first. With `load`, all shards rank nodes alike, so they
 * elect the same one.
 */
export function campaignOrder(
  map: ClusterMap,
  shard: number,
  placement: LeaderPlacement,
): readonly number[] {
  const replicas = map.shards[shard]?.replicas ?? [];
  if (placement === "even") return replicas;
  const weightOf = (number: number): number => {
    const node = nodeOf(map, number);
    return node?.state === "active" ? node.weight : 0;
  };
  return replicas.toSorted((a, b) => weightOf(b) - weightOf(a) || a - b);
}
