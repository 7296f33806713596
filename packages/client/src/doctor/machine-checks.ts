/** Checks the nodes that share a machine, which are those that advertise the same Raft host. */
import { formatSize, hostOfNode } from "@titan/platform";
import type { ClusterNodeStatus, ClusterStatus } from "../features/admin/cluster-status.js";
import { type Finding, listed, shardsNamed, warning } from "./finding.js";

const LOOPBACK = /^(127\.[\d.]+|localhost|::1)$/;
const NO_DELAY = { delaysRestart: false };

export function checkMachines(cluster: ClusterStatus): readonly Finding[] {
  const { nodes } = cluster;
  const hosts = [...new Set(nodes.map(hostOfNode))];
  const memory = hosts.flatMap((host) => checkMemoryLimits(host, nodes));
  // A single machine has no choice of placement. On loopback, it runs a development cluster.
  if (hosts.length < 2) return hosts.some((host) => LOOPBACK.test(host)) ? [] : memory;
  const voters = hosts.flatMap((host) => checkVoters(host, nodes));
  return [...checkSharedReplicas(cluster), ...voters, ...memory];
}

function checkSharedReplicas({ nodes, shards }: ClusterStatus): readonly Finding[] {
  const hosts = new Map(nodes.map((node) => [node.nodeId, hostOfNode(node)]));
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
      NO_DELAY,
    ),
  ];
}

function checkVoters(host: string, nodes: readonly ClusterNodeStatus[]): readonly Finding[] {
  const voters = nodes.filter(({ metaVoter }) => metaVoter === true);
  const local = voters.filter((node) => hostOfNode(node) === host);
  if (local.length < 2 || 2 * local.length <= voters.length) return [];
  return [
    warning(
      "machines",
      `One machine (${host}) has ${local.length} of the cluster map's ${voters.length} voters, so without it the map cannot change and no replica is rebuilt.`,
      "Use at least three machines with similar numbers of nodes, and give the nodes of each the same --zone.",
      NO_DELAY,
    ),
  ];
}

function checkMemoryLimits(host: string, nodes: readonly ClusterNodeStatus[]): readonly Finding[] {
  const local = nodes.filter(
    (node) => hostOfNode(node) === host && node.maxMemoryBytes !== undefined,
  );
  const limitBytes = local.reduce((sum, { maxMemoryBytes = 0 }) => sum + maxMemoryBytes, 0);
  const machineBytes = Math.max(...local.map(({ machineMemoryBytes = 0 }) => machineMemoryBytes));
  if (local.length < 2 || limitBytes <= machineBytes) return [];
  const names = listed(local.map(({ nodeId }) => nodeId));
  return [
    warning(
      "machines",
      `The memory limits of ${names} add up to ${formatSize(limitBytes)}, but their machine (${host}) has ${formatSize(machineBytes)}, so it may run out of memory.`,
      `Restart them one at a time with a --max-memory below ${formatSize(machineBytes / local.length)} each.`,
      NO_DELAY,
    ),
  ];
}
