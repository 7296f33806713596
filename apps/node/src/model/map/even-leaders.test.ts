import { expect, test } from "vitest";
import type { MapShard } from "./cluster-map.js";
import { evenLeaders } from "./even-leaders.js";
import { genesisMap, placeReplicas } from "./genesis.js";

const nodesOf = (...weights: number[]) => weights.map((weight, at) => ({ number: at + 1, weight }));
/** Node 1 leads three shards and node 3 one, and they have none in common. */
const CHAIN = ["12", "12", "12", "23", "23", "32"].map((nodes) => Array.from(nodes, Number));
const leadersOf = (placement: ReturnType<typeof evenLeaders>) => placement.map(([node]) => node);

test("balancing can pass a leadership on through a node that already leads its share of shards", () => {
  expect(leadersOf(evenLeaders(CHAIN, nodesOf(1, 1, 1)))).toEqual([2, 1, 1, 3, 2, 3]);
});

test("leader balancing considers node weights and shard sizes", () => {
  expect(evenLeaders(CHAIN, nodesOf(3, 2, 1))).toEqual(CHAIN);
  expect(evenLeaders(CHAIN, nodesOf(1, 1, 1), [1, 1, 1, 1, 1, 2])).toEqual(CHAIN);
});

test("each of 12 nodes leads two of 24 shards, and keeps them", () => {
  const founders = Array.from({ length: 12 }, (_, at) => {
    return { id: `n${at}`, joinToken: "", zone: "", weight: 1, grpcAddr: "", raftAddr: "" };
  });
  const shape = { shards: 24, replicationFactor: 3, virtualNodes: 150 };
  const { nodes, shards } = genesisMap("c", shape, founders);
  const placement = shards.map(({ replicas }) => replicas);
  const led = nodes.map(({ number }) => leadersOf(placement).filter((node) => node === number));
  expect(led.map(({ length }) => length)).toEqual(nodes.map(() => 2));
  expect(placeReplicas(nodes, shape, shards)).toEqual(placement);

  // No chain begins while a replica is moving, since a part of it might have to wait.
  const mostLed = (move: MapShard["move"]): number => {
    const reversed = shards.map((one) => {
      return { ...one, replicas: one.replicas.toReversed(), move };
    });
    const leaders = leadersOf(placeReplicas(nodes, shape, reversed));
    return Math.max(...leaders.map((one) => leaders.filter((node) => node === one).length));
  };
  expect([mostLed(undefined), mostLed({ add: 1, remove: 2 })]).toEqual([2, 3]);
});
