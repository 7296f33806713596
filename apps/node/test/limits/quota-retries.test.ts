import { SeededRandom } from "@titan/raft/testing";
import { expect, test } from "vitest";
import { KvError } from "../../src/model/kv/kv-error.js";
import { TwoPhaseCommit } from "../../src/routing/transactions/two-phase-commit.js";

test("slow attempts at a contended quota stop before one would time out", async () => {
  const deadline = {
    leftMs: 10_000,
    scope: () => ({}),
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
  const plan = { home: { shard: 0 }, others: [] };
  const commit = new TwoPhaseCommit(deps as never, plan as never, { deadline } as never);
  await expect(commit.run()).rejects.toMatchObject({ code: "QUOTA_EXCEEDED" });
  expect(attempts).toBe(3);
});
