/** What a node says of itself to nodes that it shares no cluster with yet. */

import { createHash } from "node:crypto";
import type { HelloRequest, HelloResponse, NodeState } from "@titan/proto";
import type { StaticPeer } from "../../config/value-types.js";
import type { ClusterMap } from "../map/cluster-map.js";
import { FEATURE_LEVEL } from "../map/feature-level.js";
import type { Self } from "../map/genesis.js";
import { encodeMap } from "../map/map-schema.js";

const STATE_UNSPECIFIED: NodeState = 0;

/** A name for a list of peers: the same for the same peers, in whatever order they are given. */
export function digestOfPeers(peers: readonly StaticPeer[]): string {
  if (peers.length === 0) return "";
  const lines = peers.map(({ id, grpcAddr, raftAddr }) => `${id} ${grpcAddr} ${raftAddr}\n`);
  return createHash("sha256").update(lines.sort().join("")).digest("hex");
}

/** @param clusterId that it belongs to; "" for none */
export function joinRequest(self: Self, clusterId: string) {
  const { joinToken } = self;
  return { joinToken, node: toClusterNode(self), clusterId, featureLevel: FEATURE_LEVEL };
}

/** `self` as it goes over the wire; number and state are left to the cluster. */
function toClusterNode({ id, grpcAddr, raftAddr, zone, weight }: Self) {
  return {
    number: 0,
    nodeId: id,
    grpcAddr,
    raftAddr,
    zone,
    state: STATE_UNSPECIFIED,
    weightPercent: Math.round(weight * 100),
  };
}

/**
 * The answer to Hello. The join token opens the cluster map, so only a founder that has yet to found
 * tells it.
 * @param founders the peers with which this node is still to found a cluster; otherwise none
 * @param map of the cluster that this node belongs to
 */
export function answerHello(
  { nodeId, joinToken }: HelloRequest,
  self: Self,
  founders: readonly StaticPeer[],
  map: ClusterMap | undefined,
): HelloResponse {
  // A node that has left counts as known, so that it learns this from the map.
  const isKnown =
    joinToken !== "" &&
    map?.nodes.some((node) => node.id === nodeId && node.joinToken === joinToken);
  return {
    nodeId: self.id,
    joinToken: map === undefined && founders.length > 0 ? self.joinToken : "",
    peersDigest: digestOfPeers(founders),
    clusterId: map?.clusterId ?? "",
    map: map !== undefined && isKnown === true ? encodeMap(map) : new Uint8Array(0),
    self: toClusterNode(self),
  };
}
