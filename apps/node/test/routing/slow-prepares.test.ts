import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { Deadline } from "../../src/model/request-scope.js";
import { sleep } from "../../src/model/waiting.js";
import { Finisher } from "../../src/routing/transactions/finisher.js";
import { emptyPart } from "../../src/routing/transactions/plan.js";
import { TransactionStats } from "../../src/routing/transactions/transaction-stats.js";
import { TwoPhaseCommit } from "../../src/routing/transactions/two-phase-commit.js";
import type { Decide, Finish, Prepare } from "../../src/shard/transaction-types.js";

const HOME = 7;

/**
 * Commits a transaction over eight shards within five seconds, where each command takes `commandMs`.
 * @param obstacle what ends the first attempt
 * @returns whether any prepares ran one by one
 */
async function commit(commandMs: number, obstacle: "a lock" | "recovery") {
  const clock = new ManualClock();
  const none = { bytes: 0, results: [] };
  const vote = { failedKeys: [], ifTrue: none, ifFalse: none, revision: 1, nowMs: 0 };
  const locked = new Set(obstacle === "a lock" ? [0] : []);
  clock.schedule(commandMs / 2, () => locked.delete(0));
  let isOverdue = obstacle === "recovery";
  let wasOrdered = false;
  let ticket = 0;
  const write = async (shard: number, body: Prepare | Decide | Finish) => {
    if (body.type === "prepare") {
      wasOrdered ||= body.mayWait;
      if (locked.has(shard) && !body.mayWait) return { shard, status: "locked" };
      while (locked.has(shard)) await sleep(clock, 1);
    }
    await sleep(clock, commandMs);
    if (body.type === "finish") return locked.delete(shard);
    if (body.type === "prepare") {
      locked.add(shard);
      return { shard, status: "voted", vote, ticket: ++ticket };
    }
    const status = isOverdue ? "aborted" : "committed";
    isOverdue = false;
    return { ...body, status, succeeded: true };
  };
  const deps = {
    clock,
    random: { nextInt: () => 0 },
    stats: new TransactionStats(),
    view: { map: {}, replica: () => ({ isLeader: true }) },
    requests: { write },
    finisher: new Finisher({ write } as never),
  };
  const part = (shard: number) =>
    emptyPart({ shard, generation: 0, keyspace: 1, responseBytes: 100 });
  const others = Array.from({ length: HOME }, (_, shard) => part(shard));
  const plan = { home: part(HOME), others, layout: { positionOf: (shard: number) => shard } };
  const deadline = new Deadline(clock, { timeoutMs: 5_000 });
  const call = { deadline, needs: "decision" };
  const done = new TwoPhaseCommit(deps as never, plan as never, call as never)
    .run()
    .then(() => deadline.leftMs);
  const [leftMs] = await Promise.all([done, clock.advanceAsync(20_000)]);
  expect(leftMs).toBeGreaterThan(0);
  return wasOrdered;
}

test("a transaction that meets a lock prepares its parts one by one", async () => {
  expect(await commit(5, "a lock")).toBe(true);
});

test("it stays parallel if the shards are too slow to prepare one by one in time", async () => {
  expect(await commit(700, "a lock")).toBe(false);
});

test("the retry of an aborted transaction does not meet its own locks", async () => {
  expect(await commit(100, "recovery")).toBe(false);
});
