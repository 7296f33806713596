/** Checks the placement that a cluster must reach without an operator once the faults are over. */

import {
  type ClusterMap,
  FIRST_SHARD_GROUP,
  internalsOf,
  META_GROUP,
} from "./cluster/replica-checker.js";
import type { SimCluster } from "./cluster/sim-cluster.js";
import type { SimNode } from "./cluster/sim-node.js";
import { metaVoterCounts, spreadProblems } from "./healing/topology.js";
import { splitProblems } from "./splits/phases.js";

/** The first remaining problem, or undefined if the cluster has converged. */
export function unsettled(cluster: SimCluster): string | undefined {
  const [problem] = problemsOf(cluster);
  return problem;
}

function* problemsOf(cluster: SimCluster): Generator<string, void> {
  const { nodes, replicas } = cluster;
  const { map } = replicas;
  for (const node of nodes) if (node.running === undefined) yield `${node.id} is not serving`;
  if (map === undefined) {
    yield "there is no cluster map";
    return;
  }
  for (const { id, state } of map.nodes) {
    const stays = nodes.some((node) => node.id === id && !node.isLeaving);
    if (state !== "left" && !(stays && state === "active")) yield `${id} has yet to leave`;
  }
  for (const node of nodes) {
    const entry = cluster.entryOf(node);
    if (entry?.state === "left") yield `${node.id} does not know that it has left`;
    if (entry?.grpcAddr !== node.address) yield `the map lacks the address of ${node.id}`;
    if (internalsOf(node, META_GROUP)?.map?.epoch !== map.epoch) yield `${node.id} has an old map`;
    if (node.raft?.status().failedGroups !== 0) yield `a group has failed on ${node.id}`;
  }
  if (cluster.scenario.isUpgrade && nodes.every(({ isUpgraded }) => isUpgraded)) {
    const level = cluster.releases.checkout.FEATURE_LEVEL;
    if (map.featureLevel !== level) yield `the feature level is not ${level}`;
  }
  yield* groupProblems("the meta group", META_GROUP, nodes, metaVoterCounts(nodes));
  if (cluster.scenario.splits) yield* splitProblems(cluster, map);
  for (const shard of map.shards.keys()) yield* shardProblems(cluster, map, shard);
  if (cluster.scenario.locations) yield* spreadProblems(cluster);
}

function* shardProblems(cluster: SimCluster, map: ClusterMap, shard: number): Generator<string> {
  const { nodes, scenario } = cluster;
  const { replicas, move } = map.shards[shard] as ClusterMap["shards"][number];
  const group = FIRST_SHARD_GROUP + shard;
  const wanted = Math.min(nodes.length, map.replicationFactor);
  if (move !== undefined) yield `shard ${shard} is moving`;
  if (replicas.length !== wanted)
    yield `shard ${shard} has ${replicas.length} of ${wanted} replicas`;
  const holders = nodes.filter(({ raft }) => replicas.includes(raft?.nodeId ?? 0));
  for (const node of nodes) {
    const isKept = node.raft?.group(group) !== undefined;
    if (isKept !== holders.includes(node))
      yield `${node.id} ${isKept ? "keeps" : "lacks"} shard ${shard}`;
    if (isKept && internalsOf(node, group)?.loss) yield `${node.id} has lost shard ${shard}`;
  }
  yield* groupProblems(`shard ${shard}`, group, holders, [wanted]);
  const leader = holders.find(({ raft }) => raft?.group(group)?.role === "leader");
  if (scenario.settings.leaderPlacement === "even") {
    if (leader?.raft?.nodeId === replicas[0]) return;
    yield `shard ${shard} is not led by the node that the map prefers`;
  } else if (leader !== undefined && !cluster.transfers.has(`${shard} ${leader.id}`)) {
    const rival = holders.find((node) => node !== leader && shardsLed(node) >= shardsLed(leader));
    // If two nodes lead equally many shards, the one with the higher number hands them over.
    if (rival && (shardsLed(rival) > shardsLed(leader) || numberOf(rival) < numberOf(leader))) {
      yield `shard ${shard} is led by ${leader.id} instead of ${rival.id}`;
    }
  }
}

function numberOf({ raft }: SimNode): number {
  return raft?.nodeId ?? 0;
}

export function shardsLed({ raft }: SimNode): number {
  return (
    raft?.groups().filter(({ id, role }) => id !== META_GROUP && role === "leader").length ?? 0
  );
}

function* groupProblems(
  name: string,
  group: number,
  holders: readonly SimNode[],
  voterCounts: readonly number[],
): Generator<string, void> {
  const views = holders.map(({ raft }) => raft?.group(group)?.status());
  const leader = views.find((view) => view?.role === "leader");
  if (leader === undefined) {
    yield `${name} has no leader`;
    return;
  }
  const { config } = leader;
  const members = config.voters.length + config.votersOutgoing.length + config.learners.length;
  if (!voterCounts.includes(config.voters.length) || members !== holders.length) {
    yield `${name} has the members ${JSON.stringify(config)}`;
  }
  for (const [at, view] of views.entries()) {
    if (view?.appliedIndex !== leader.lastIndex) yield `${holders[at]?.id} lags in ${name}`;
  }
}

/** How each node sees its groups, for the report of a failure. */
export function describeGroups({ nodes }: SimCluster): string {
  const lines = nodes.flatMap(({ id, raft }) =>
    (raft?.groups() ?? []).map((group) => {
      const { role, term, leader, appliedIndex, commitIndex, lastIndex, config } = group.status();
      const log = `applied ${appliedIndex}, committed ${commitIndex}, last ${lastIndex}`;
      const view = `${role} in term ${term}, leader ${leader}, ${log}, ${JSON.stringify(config)}`;
      return `  group ${group.id} on ${id} (number ${raft?.nodeId}): ${view}`;
    }),
  );
  return lines.sort().join("\n");
}
