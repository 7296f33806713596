/** How the balancer shares the replicas of a zone among its nodes. */
import assert from "node:assert/strict";
import { expect, test } from "vitest";
import { FEATURE_LEVEL, FEATURE_LEVELS } from "../../src/model/map/feature-level.js";
import { genesisMap, placeReplicas } from "../../src/model/map/genesis.js";
import {
  advance,
  clusterOf,
  type Layout,
  nodeOn,
  placeAtOldLevel,
  settle,
} from "./support/layouts.js";
import type { ToyCluster } from "./support/toy-cluster.js";

const LEVEL = FEATURE_LEVELS.zoneShares;

function loadsOf({ map }: ToyCluster): number[] {
  return map.nodes.map(
    ({ number }) => map.shards.filter(({ replicas }) => replicas.includes(number)).length,
  );
}

function replicasOf({ map }: ToyCluster): string[] {
  return map.shards.flatMap(({ shard, replicas }) => replicas.map((node) => `${shard} on ${node}`));
}

/** Grows a cluster of the level before, one node at a time. */
function grown({ hosts, zones = "", factor = 3 }: Layout): ToyCluster {
  const first = { hosts: hosts.slice(0, 3), zones, factor, level: LEVEL - 1 };
  const cluster = clusterOf(first, 16);
  for (let at = 3; at < hosts.length; at += 1) {
    cluster.addNode(nodeOn(at + 1, hosts.charAt(at), zones.charAt(at)));
    placeAtOldLevel(cluster);
  }
  cluster.moves = 0;
  return cluster;
}

test.each([{ hosts: "abcde", zones: "xyzzz" }, { hosts: "abccc" }])(
  "the nodes that have joined one zone of %j share its replicas from the new level on",
  (layout) => {
    const cluster = grown(layout);
    expect(loadsOf(cluster)).toEqual([16, 16, 8, 8, 0]);
    expect(settle(cluster).type).toBe("even");
    expect(loadsOf(cluster)).toEqual([16, 16, 6, 6, 4]);
    expect(cluster.moves).toBe(4);
  },
);

test.each([
  { hosts: "abcdef", zones: "xyzxyz" },
  { hosts: "abcdefg" },
  { hosts: "abcdefgh", zones: "xyzwwwww" },
  { hosts: "abcdefgh", zones: "xyzxyzzz" },
  { hosts: "abcdefg", zones: "xyxxxxy" },
  { hosts: "abcddeee", zones: "xyxyyxxx" },
  { hosts: "abcaaaab" },
  { hosts: "abcdef", zones: "xyxxxx", factor: 2 },
  { hosts: "abcdefgh", zones: "xyzzzzzy", factor: 5 },
])("reaching the level with %j fills no node further, and moves no replica back", (layout) => {
  const cluster = grown(layout);
  const fullest = Math.max(...loadsOf(cluster));
  const removed = new Set<string>();
  for (let turns = 0, isBusy = true; isBusy; turns += 1) {
    const before = replicasOf(cluster);
    isBusy = advance(cluster, 1).type === "step";
    const after = replicasOf(cluster);
    for (const replica of before) if (!after.includes(replica)) removed.add(replica);
    for (const replica of after) assert.ok(!removed.has(replica), `shard ${replica} has returned`);
    assert.ok(Math.max(...loadsOf(cluster)) <= fullest, "a node is fuller");
    assert.ok(turns < 1000, "the balancer does not come to rest");
  }
  expect(cluster.map.featureLevel).toBe(FEATURE_LEVEL);
});

test("a balancer keeps the first placement", () => {
  const founders = "xyzzzzz".split("").map((zone, at) => nodeOn(at + 1, `host${at}`, zone));
  const shape = { shards: 16, replicationFactor: 3, virtualNodes: 16 };
  const placementAt = (level: number) =>
    genesisMap("c", shape, founders, level).shards.map(({ replicas }) => replicas);
  expect(placementAt(LEVEL)).not.toEqual(placementAt(LEVEL - 1));
  const { nodes, shards, featureLevel } = genesisMap("c", shape, founders, LEVEL);
  expect(featureLevel).toBe(LEVEL);
  expect(placeReplicas(nodes, { ...shape, featureLevel }, shards)).toEqual(placementAt(LEVEL));
});
