/** Clusters of hosts and zones, on which the planner runs until it has no step left. */
import assert from "node:assert/strict";
import type { ClusterFacts, Plan } from "../../../src/cluster/balancer/facts.js";
import { placementOf } from "../../../src/cluster/balancer/placement.js";
import { planNext } from "../../../src/cluster/balancer/plan.js";
import { FEATURE_LEVEL, LOWEST_LEVEL } from "../../../src/model/map/feature-level.js";
import { ToyCluster, toyNode } from "./toy-cluster.js";

export const OPTIONS = { caughtUpLag: 1000, replaceAfterMs: 3_600_000 };

/** Each letter is the host or the zone of one node. */
export interface Layout {
  readonly hosts: string;
  readonly zones?: string;
  readonly factor?: number;
  readonly level?: number;
}

export function nodeOn(number: number, host: string, zone = "") {
  return toyNode(number, { raftAddr: `${host}:${8000 + number}`, zone });
}

export function clusterOf(
  { hosts, zones = "", factor = 3, level = FEATURE_LEVEL }: Layout,
  shards = 8,
) {
  const nodes = hosts.split("").map((host, at) => nodeOn(at + 1, host, zones.charAt(at).trim()));
  const cluster = new ToyCluster(nodes, shards, factor);
  cluster.map = { ...cluster.map, virtualNodes: 2, featureLevel: level };
  if (level < LOWEST_LEVEL) placeAtOldLevel(cluster);
  else assert.equal(settle(cluster).type, "even");
  cluster.moves = 0;
  return cluster;
}

/** Makes the moves that the map's level calls for. The planner would raise that level first. */
export function placeAtOldLevel(cluster: ToyCluster): void {
  for (let count = 0; ; count += 1) {
    const [move] = placementOf(cluster.facts(), [])?.moves ?? [];
    if (move === undefined) return;
    assert.ok(count < 1000, "the placement does not come to rest");
    const place = cluster.map.shards[move.shard]!;
    const replicas = place.replicas.filter((node) => node !== move.remove).concat(move.add ?? []);
    const shards = cluster.map.shards.with(move.shard, { ...place, replicas });
    cluster.map = { ...cluster.map, shards };
    Object.assign(cluster.shards[move.shard]!, { leader: replicas[0], voters: [...replicas] });
  }
}

export function copyOf(original: ToyCluster): ToyCluster {
  const { map, shards } = original;
  const copy = new ToyCluster(map.nodes, shards.length, map.replicationFactor);
  copy.map = map;
  copy.shards.splice(0, shards.length, ...structuredClone(shards));
  return copy;
}

type MoreFacts = () => Partial<ClusterFacts>;

/**
 * Performs the planner's steps for up to `turns` turns. @returns the first plan without a step, or
 * else the last plan
 */
export function advance(cluster: ToyCluster, turns: number, more?: MoreFacts): Plan {
  for (let turn = 1; ; turn += 1) {
    // Three ticks let a learner catch up.
    for (let tick = 0; tick < 3; tick += 1) cluster.tick(1);
    const plan = planNext({ ...cluster.facts(), ...more?.() }, OPTIONS);
    if (plan.type !== "step") return plan;
    for (const step of [plan.step, ...(plan.more ?? [])]) cluster.perform(step);
    if (turn === turns) return plan;
  }
}

export function settle(cluster: ToyCluster, more?: MoreFacts): Plan {
  const plan = advance(cluster, 1000, () => {
    // The balancer sets a move aside when its shard has no leader.
    const led = cluster.facts().shards;
    const stalled = new Set([...cluster.shards.keys()].filter((shard) => !led.has(shard)));
    return { stalled, ...more?.() };
  });
  assert.notEqual(plan.type, "step", "the balancer does not come to rest");
  return plan;
}

/** Stops the nodes for `--replace-after`. */
export function lose(cluster: ToyCluster, nodes: readonly number[]): void {
  for (const node of nodes) cluster.down.add(node);
  cluster.tick(OPTIONS.replaceAfterMs);
}

export function liveReplicas({ shards, down }: ToyCluster): number[] {
  return shards.map(({ voters }) => voters.filter((node) => !down.has(node)).length);
}
