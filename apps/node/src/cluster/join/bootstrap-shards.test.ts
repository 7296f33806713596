import { expect, test, vi } from "vitest";
import { silentLogger } from "../../model/logger.js";
import { FEATURE_LEVEL } from "../../model/map/feature-level.js";
import { bootstrapAlone, bootstrapMap } from "./membership.js";

const nodeOf = (id: string) => {
  return { id, joinToken: id, zone: "", weight: 1, grpcAddr: `${id}:1`, raftAddr: `${id}:2` };
};

test.each([
  [FEATURE_LEVEL, 1, true],
  [undefined, 16, undefined],
])(
  "--shards auto with an initial member of level %s gives %i shards",
  (featureLevel, count, isAutoSplit) => {
    const shape = { shards: "auto", replicationFactor: 3, virtualNodes: 4 };
    const greeting = { peer: nodeOf("b"), answer: { joinToken: "b", featureLevel }, problem: "" };
    const deps = { self: nodeOf("a"), shape, random: { nextInt: () => 0 }, logger: silentLogger };
    const map = bootstrapMap([greeting as never], deps as never);
    expect([map.shards.length, map.isAutoSplit]).toEqual([count, isAutoSplit]);
  },
);

test.each([
  ["auto", 2],
  [16, 0],
])("bootstrapping with --shards %s warns about earlier clients %i times", async (shards, count) => {
  const warn = vi.fn<(fields: object, message: string) => void>();
  const deps = {
    self: nodeOf("a"),
    shape: { shards, replicationFactor: 3, virtualNodes: 4 },
    random: { nextInt: () => 0 },
    logger: { warn },
    formerCaller: async () => undefined,
  };
  await bootstrapAlone(deps as never);
  bootstrapMap([], deps as never);
  expect(warn.mock.calls.filter(([, text]) => text.includes("locate()"))).toHaveLength(count);
});

test.each([
  [FEATURE_LEVEL, FEATURE_LEVEL, true],
  [9, undefined, false],
])(
  "with a member at feature level %i, the initial map has level %s and spreads replicas over hosts: %s",
  (lowest, level, isSpread) => {
    const [self, ...peers] = ["a1", "a2", "b1", "b2", "c1", "c2"].map((id) => ({
      ...nodeOf(id),
      raftAddr: `${id[0]}:${id[1]}`,
    }));
    const greetings = peers.map((peer, at) => ({
      peer,
      answer: { joinToken: peer.id, featureLevel: at === 2 ? lowest : FEATURE_LEVEL },
    }));
    const shape = { shards: 16, replicationFactor: 3, virtualNodes: 4 };
    const deps = { self, shape, random: { nextInt: () => 0 }, logger: silentLogger };
    const { featureLevel, shards, nodes } = bootstrapMap(greetings as never, deps as never);
    const hosts = shards.map(
      ({ replicas }) => new Set(replicas.map((one) => nodes[one - 1]?.id[0])),
    );
    expect([featureLevel, hosts.every(({ size }) => size === 3)]).toEqual([level, isSpread]);
  },
);
