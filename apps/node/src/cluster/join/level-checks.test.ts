import { HelloResponse } from "@titan/proto";
import { expect, test, vi } from "vitest";
import { toyNode } from "../../../test/balancer/support/toy-cluster.js";
import { FEATURE_LEVEL, LOWEST_LEVEL } from "../../model/map/feature-level.js";
import { genesisMap } from "../../model/map/genesis.js";
import { DialFailure } from "./cluster-dialer.js";
import { assertJoinable, assertNoEarlierMember, foundingLevel } from "./level-checks.js";

const SHAPE = { shards: 1, replicationFactor: 1, virtualNodes: 1 };
const REFUSED = { code: "NODE_CLUSTER_REFUSED" };
const UPGRADED = { requiredLevel: LOWEST_LEVEL };
const { signal } = new AbortController();

function hello(featureLevel: number | undefined, fields: Partial<HelloResponse> = {}) {
  return HelloResponse.fromPartial({ nodeId: "node1", clusterId: "c", featureLevel, ...fields });
}

function check(mapLevel: number, answer: HelloResponse): () => void {
  return () => assertNoEarlierMember(genesisMap("c", SHAPE, [toyNode(1)], mapLevel), [answer]);
}

test.each([undefined, 11, 12])(
  "a member with an earlier release of level %s refuses an old cluster",
  (level) => {
    expect(check(11, hello(level))).toThrow(expect.objectContaining(REFUSED));
  },
);

test.each([
  ["an upgraded member", 11, hello(FEATURE_LEVEL, UPGRADED)],
  ["a rolling upgrade", LOWEST_LEVEL, hello(LOWEST_LEVEL)],
  ["an old member of a cluster that has gone on without it", FEATURE_LEVEL, hello(undefined)],
  ["a node of another cluster", 10, hello(9, { clusterId: "other" })],
  ["a node that has left", 10, hello(9, { nodeId: "gone" })],
])("%s does not prevent a start", (_what, mapLevel, answer) => {
  expect(check(mapLevel, answer)).not.toThrow();
});

test("a new cluster has the level that all initial members support", () => {
  expect(foundingLevel([hello(FEATURE_LEVEL + 1)])).toBe(FEATURE_LEVEL);
  expect(foundingLevel([hello(FEATURE_LEVEL), hello(LOWEST_LEVEL)])).toBe(LOWEST_LEVEL);
});

test.each([undefined, 11])("a node of level %s is not asked to admit this one", async (level) => {
  const dialer = { hello: async () => hello(level), join: vi.fn(), reaches: async () => true };
  await expect(assertJoinable("a:1", dialer, signal)).rejects.toMatchObject(REFUSED);
  expect(dialer.join).not.toHaveBeenCalled();
});

test("a node does not join while the cluster's level cannot be found out", async () => {
  const failure = new DialFailure("no leader", false);
  const join = () => Promise.reject(failure);
  const dialer = { hello: async () => hello(12), join, reaches: async () => true };
  await expect(assertJoinable("a:1", dialer, signal)).rejects.toBe(failure);
});
