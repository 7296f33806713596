/** Reports the nodes whose history has forked from the cluster's. */
import type { Trouble } from "@titan/platform/status-sentences";
import type { ClusterStatus } from "../features/admin/cluster-status.js";
import { listed, nodeCause, type Observation, problem, rootOf, shardsNamed } from "./finding.js";

const MAP = "the cluster map";

export function isFork({ kind }: Trouble): boolean {
  return kind === "forked-map" || kind === "forked-replica";
}

/** Whether a node's cluster map has forked. Its view of the cluster then cannot be trusted. */
export function hasForkedMap(nodeId: string, { nodes }: ClusterStatus): boolean {
  const troubles = nodes.find((node) => node.nodeId === nodeId)?.troubles ?? [];
  return troubles.some(({ kind }) => kind === "forked-map");
}

export function checkForks(cluster: ClusterStatus): readonly Observation[] {
  return cluster.nodes.flatMap(({ nodeId, grpcAddr, troubles }) => {
    const shards = troubles.flatMap(({ kind, shard }) =>
      kind === "forked-replica" && shard !== undefined ? { shard } : [],
    );
    const parts = hasForkedMap(nodeId, cluster) ? [MAP] : [];
    if (shards.length > 0) parts.push(shardsNamed(shards, cluster.shards.length));
    if (parts.length === 0) return [];
    const meaning =
      `${nodeId} has a forked history of ${listed(parts)}, as after a majority of the nodes was rolled back ` +
      "to an earlier state. It no longer serves that data, and may hold the only copy of acknowledged writes.";
    const advice =
      `Keep its data directory. Save its data with \`titan backup forked-${nodeId} --stale --endpoint ${grpcAddr}\`, ` +
      `and see what the cluster lacks with \`titan restore forked-${nodeId} --keyspace default --only-missing --dry-run\`. ` +
      "Then replace the node: @titan/client/docs/operate/runbooks.md#forked-history.";
    return problem("divergence", meaning, advice, rootOf(nodeCause(nodeId)));
  });
}
