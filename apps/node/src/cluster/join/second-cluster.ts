/**
 * Detects a cluster that was created by mistake. While all other members are down, an empty node
 * cannot distinguish a lost disk from a first start, and may bootstrap a second cluster. It shuts
 * down as soon as the first cluster finds it at a member's address.
 */

import type { HelloRequest } from "@titan/proto";
import { type ClusterMap, presentNodes } from "../../model/map/cluster-map.js";
import type { Self } from "../../model/map/genesis.js";
import { NodeError } from "../../model/node-error.js";
import { isLoopback } from "./reserved-port.js";

/** Matches the node IDs that `loadIdentity` generates. */
const GENERATED_ID = /^node-[0-9a-f]{8}$/;

/**
 * Decides whether this node must shut down in favor of the caller's cluster. If this node's cluster
 * has several nodes, the caller's must have a leader. That keeps a survivor of an abandoned cluster
 * from stopping the replacement cluster.
 * @returns the refusal, if the caller's cluster has a member in this node's place
 */
export function secondClusterRefusal(
  { clusterId, expected, hasLeader, nodeId: caller }: HelloRequest,
  self: Self,
  map: ClusterMap,
  path: string,
  hasMovedAlone = false,
): NodeError | undefined {
  if (clusterId === undefined || clusterId === map.clusterId) return undefined;
  if (expected?.grpcAddr !== self.grpcAddr || expected.raftAddr !== self.raftAddr) return undefined;
  const isAlone = presentNodes(map).length === 1;
  // Without --node-id, a node that has lost its disk gets a new ID, so the IDs need not match. That
  // does not apply to a node that moved here with its data from other addresses.
  const mayBeRenamed =
    isAlone && !hasMovedAlone && GENERATED_ID.test(self.id) && !isLoopback(self.raftAddr);
  if (expected.nodeId !== self.id && !mayBeRenamed) return undefined;
  if (!isAlone && hasLeader !== true) return undefined;
  return new NodeError(
    "NODE_CLUSTER_REFUSED",
    `this node belongs to cluster ${map.clusterId}, but node ${caller} of cluster ${clusterId} expects its member ` +
      `${expected.nodeId} at ${self.raftAddr}. A second cluster was probably created after this node lost its disk. To ` +
      `return to the first cluster, start with an empty --data-dir: with --auto-join that is all, otherwise run titan ` +
      `leave ${expected.nodeId} there and use --join. Writes that the second cluster accepted exist only in its ` +
      `directories. To keep it, stop the first cluster or give this node other addresses, and delete the file ` +
      `second-cluster in ${path}`,
  );
}
