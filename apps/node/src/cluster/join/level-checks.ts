/**
 * Keeps this node from starting beside nodes that would not know its commands. The transport sends
 * such nodes nothing in any case; these checks tell the operator while there is still a way back.
 */

import type { HelloResponse } from "@titan/proto";
import { type ClusterMap, nodeById } from "../../model/map/cluster-map.js";
import {
  FEATURE_LEVEL,
  FEATURE_LEVELS,
  isBelowLowestLevel,
  LOWEST_LEVEL,
  requiredLevel,
} from "../../model/map/feature-level.js";
import { decodeMap } from "../../model/map/map-schema.js";
import { NodeError } from "../../model/node-error.js";
import { type ClusterDialer, DialFailure } from "./cluster-dialer.js";

/** The token of a request that is meant to be refused, which belongs to no data directory. */
const PROBE_TOKEN = "0".repeat(32);

function levelOf({ featureLevel }: HelloResponse): number {
  return featureLevel ?? 0;
}

/** @throws NodeError `NODE_CLUSTER_REFUSED` if a member of an earlier release runs an old cluster */
export function assertNoEarlierMember(map: ClusterMap, answers: Iterable<HelloResponse>): void {
  if (!isBelowLowestLevel(map)) return;
  for (const answer of answers) {
    const isMember = answer.clusterId === map.clusterId && nodeById(map, answer.nodeId);
    if (isMember && levelOf(answer) < requiredLevel(map)) throw oldCluster(answer);
  }
}

/**
 * The level of a new cluster: the highest that all of its initial members support.
 * @throws NodeError `NODE_CLUSTER_REFUSED` if that is below `LOWEST_LEVEL`
 */
export function foundingLevel(others: readonly HelloResponse[]): number {
  const earlier = others.find((answer) => levelOf(answer) < LOWEST_LEVEL);
  if (earlier === undefined) return Math.min(FEATURE_LEVEL, ...others.map(levelOf));
  throw new NodeError(
    "NODE_CLUSTER_REFUSED",
    `node ${earlier.nodeId} runs an earlier release: start all initial members with this one`,
  );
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
 * Checks that the node at `address` would not admit this one to an old cluster, where it would be a
 * member that no other can reach.
 * @throws NodeError `NODE_CLUSTER_REFUSED`; DialFailure
 */
export async function assertJoinable(
  address: string,
  dialer: ClusterDialer,
  signal: AbortSignal,
): Promise<void> {
  const seed = await dialer.hello(address, {}, signal);
  if (levelOf(seed) >= FEATURE_LEVELS.statedLevels) return;
  if (levelOf(seed) < LOWEST_LEVEL) throw oldCluster(seed);
  // Such a node reveals its cluster's level only by the order of its refusals. A request to join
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
    `node ${nodeId} runs an earlier release, and the cluster is below feature level ${LOWEST_LEVEL}. Stop all nodes and ` +
      "start them with this release, or first run 0.8.0 on all of them and resume the balancer; nothing was changed",
  );
}
