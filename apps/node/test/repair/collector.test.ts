import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { Collector } from "../../src/quorum/repair/collector.js";
import { ToyCluster, toyNode } from "../balancer/support/toy-cluster.js";

test("tombstone collection is reported as stalled during a replica move only if there are tombstones", async () => {
  const cluster = new ToyCluster([toyNode(1), toyNode(2)], 1, 1);
  cluster.perform({ type: "begin-move", shard: 0, add: 2, remove: 1 });
  const clock = new ManualClock();
  let tombstones = 1;
  const collector = new Collector(
    { peers: { call: async () => tombstones } } as never,
    { clock, map: { current: cluster.map }, meta: () => ({ isLeader: true }) } as never,
  );
  await collector.run();
  clock.advance(1_000);
  await collector.run();
  expect(collector.stall).toEqual({ ms: 1_000, nodes: [] });
  tombstones = 0;
  await collector.run();
  expect(collector.stall).toBeUndefined();
});
