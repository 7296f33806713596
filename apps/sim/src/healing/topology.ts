/**
 * Hosts, zones and groups as the simulator has set them up and as Raft has them. Nothing here uses
 * the server's placement code, so that a mistake in that code cannot hide itself.
 */
import type { ConfigState } from "@titan/raft";
import { FIRST_SHARD_GROUP, META_GROUP } from "../cluster/replica-checker.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import type { SimNode } from "../cluster/sim-node.js";

export function numberOf(node: SimNode): number {
  return node.cluster.entryOf(node)?.number ?? 0;
}

export function activeNodes(cluster: SimCluster): SimNode[] {
  return cluster.nodes.filter((node) => cluster.entryOf(node)?.state === "active");
}

export function factorOf({ replicas, scenario }: SimCluster): number {
  return (replicas.map ?? scenario.settings).replicationFactor;
}

export function countHosts(nodes: readonly SimNode[]): number {
  return new Set(nodes.map(({ host }) => host)).size;
}

/** Three hosts can share three or five replicas so that none has a majority. */
export function hasThreeHosts(cluster: SimCluster): boolean {
  return countHosts(activeNodes(cluster)) >= 3;
}

/** Without `--zone`, a node shares the zone of its host, unless there are too few hosts. */
export function zoneOf({ cluster, id, host, zone }: SimNode): string {
  const active = activeNodes(cluster);
  if (zone !== "") return zone;
  if (!hasThreeHosts(cluster)) return id;
  return active.find((other) => other.host === host && other.zone !== "")?.zone ?? host;
}

export function countZones(nodes: readonly SimNode[]): number {
  return new Set(nodes.map(zoneOf)).size;
}

export function groupsOf({ replicas }: SimCluster): number[] {
  const shards = replicas.map?.shards ?? [];
  return [META_GROUP, ...shards.map(({ shard }) => FIRST_SHARD_GROUP + shard)];
}

export function groupName(group: number): string {
  return group === META_GROUP ? "the meta group" : `shard ${group - FIRST_SHARD_GROUP}`;
}

/** The latest membership of a group that any of these nodes knows. */
export function configOf(nodes: readonly SimNode[], group: number): ConfigState | undefined {
  return nodes
    .flatMap(({ raft }) => raft?.group(group)?.status().config ?? [])
    .sort((a, b) => b.changedAt - a.changedAt)[0];
}

/** Whether these nodes can commit in a group without any other. */
export function haveMajority(nodes: readonly SimNode[], config: ConfigState | undefined): boolean {
  if (config === undefined || config.voters.length === 0) return false;
  const numbers = nodes.map(numberOf);
  return [config.voters, config.votersOutgoing].every(
    (voters) =>
      voters.length === 0 ||
      2 * voters.filter((voter) => numbers.includes(voter)).length > voters.length,
  );
}

/**
 * Reports each host that has a group's majority, although the other hosts have enough nodes to
 * avoid that.
 * @param candidates the nodes that can take replicas
 */
export function* hostProblems(
  cluster: SimCluster,
  witnesses: readonly SimNode[],
  group: number,
  candidates: readonly SimNode[] = activeNodes(cluster),
): Generator<string, void> {
  if (countHosts(candidates) < 3) return;
  const config = configOf(witnesses, group);
  for (const { host } of cluster.nodes) {
    const onHost = cluster.nodes.filter((node) => node.host === host);
    const others = candidates.filter((node) => node.host !== host);
    if (2 * others.length < factorOf(cluster)) continue;
    if (haveMajority(onHost, config)) yield `host ${host} has the majority of ${groupName(group)}`;
  }
}

/**
 * Reports the groups that are not spread over hosts and zones as they must be when all nodes are
 * up.
 */
export function* spreadProblems(cluster: SimCluster): Generator<string, void> {
  const { nodes, replicas } = cluster;
  for (const group of groupsOf(cluster)) yield* hostProblems(cluster, nodes, group);
  const wanted = Math.min(factorOf(cluster), countZones(nodes));
  for (const { shard, replicas: numbers } of replicas.map?.shards ?? []) {
    const zones = countZones(nodes.filter((node) => numbers.includes(numberOf(node))));
    if (zones < wanted) yield `shard ${shard} is in ${zones} of ${wanted} zones`;
  }
}

/** The meta group has up to five voters. Three suffice if one zone or host would have three of five. */
export function metaVoterCounts(nodes: readonly SimNode[]): number[] {
  const most = Math.min(5, nodes.length - 1 + (nodes.length % 2));
  const isLopsided = [nodes.map(zoneOf), nodes.map(({ host }) => host)].some(
    (domains) =>
      new Set(domains).size === 3 &&
      domains.some((domain) => domains.filter((other) => other !== domain).length === 2),
  );
  return most === 5 && isLopsided ? [3, 5] : [most];
}
