/**
 * Keeps this node out of a cluster below `LOWEST_LEVEL` that an earlier release is running, and tells
 * the operator while there is still a way back. The transport would refuse a node of 0.8.0 in any
 * case, but not one of 0.9.0, which may have members of 0.8.0 or be rolled back to that release.
 */

import type { HelloResponse } from "@titan/proto";
import { type ClusterMap, nodeById } from "../../model/map/cluster-map.js";
import { FEATURE_LEVEL, isBelowLowestLevel, LOWEST_LEVEL } from "../../model/map/feature-level.js";
import { decodeMap } from "../../model/map/map-schema.js";
import { NodeError } from "../../model/node-error.js";
import { type ClusterDialer, DialFailure } from "./cluster-dialer.js";

/** The token of a request that is meant to be refused, which belongs to no data directory. */
const PROBE_TOKEN = "0".repeat(32);

function levelOf({ featureLevel }: HelloResponse): number {
  return featureLevel ?? 0;
}

export function isTooOld(answer: HelloResponse): boolean {
  return levelOf(answer) < LOWEST_LEVEL;
}

/** Whether a node says that it works with no member below `LOWEST_LEVEL`. */
function requiresLowestLevel({ requiredLevel = 0 }: HelloResponse): boolean {
  return requiredLevel >= LOWEST_LEVEL;
}

/** @throws NodeError `NODE_CLUSTER_REFUSED` if a member of an earlier release runs an old cluster */
export function assertNoEarlierMember(map: ClusterMap, answers: Iterable<HelloResponse>): void {
  if (!isBelowLowestLevel(map)) return;
  for (const answer of answers) {
    const isMember = answer.clusterId === map.clusterId && nodeById(map, answer.nodeId);
    if (isMember && !requiresLowestLevel(answer)) throw oldCluster(answer);
  }
}

/** The level of a new cluster: the highest that all of its initial members support. */
export function foundingLevel(others: readonly HelloResponse[]): number {
  return Math.min(FEATURE_LEVEL, ...others.map(levelOf));
}

/**
 * The map that another initial member has sent with its response.
 * @throws NodeError `NODE_CLUSTER_REFUSED` if an earlier release has created an old cluster
 */
export function foundersMap(answer: HelloResponse): ClusterMap {
  const map = decodeMap(answer.map);
  assertNoEarlierMember(map, [answer]);
  return map;
}

/**
 * Checks that the node at `address` would not admit this one to an old cluster, where some
 * members might be unable to reach it.
 * @throws NodeError `NODE_CLUSTER_REFUSED`; DialFailure
 */
export async function assertJoinable(
  address: string,
  dialer: ClusterDialer,
  signal: AbortSignal,
): Promise<void> {
  const seed = await dialer.hello(address, {}, signal);
  if (requiresLowestLevel(seed)) return;
  if (isTooOld(seed)) throw oldCluster(seed);
  // A node of 0.9.0 reveals its cluster's level only by the order of its refusals. A request to join
  // under its own ID always fails, but for a level that is too low before it fails for the ID.
  const probe = { joinToken: PROBE_TOKEN, node: seed.self, featureLevel: LOWEST_LEVEL - 1 };
  try {
    await dialer.join(address, probe, signal);
  } catch (error) {
    if (!(error instanceof DialFailure && error.isFinal)) throw error;
    if (error.isIdInUse) throw oldCluster(seed);
  }
}

function oldCluster({ nodeId }: HelloResponse): NodeError {
  return new NodeError(
    "NODE_CLUSTER_REFUSED",
    `node ${nodeId} runs an earlier release, and the cluster is below feature level ${LOWEST_LEVEL}. ` +
      "First run 0.9.0 on all nodes, resume the balancer and wait for that level, or stop all nodes and start them " +
      "with this release; nothing was changed",
  );
}
