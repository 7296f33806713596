/** Checks the balancer's line in `titan status` against the cluster's actual state. */
import type { ClusterMap } from "../cluster/replica-checker.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import type { SimNode } from "../cluster/sim-node.js";
import { numberOf } from "./topology.js";

interface Status {
  readonly line: string;
  /** What is wrong according to the map of the reporting node. */
  readonly problem: string;
}

/**
 * Finds a status that reports no problem while a node is draining or a shard lacks a live replica.
 */
export function falseStatus(cluster: SimCluster, down: readonly SimNode[]): string | undefined {
  const status = statusesWithProblems(cluster, down).find(({ line }) => /in its place/.test(line));
  return status && `the balancer says "${status.line}", but ${status.problem}`;
}

/** Finds a status that fails to name a node that is down, as a blocked balancer must. */
export function vagueStatus(cluster: SimCluster, down: readonly SimNode[]): string | undefined {
  const status = statusesWithProblems(cluster, down).find(
    ({ line }) => !down.some(({ id }) => line.split(/\W/).includes(id)),
  );
  return status && `${status.problem}, but "${status.line}" names no node that is down`;
}

function statusesWithProblems({ nodes }: SimCluster, down: readonly SimNode[]): Status[] {
  return nodes.flatMap((node) => {
    if (node.running === undefined || down.includes(node)) return [];
    const { balancer, map } = node.release.partsOf(node.running).cluster;
    const line = node.release.describeBalancer(balancer.status());
    const problem = line === "" ? undefined : problemOf(map.current, down);
    return problem === undefined ? [] : [{ line, problem }];
  });
}

function problemOf(map: ClusterMap, down: readonly SimNode[]): string | undefined {
  for (const node of down) {
    const place = map.shards.find(({ replicas }) => replicas.includes(numberOf(node)));
    if (place !== undefined) return `shard ${place.shard} has a replica on ${node.id}`;
  }
  const draining = map.nodes.find(({ state }) => state === "draining");
  if (draining !== undefined) return `${draining.id} is draining`;
  const active = map.nodes.filter(({ state }) => state === "active");
  const wanted = Math.min(map.replicationFactor, active.length);
  const short = map.shards.find(({ replicas }) => replicas.length < wanted);
  return short && `shard ${short.shard} has ${short.replicas.length} of ${wanted} replicas`;
}
