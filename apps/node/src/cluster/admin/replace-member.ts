/**
 * Replaces a member that has lost its disk. The restarted node has forgotten its Raft votes, so it
 * must not resume as the old member.
 *
 * For example, `n2` (member 2) restarts with an empty directory and asks to join. Member 2 is
 * drained by ordinary membership changes, each of which needs a majority without it. `n2` retries
 * until member 2 has left, and then joins as member 4.
 */

import { KvError } from "../../model/kv/kv-error.js";
import { type MapNode, nodeById } from "../../model/map/cluster-map.js";
import { requiredLevel } from "../../model/map/feature-level.js";
import type { Self } from "../../model/map/genesis.js";
import type { ClusterDialer } from "../join/cluster-dialer.js";
import type { ClusterParts } from "./cluster.js";
import { ADMIN_CHANGE } from "./cluster-admin.js";

/**
 * Starts the removal of the member that has the joining node's ID and addresses.
 * @throws KvError `PEER_UNREACHABLE`, which makes the node ask again, until that member has left
 */
export async function removePredecessor(
  { map, meta, calls }: ClusterParts,
  dialer: ClusterDialer,
  node: Self,
  featureLevel: number,
): Promise<void> {
  if (map.current.nodes.some(({ joinToken }) => joinToken === node.joinToken)) return;
  await meta.refresh(ADMIN_CHANGE);
  const old = nodeById(map.current, node.id);
  // The next two cases are not replacements, so `admitNode` decides whether the node may join.
  if (old === undefined || !isPredecessor(old, node)) return;
  if (featureLevel < requiredLevel(map.current)) return;
  const there = await dialer.hello(old.grpcAddr, { nodeId: node.id }).catch(() => undefined);
  if (there === undefined) throw retry(`node ${node.id} does not respond at ${old.grpcAddr}`);
  if (there.nodeId !== node.id || there.clusterId !== "" || calls.isReachable(old.number)) {
    throw retry(`node ${node.id} is still running with another data directory`);
  }
  if (map.current.quorumFence !== undefined) {
    // The old member's data of quorum keyspaces is lost and cannot be handed over, so force it out.
    if (!old.isForced) await meta.change({ type: "force-leave", node: old.number }, ADMIN_CHANGE);
  } else if (old.state === "active") {
    const drain = { type: "set-node-state", node: old.number, state: "draining" } as const;
    await meta.change(drain, ADMIN_CHANGE);
  }
  const hint = map.current.isBalancerPaused
    ? "run titan balancer resume"
    : "titan doctor shows the progress";
  throw retry(`the previous member ${node.id} has to leave first: ${hint}`);
}

function isPredecessor(old: MapNode, { joinToken, grpcAddr, raftAddr }: Self): boolean {
  return old.joinToken !== joinToken && old.grpcAddr === grpcAddr && old.raftAddr === raftAddr;
}

function retry(message: string): KvError {
  return new KvError({ code: "PEER_UNREACHABLE", message });
}
