import { expect, test } from "vitest";
import type { ClusterMap } from "./cluster-map.js";
import { MapSource } from "./map-source.js";

const splitAt = (revision: number) => [{ shard: 0 }, { shard: 1, origin: { parent: 0, revision } }];
const OWN = {
  epoch: 5,
  nextKeyspaceNumber: 3,
  keyspaces: [{ number: 2, name: "a" }],
  shards: splitAt(7),
};

test.each([
  ["has replaced a keyspace", 6, { nextKeyspaceNumber: 4, keyspaces: [{ number: 3, name: "a" }] }],
  ["never had a keyspace", 5, { nextKeyspaceNumber: 2, keyspaces: [] }],
  ["gives a number to another keyspace", 5, { keyspaces: [{ number: 2, name: "b" }] }],
  ["lacks a split", 5, { shards: [{ shard: 0 }] }],
  ["has another split", 5, { shards: splitAt(8) }],
])("after a node receives a peer's map that %s, its own epoch is %i", async (_, epoch, change) => {
  const map = new MapSource(OWN as unknown as ClusterMap);
  await map.adopt({ ...OWN, epoch: 6, ...change } as unknown as ClusterMap);
  expect(map.current.epoch).toBe(epoch);
});
