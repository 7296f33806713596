/** Checks that the failure of one machine costs each shard at most one replica. */
import type { ClusterStatus } from "../features/admin/cluster-status.js";
import { type Finding, listed, shardsNamed, warning } from "./finding.js";

/** Nodes that advertise the same host share a machine. A cluster on a single one has no choice. */
export function checkMachines({ nodes, shards }: ClusterStatus): readonly Finding[] {
  const hosts = new Map(
    nodes.map(({ nodeId, raftAddr }) => [nodeId, raftAddr.replace(/:\d+$/, "")]),
  );
  const machines = new Set(hosts.values());
  if (machines.size < 2) return [];
  const shared = new Set<string>();
  const exposed = shards.filter(({ replicas, move }) => {
    if (move !== undefined) return false;
    const used = replicas.flatMap(({ nodeId }) => hosts.get(nodeId) ?? []);
    const repeated = used.filter((host, at) => used.indexOf(host) !== at);
    for (const host of repeated) shared.add(host);
    return repeated.length > 0;
  });
  if (exposed.length === 0) return [];
  return [
    warning(
      "machines",
      `Replicas of ${shardsNamed(exposed, shards.length)} share a machine (${listed([...shared])}) and would fail together.`,
      "Give the nodes of each machine the same --zone, and use at least as many zones as replicas.",
      { delaysRestart: false },
    ),
  ];
}
