/**
 * What the nodes of a cluster may write into what all of them read: the cluster map, its commands, the logs of the
 * shards. Nodes of two releases work in one cluster while it is upgraded node by node, and a node that meets a
 * command which it does not know has to stop. So a release that adds a kind of command, or a field that changes what
 * one does, raises {@link FEATURE_LEVEL}, and uses it only where the map's level says that every node knows it.
 *
 * | level | since then |
 * |---|---|
 * | 0 | the map has no level; fields that are not known stop a node |
 * | 1 | the map has a level; fields that are not known are kept as they are |
 * | 2 | shards know set-ttl, take with its holds, delete-range, and writes that keep an expiry |
 * | 3 | the map has users, roles and quotas; peers know traced calls |
 */
import { NodeError } from "../../node-error.js";
import type { ClusterMap } from "./cluster-map.js";

/** The highest level that this release knows. */
export const FEATURE_LEVEL = 3;
/** The level that Expire, Take, DeleteRange and `keep_ttl` need. */
export const EXPIRE_AND_TAKE_LEVEL = 2;
/** The level that access control, quotas and traces across nodes need. */
export const OPERATIONS_LEVEL = 3;

/** What may be used in the cluster of this map. */
export function featureLevelOf({ featureLevel }: Pick<ClusterMap, "featureLevel">): number {
  return featureLevel ?? 0;
}

/** @throws NodeError `NODE_DATA_NEWER` for the map of a cluster that this release cannot take part in */
export function assertKnownLevel(map: ClusterMap): void {
  const level = featureLevelOf(map);
  if (level <= FEATURE_LEVEL) return;
  throw new NodeError(
    "NODE_DATA_NEWER",
    `cluster ${map.clusterId} uses features of level ${level}, and this release knows level ${FEATURE_LEVEL}: ` +
      "run the release that the other nodes run; nothing was changed",
  );
}
