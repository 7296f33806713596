/** The conditions that a test cluster waits for, read from inside its nodes. */
import { holdersOf } from "../model/map/cluster-map.js";
import type { OpenShardReplica } from "../shard/running-replica.js";
import type { RunningNodeParts } from "../wiring/running-node.js";

type Parts = readonly RunningNodeParts[];

/** Returns the node that leads a shard. If several claim to, it is the one with the latest term. */
export function leaderOf(nodes: Parts, shard: number): RunningNodeParts | undefined {
  let found: RunningNodeParts | undefined;
  let foundTerm = -1;
  for (const node of nodes) {
    const replica = node.cluster.replicas.replica(shard);
    if (replica === undefined || !replica.isLeader) continue;
    const { term } = replica.status();
    if (term > foundTerm) [found, foundTerm] = [node, term];
  }
  return found;
}

function replicasOf(nodes: Parts, shard: number): readonly OpenShardReplica[] {
  return nodes.flatMap(({ cluster }) => cluster.replicas.replica(shard) ?? []);
}

function shardsOf(nodes: Parts): readonly number[] {
  return newestMap(nodes)?.shards.map(({ shard }) => shard) ?? [];
}

function newestMap(nodes: Parts) {
  const maps = nodes.map(({ cluster }) => cluster.map.current);
  return maps.toSorted((a, b) => b.epoch - a.epoch)[0];
}

/** Every shard and the map's group have a leader that all their running replicas know. */
export function isLed(nodes: Parts): boolean {
  if (nodes.some(({ cluster }) => cluster.meta.leader === undefined)) return false;
  return shardsOf(nodes).every((shard) => {
    const leader = leaderOf(nodes, shard)?.cluster.self;
    return leader !== undefined && replicasOf(nodes, shard).every((one) => one.leader === leader);
  });
}

/** Every running replica has applied all that its shard's leader has committed. */
export function isCaughtUp(nodes: Parts): boolean {
  return shardsOf(nodes).every((shard) => {
    const commitIndex = leaderOf(nodes, shard)
      ?.cluster.replicas.replica(shard)
      ?.status().commitIndex;
    if (commitIndex === undefined) return false;
    return replicasOf(nodes, shard).every((one) => one.status().appliedIndex >= commitIndex);
  });
}

/** All nodes have the same map, nothing moves, and every shard has all its replicas. */
export function isSettled(nodes: Parts): boolean {
  const map = newestMap(nodes);
  if (map === undefined || !isLed(nodes) || !isCaughtUp(nodes)) return false;
  const active = map.nodes.filter(({ state }) => state === "active").length;
  const wanted = Math.min(map.replicationFactor, active);
  return (
    nodes.every(({ cluster }) => cluster.map.current.epoch === map.epoch) &&
    nodes.every(({ cluster }) => cluster.replicas.isSettled) &&
    map.nodes.every(({ state }) => state !== "draining") &&
    map.shards.every((place) => {
      if (place.move !== undefined || holdersOf(place).length !== wanted) return false;
      const seen = leaderOf(nodes, place.shard)?.cluster.replicas.replica(place.shard)?.status();
      return seen?.voters.length === wanted && seen.learners.length === 0;
    })
  );
}
