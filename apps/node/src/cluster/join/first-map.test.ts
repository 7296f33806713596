import { HelloResponse } from "@titan/proto";
import { expect, test } from "vitest";
import { silentLogger } from "../../model/logger.js";
import { FEATURE_LEVEL } from "../../model/map/feature-level.js";
import { DialFailure, digestOfPeers } from "./cluster-dialer.js";
import { firstMap } from "./first-map.js";
import { Founding } from "./founding.js";

const ROUNDS = 5;
const SHAPE = { shards: 16, replicationFactor: 3, virtualNodes: 4 };

/** The first letter of a node's ID is its host. */
const nodeOf = (id: string) => {
  const [grpcAddr, raftAddr] = [`${id}:1`, `${id[0]}:${id[1] ?? 2}`];
  return { id, joinToken: id, zone: "", weight: 1, grpcAddr, raftAddr };
};

interface Search {
  readonly self?: string;
  readonly peers?: readonly string[];
  readonly join?: readonly string[];
  readonly isAutomatic?: boolean;
  /** What nodes answer besides being ready; `null` if they are down. */
  readonly answers?: Record<string, Partial<HelloResponse> | null>;
  /** Replaces `answers` after the first round. */
  readonly laterAnswers?: Search["answers"];
  readonly shards?: number | "auto";
}

/** Resolves with no map if the node is still waiting after a few rounds. */
async function search({ self = "a", peers = ["a", "b", "c"], join = [], ...rest }: Search) {
  const listed = peers.map(nodeOf);
  const { shards = SHAPE.shards } = rest;
  const stop = new AbortController();
  let rounds = 0;
  const clock = {
    monotonicMs: () => 0,
    schedule: (_delayMs: number, run: () => void) => {
      if (++rounds === ROUNDS) stop.abort();
      const timer = setImmediate(run);
      return () => clearImmediate(timer);
    },
  };
  const hello = async (address: string) => {
    const [nodeId = ""] = address.split(":");
    const answer = ((rounds > 0 && rest.laterAnswers) || rest.answers)?.[nodeId];
    if (answer === null) throw new DialFailure("it does not respond", false);
    const ready = {
      joinToken: nodeId,
      peersDigest: digestOfPeers(listed, shards),
      shards: String(shards),
    };
    return HelloResponse.fromPartial({ nodeId, featureLevel: FEATURE_LEVEL, ...ready, ...answer });
  };
  const founding = new Founding(rest.isAutomatic ?? false, shards, clock as never);
  const deps = {
    self: nodeOf(self),
    shape: { ...SHAPE, shards },
    dialer: { hello, reaches: async () => true, join: () => hello("down:1") },
    random: { nextInt: () => 0 },
    logger: silentLogger,
    signal: stop.signal,
    clock,
    founding,
  };
  const settings = { peers: listed, join: [...join], autoJoin: join.length > 0 };
  const map = await firstMap(settings, false, deps as never).catch((error) => {
    if (error.code !== "NODE_STOPPED") throw error;
  });
  return { map, founding };
}

const ASKED = { c: { hasInit: true } };

test.each([[["a", "b", "c"]], [["a"]], [[]]])(
  "with --peers %j, a node waits for init",
  async (peers) => {
    const { map, founding } = await search({ peers });
    expect(map).toBeUndefined();
    expect(founding.refusal()).toMatchObject({
      code: "NOT_SERVING",
      message: "this node is empty: run titan init for a new cluster, or mount its data",
    });
  },
);

test("a request to any initial member makes the first one create the cluster, and no other", async () => {
  const { map } = await search({ answers: ASKED });
  expect(map?.nodes.map(({ joinToken }) => joinToken)).toEqual(["a", "b", "c"]);
  expect((await search({ self: "b", answers: ASKED })).map).toBeUndefined();
});

test("a request that may have ended before the last member started creates no cluster", async () => {
  expect((await search({ answers: ASKED, laterAnswers: {} })).map).toBeUndefined();
});

test.each([
  [null, "it does not respond"],
  [{ peersDigest: "other" }, "different --peers list"],
  [{ peersDigest: "" }, "without this --peers list"],
])("a request creates no cluster while a member answers %j", async (b, problem) => {
  const { map, founding } = await search({ answers: { ...ASKED, b } });
  expect(map).toBeUndefined();
  expect(founding.missing).toEqual([
    { nodeId: "b", address: "b:1", problem: expect.stringContaining(problem) },
  ]);
});

test("a request creates no cluster if a listed node has one", async () => {
  await expect(search({ answers: { ...ASKED, b: { clusterId: "old" } } })).rejects.toThrow(
    "already belongs to cluster old",
  );
});

test("a request creates no cluster if a node of --join has one, but does if that node is down", async () => {
  const answers = { ...ASKED, down: null, member: { clusterId: "old" } };
  const { map, founding } = await search({ join: ["member:1"], answers });
  expect([map, founding.founders]).toEqual([undefined, []]);
  expect((await search({ join: ["down:1"], answers })).map?.nodes).toHaveLength(3);
});

const OF_16 = { peersDigest: digestOfPeers(["a", "b", "c"].map(nodeOf), 16), shards: "16" };

test.each([
  [16, { shards: "4" }, "it has --shards 4, and this node --shards 16"],
  ["auto", OF_16, "it has --shards 16, and this node --shards auto"],
  [16, { featureLevel: 11, shards: undefined }, "a release before 0.9.0: start all with this"],
] as const)("with --shards %s, no cluster is created with %j", async (shards, b, problem) => {
  const { map, founding } = await search({ isAutomatic: true, shards, answers: { b } });
  expect(map).toBeUndefined();
  expect(founding.missing).toMatchObject([{ problem: expect.stringContaining(problem) }]);
});

test("--shards auto begins with one shard", async () => {
  const { map } = await search({ isAutomatic: true, shards: "auto" });
  expect([map?.shards.length, map?.isAutoSplit]).toEqual([1, true]);
});

test("the initial map has the members' common level, and spreads replicas over hosts", async () => {
  const { map } = await search({
    self: "a1",
    peers: ["a1", "a2", "b1", "b2", "c1", "c2"],
    isAutomatic: true,
    answers: { b2: { featureLevel: FEATURE_LEVEL + 1 } },
  });
  const hosts = map?.shards.map(
    ({ replicas }) => new Set(replicas.map((one) => map.nodes[one - 1]?.id[0])).size,
  );
  expect([map?.featureLevel, hosts]).toEqual([FEATURE_LEVEL, Array(16).fill(3)]);
});
