import { expect, test } from "vitest";
import { admitNode } from "./cluster-admin.js";
import { genesisMap } from "./map/genesis.js";
import { decodeMap } from "./map/map-schema.js";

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

function joinWithoutLeader(node: ReturnType<typeof founder>) {
  const meta = { leader: undefined, change: () => Promise.reject(new Error("no leader")) };
  const dialer = { hello: async () => ({ nodeId: node.id }), reaches: async () => true };
  return admitNode({ map: { current: MAP }, meta } as never, dialer as never, node, "", 0);
}

test("a founder that was restarted with --join gets the map although there is no leader", async () => {
  const { number, map } = await joinWithoutLeader(founder(3));
  expect([number, decodeMap(map)]).toEqual([3, MAP]);
});

test.each([
  ["a new node", founder(4)],
  ["a founder whose disk was wiped", { ...founder(3), joinToken: "f".repeat(32) }],
  ["a founder under another name", { ...founder(3), id: "other" }],
])("%s has to wait for a leader", async (_who, node) => {
  await expect(joinWithoutLeader(node)).rejects.toThrow("no leader");
});
