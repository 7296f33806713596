import { VirtualClock } from "@titan/platform/testing";
import { expect, test } from "vitest";
import type { ClusterParts } from "./cluster.js";
import { RolloutGate } from "./rollout-gate.js";

const HEALTHY = {
  hasMajority: true,
  voters: [1, 2, 3],
  replicas: [1, 2, 3],
  hasState: true,
  leader: 2 as number | undefined,
  isCurrent: true,
  responding: [1, 2, 3],
  hints: 0,
};
type Facts = Partial<typeof HEALTHY>;

/** @returns a function that lets time pass with some faults, and says what node 1 is waiting for */
function startGate() {
  const clock = new VirtualClock();
  const partsOf = (facts: typeof HEALTHY) => {
    const { voters, replicas, hasState, leader, hints } = facts;
    const call = (succeeds: boolean) => async () => {
      if (!succeeds) throw new Error("timed out");
    };
    const nodes = [1, 2, 3].map((number) => ({ number, id: `n${number}`, state: "active" }));
    const shards = [{ shard: 0, replicas }];
    const replica = { hasState, leader, group: { readIndex: call(facts.isCurrent) } };
    const reports = new Map(facts.responding.map((node) => [node, { quorum: { hints } }]));
    return {
      self: 1,
      clock,
      map: { current: { nodes, shards, replicationFactor: 3, keyspaces: [{ quorum: {} }] } },
      meta: { refresh: call(facts.hasMajority), voters },
      replicas: { replica: () => replica },
      reports: { all: async () => reports },
      quorum: { store: { isOpen: true } },
    };
  };
  const parts = partsOf(HEALTHY);
  const gate = new RolloutGate(parts as unknown as ClusterParts);
  return async (seconds: number, faults: Facts = {}): Promise<string | undefined> => {
    Object.assign(parts, partsOf({ ...HEALTHY, ...faults }));
    await clock.advanceAsync(seconds * 1_000);
    return gate.pending;
  };
}

test.each<[Facts, string]>([
  [{ hasMajority: false }, "timed out"],
  [{ voters: [2, 3] }, "voter of the meta group"],
  [{ replicas: [2, 3] }, "2 of 3 replicas"],
  [{ hasState: false }, "being opened"],
  [{ isCurrent: false }, "behind its leader"],
])(
  "%j keeps the rollout gate closed indefinitely, but does not close an open one",
  async (faults, reason) => {
    const after = startGate();
    expect(await after(70, faults)).toContain(reason);
    expect(await after(1)).toBeUndefined();
    expect(await after(1, faults)).toBeUndefined();
  },
);

test.each<[Facts, string]>([
  [{ leader: undefined }, "no leader"],
  [{ responding: [1, 2] }, "node n3"],
  [{ hints: 5 }, "undelivered writes"],
])(
  "%j, which other nodes can cause, keeps the rollout gate closed for a minute",
  async (faults, reason) => {
    const after = startGate();
    expect(await after(59, faults)).toContain(reason);
    expect(await after(2, faults)).toBeUndefined();
  },
);

test("the rollout gate stays closed while hints are being delivered", async () => {
  const after = startGate();
  for (const hints of [30, 20, 10]) expect(await after(40, { hints })).toContain("undelivered");
  expect(await after(1)).toBeUndefined();
});
