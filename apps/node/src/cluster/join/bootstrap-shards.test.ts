import { expect, test } from "vitest";
import { FEATURE_LEVEL, LOWEST_LEVEL } from "../../model/map/feature-level.js";
import { bootstrapMap } from "./membership.js";

const nodeOf = (id: string) => {
  return { id, joinToken: id, zone: "", weight: 1, grpcAddr: `${id}:1`, raftAddr: `${id}:2` };
};

test("--shards auto begins with one shard", () => {
  const shape = { shards: "auto", replicationFactor: 3, virtualNodes: 4 };
  const answer = { joinToken: "b", featureLevel: FEATURE_LEVEL };
  const deps = { self: nodeOf("a"), shape, random: { nextInt: () => 0 } };
  const map = bootstrapMap([{ peer: nodeOf("b"), answer } as never], deps as never);
  expect([map.shards.length, map.isAutoSplit]).toEqual([1, true]);
});

test.each([FEATURE_LEVEL, LOWEST_LEVEL])(
  "with a member at feature level %i, the initial map has that level and spreads replicas over hosts",
  (lowest) => {
    const [self, ...peers] = ["a1", "a2", "b1", "b2", "c1", "c2"].map((id) => ({
      ...nodeOf(id),
      raftAddr: `${id[0]}:${id[1]}`,
    }));
    const greetings = peers.map((peer, at) => ({
      peer,
      answer: { joinToken: peer.id, featureLevel: at === 2 ? lowest : FEATURE_LEVEL },
    }));
    const shape = { shards: 16, replicationFactor: 3, virtualNodes: 4 };
    const deps = { self, shape, random: { nextInt: () => 0 } };
    const { featureLevel, shards, nodes } = bootstrapMap(greetings as never, deps as never);
    const hosts = shards.map(
      ({ replicas }) => new Set(replicas.map((one) => nodes[one - 1]?.id[0])),
    );
    expect([featureLevel, hosts.every(({ size }) => size === 3)]).toEqual([lowest, true]);
  },
);
