import { expect, test } from "vitest";
import { FEATURE_LEVEL } from "../../model/map/feature-level.js";
import { genesisMap } from "../../model/map/genesis.js";
import { decodeMap } from "../../model/map/map-schema.js";
import { admitNode } from "./cluster-admin.js";

const founder = (number: number) => ({
  id: `n${number}`,
  joinToken: String(number).repeat(32),
  grpcAddr: `10.0.0.${number}:7420`,
  raftAddr: `10.0.0.${number}:7421`,
  zone: "",
  weight: 1,
});
const SHAPE = { shards: 2, replicationFactor: 3, virtualNodes: 4 };
const MAP = genesisMap("c".repeat(32), SHAPE, [1, 2, 3].map(founder));

function join({
  node = founder(3),
  map = MAP,
  clusterId = "",
  hasLeader = false,
  level = FEATURE_LEVEL,
} = {}) {
  const leader = hasLeader ? 1 : undefined;
  const meta = { leader, change: () => Promise.reject(new Error("left to the leader")) };
  const cluster = { map: { current: map }, meta, addresses: { hear: () => undefined } };
  const dialer = { hello: async () => ({ nodeId: node.id }), reaches: async () => true };
  return admitNode(cluster as never, dialer as never, node, clusterId, level);
}

test("an initial member that restarts with --join gets the cluster map even without a leader", async () => {
  const { number, map } = await join();
  expect([number, decodeMap(map)]).toEqual([3, MAP]);
});

const LEFT = MAP.nodes.map((node) => ({ ...node, state: "left" as const }));

test.each([
  ["a new node", { node: founder(4) }],
  ["a founder whose disk was wiped", { node: { ...founder(3), joinToken: "f".repeat(32) } }],
  ["a founder under another name", { node: { ...founder(3), id: "other" } }],
  ["a founder that has left", { map: { ...MAP, nodes: LEFT } }],
  ["a founder that has the map", { clusterId: MAP.clusterId }],
  ["a founder of a cluster that has a leader", { hasLeader: true }],
])("a join request must be handled by the leader for %s", async (_who, situation) => {
  await expect(join(situation)).rejects.toThrow("left to the leader");
});

test.each([
  [FEATURE_LEVEL, 11],
  [11, 11],
  [6, 11],
])("a cluster at level %i refuses a node of level %i at once", async (featureLevel, level) => {
  await expect(join({ map: { ...MAP, featureLevel }, level })).rejects.toMatchObject({
    code: "CLUSTER_STATE",
    message: expect.stringContaining("runs an earlier release"),
  });
});
