import { SeededRandom } from "@titan/raft/testing";
import { expect, test } from "vitest";
import { KvError } from "../../src/model/kv/kv-error.js";
import type { Deadline } from "../../src/model/request-scope.js";
import { commitOnOneShard } from "../../src/routing/transactions/one-shard-commit.js";
import { emptyPart } from "../../src/routing/transactions/plan.js";
import { TwoPhaseCommit } from "../../src/routing/transactions/two-phase-commit.js";

test.each<[string, typeof commitOnOneShard]>([
  ["one shard", commitOnOneShard],
  ["a coordinator", (...call) => new TwoPhaseCommit(...call).run()],
])("slow attempts at a contended quota stop before one would time out: %s", async (_, commit) => {
  const deadline: Pick<Deadline, "scope"> & { leftMs: number; pause: object } = {
    leftMs: 10_000,
    scope: () => ({ timeoutMs: deadline.leftMs }),
    pause: async (ms: number) => void (deadline.leftMs -= ms),
  };
  let attempts = 0;
  const write = async () => {
    attempts += 1;
    deadline.leftMs -= 2_100;
    if (deadline.leftMs < 0)
      throw new KvError({ code: "TIMED_OUT", message: "", outcome: "unknown" });
    throw new KvError({ code: "QUOTA_EXCEEDED", message: "", metadata: { contended: "true" } });
  };
  const finisher = { abort: () => undefined };
  const deps = { view: { map: {} }, random: new SeededRandom(1), requests: { write }, finisher };
  const plan = {
    home: emptyPart({ shard: 0, generation: 0, keyspace: 1, responseBytes: 1 }),
    others: [],
  };
  const done = commit(deps as never, plan as never, { deadline } as never);
  await expect(done).rejects.toMatchObject({ code: "QUOTA_EXCEEDED" });
  expect(attempts).toBe(3);
});
