/** Which groups have a majority, and what an operator can do about a node that is down. */
import type { ClusterStatus, ShardStatus } from "../features/admin/cluster-status.js";
import { listed } from "./finding.js";

export const votersOf = ({ replicas }: ShardStatus): ShardStatus["replicas"] =>
  replicas.filter(({ voter }) => voter);
export const upOf = (shard: ShardStatus): number =>
  votersOf(shard).filter(({ reachable }) => reachable).length;
export const hasMajority = (shard: ShardStatus): boolean =>
  upOf(shard) * 2 > votersOf(shard).length;

/** Nodes whose replicas of these shards do not answer. */
export function awayFrom(shards: readonly ShardStatus[]): readonly string[] {
  const away = shards.flatMap((shard) => votersOf(shard).filter(({ reachable }) => !reachable));
  return [...new Set(away.map(({ nodeId }) => nodeId))].toSorted();
}

/**
 * Advises a restart of those nodes that are down. One that is up while its replicas do not answer has
 * just started, unless another finding names its trouble.
 * @param detail completes the sentence `Restart NODES`
 */
export function howToBringBack(
  away: readonly string[],
  { nodes }: ClusterStatus,
  detail: string,
): string {
  const up = away.filter((id) => nodes.some(({ nodeId, reachable }) => nodeId === id && reachable));
  const down = away.filter((nodeId) => !up.includes(nodeId));
  if (down.length > 0) return `Restart ${listed(down)}${detail}`;
  return `The replicas on ${listed(up)} are not open yet: check again. If this persists, the log there says why.`;
}

/** Whether a shard, or the metadata group, has too few nodes to elect a leader. */
export function hasLostMajority({ shards, nodes, metaLeader }: ClusterStatus): boolean {
  const up = nodes.filter(({ reachable }) => reachable).length;
  return !shards.every(hasMajority) || (metaLeader === undefined && up * 2 <= nodes.length);
}

/** `titan leave` needs the metadata group, and a majority of each shard that the node has. */
export function canReplace(nodeId: string, { shards, metaLeader }: ClusterStatus): boolean {
  const lost = shards.filter((shard) => !hasMajority(shard));
  return metaLeader !== undefined && !awayFrom(lost).includes(nodeId);
}

export function howToReplaceLost(nodeId: string, { nodes }: ClusterStatus): string {
  const leave = nodes.some(({ quorum }) => quorum !== undefined)
    ? `\`titan leave ${nodeId} --force\`, which gives up the quorum writes that only it has`
    : `\`titan leave ${nodeId}\``;
  return `${leave}, then start a new node with another id, an empty directory and --join.`;
}

/** What to do when too many of the nodes `away` are down for a majority. */
export function howToRegainMajority(away: readonly string[], cluster: ClusterStatus): string {
  const survivors = cluster.nodes.filter(({ reachable }) => reachable);
  const endpoints = survivors.map(({ grpcAddr }) => grpcAddr).join(",");
  const rescue = cluster.shards.every((shard) => upOf(shard) > 0)
    ? `leave the other nodes running, take \`titan backup DIR --stale --endpoint ${endpoints}\` and restore it`
    : "restore your latest backup";
  const detail =
    " with the existing data, or repair the network. Do not empty any directory. " +
    `If that data is permanently lost, ${rescue} into a new cluster; see "Lost majority" in @titan/client/docs/operate/runbooks.md.`;
  return howToBringBack(away, cluster, detail);
}
