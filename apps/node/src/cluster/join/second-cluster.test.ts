import { HelloRequest, HelloResponse } from "@titan/proto";
import { expect, test, vi } from "vitest";
import { silentLogger } from "../../model/logger.js";
import { FEATURE_LEVEL } from "../../model/map/feature-level.js";
import { genesisMap } from "../../model/map/genesis.js";
import { digestOfPeers } from "./cluster-dialer.js";
import { bootstrapWithPeers } from "./membership.js";
import { secondClusterRefusal } from "./second-cluster.js";

const SHAPE = { shards: 1, replicationFactor: 3, virtualNodes: 4 };
const nodeAt = (host: string, id: string) => ({
  id,
  joinToken: id.repeat(16),
  grpcAddr: `${host}:7420`,
  raftAddr: `${host}:7421`,
  zone: "",
  weight: 1,
});

const DRAWN = { id: "node-0123abcd", expected: { nodeId: "old" } };

function withdraws({
  id = "n1",
  host = "10.0.0.1",
  isAlone = true,
  hasMoved = false,
  expected = {},
  hello = {},
}) {
  const self = nodeAt(host, id);
  const map = genesisMap("second", SHAPE, isAlone ? [self] : [self, nodeAt("10.0.0.2", "n2")]);
  const request = HelloRequest.fromPartial({
    clusterId: "first",
    expected: { ...self, nodeId: "n1", ...expected },
    ...hello,
  });
  return secondClusterRefusal(request, self, map, "/data", hasMoved) !== undefined;
}

test.each([
  ["a lone node in a member's place", {}, true],
  ["a lone node that has drawn a new ID", DRAWN, true],
  ["a lone node with an ID of its own at a reused address", { expected: { nodeId: "old" } }, false],
  ["a lone node that has moved to a reused address", { ...DRAWN, hasMoved: true }, false],
  ["another lone node on loopback", { ...DRAWN, host: "127.0.0.1" }, false],
  ["a node at another Raft address", { expected: { raftAddr: "10.0.0.1:1" } }, false],
  ["a member that its own cluster greets", { hello: { clusterId: "second" } }, false],
  ["founders that a majority expects", { isAlone: false, hello: { hasLeader: true } }, true],
  ["founders that an abandoned survivor expects", { isAlone: false }, false],
  [
    "another cluster's node on a reused machine",
    { ...DRAWN, isAlone: false, hello: { hasLeader: true } },
    false,
  ],
])("a second cluster's node decides whether to shut down: %s", (_who, situation, expected) => {
  expect(withdraws(situation)).toBe(expected);
});

test("empty nodes do not bootstrap a cluster while a member of their former one dials them", async () => {
  const peers = [nodeAt("10.0.0.1", "n1"), nodeAt("10.0.0.2", "n2")];
  const answer = {
    nodeId: "n2",
    joinToken: "t".repeat(32),
    peersDigest: digestOfPeers(peers),
    featureLevel: FEATURE_LEVEL,
  };
  const formerCaller = vi.fn().mockResolvedValueOnce("10.0.0.9").mockResolvedValueOnce("10.0.0.9");
  const map = await bootstrapWithPeers(peers, {
    self: peers[0],
    shape: SHAPE,
    dialer: { hello: async () => HelloResponse.fromPartial(answer), reaches: async () => true },
    clock: { monotonicMs: () => 0, schedule: (_ms: number, run: () => void) => setImmediate(run) },
    random: { nextInt: () => 0 },
    logger: silentLogger,
    signal: new AbortController().signal,
    formerCaller,
  } as never);
  expect([formerCaller.mock.calls.length, map.nodes.length]).toEqual([3, 2]);
});
