import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { Deadline } from "../../src/model/request-scope.js";
import { sleep } from "../../src/model/waiting.js";
import { emptyPart } from "../../src/routing/transactions/plan.js";
import { TransactionRecovery } from "../../src/routing/transactions/recovery.js";
import { TransactionStats } from "../../src/routing/transactions/transaction-stats.js";
import { TwoPhaseCommit } from "../../src/routing/transactions/two-phase-commit.js";
import type { Decide, Prepare } from "../../src/shard/transaction-types.js";

/** Commits a transaction whose attempts take these times. @returns the patience of each */
async function patiencesOf(
  attemptsMs: readonly number[],
  isAborted: (round: number) => boolean,
  { syncMs = 0, timeoutMs = 120_000, prepareMs = 0 } = {},
) {
  const clock = new ManualClock();
  const patiences: number[] = [];
  const none = { bytes: 0, results: [] };
  const vote = { failedKeys: [], ifTrue: none, ifFalse: none, revision: 1, nowMs: 0 };
  const write = async (shard: number, body: Prepare | Decide) => {
    if (body.type === "prepare") {
      patiences.push(body.patienceMs);
      if (prepareMs > 0) await sleep(clock, prepareMs);
      return { shard, status: "voted", vote, ticket: 1 };
    }
    const round = patiences.length - 1;
    const tookMs = attemptsMs[round] ?? attemptsMs.at(-1) ?? 0;
    await sleep(clock, tookMs);
    const isOverdue = tookMs > (patiences[round] ?? 0) || isAborted(round);
    return { ...body, status: isOverdue ? "aborted" : "committed", succeeded: true };
  };
  const deps = {
    clock,
    random: { nextInt: () => 0 },
    stats: new TransactionStats(),
    view: { map: {}, syncMs: () => syncMs, replica: () => ({ isLeader: true }) },
    requests: { write },
    finisher: { abort: () => undefined, release: () => undefined },
  };
  const part = (shard: number) =>
    emptyPart({ shard, generation: 0, keyspace: 1, responseBytes: 100 });
  const plan = { home: part(1), others: [part(0)] };
  const call = { deadline: new Deadline(clock, { timeoutMs }), needs: "decision" };
  const done = new TwoPhaseCommit(deps as never, plan as never, call as never).run();
  await Promise.all([done, clock.advanceAsync(150_000)]);
  return patiences;
}

test("on slow disks, the first attempt already has enough patience", async () => {
  expect(await patiencesOf([1_600], () => false, { syncMs: 400 })).toEqual([2_000]);
});

test("a part gets no patience beyond the deadline of its call", async () => {
  const patiences = await patiencesOf([3_000, 10], () => false, { timeoutMs: 5_000 });
  expect(patiences).toHaveLength(2);
  expect(patiences[1]).toBeLessThanOrEqual(2_000);
});

test("on slow disks, no retry begins that would leave its locks to the next transaction", async () => {
  const options = { syncMs: 400, timeoutMs: 5_000, prepareMs: 800 };
  expect(await patiencesOf([100], (round) => round === 0, options)).toHaveLength(2);
  await expect(patiencesOf([2_500, 100], (round) => round === 0, options)).rejects.toMatchObject({
    code: "TIMED_OUT",
    outcome: "not-applied",
  });
});

test("on ordinary disks, a retry begins however little time is left", async () => {
  const options = { syncMs: 10, timeoutMs: 100, prepareMs: 10 };
  expect(await patiencesOf([50, 10], (round) => round === 0, options)).toHaveLength(2);
});

test("a transaction commits although each attempt takes over eight seconds", async () => {
  expect(await patiencesOf([10_000], () => false)).toEqual([1_000, 8_000, 16_000]);
});

test("a transaction's lock timeout grows to at most eight seconds after one long outage or many quick aborts", async () => {
  expect(await patiencesOf([60_000, 10], () => false)).toEqual([1_000, 8_000]);
  expect(await patiencesOf([10], (round) => round < 4)).toEqual([1e3, 2e3, 4e3, 8e3, 8e3]);
});

test("recovery postpones an abort that would also abort an older transaction that has not timed out", async () => {
  const clock = new ManualClock();
  const part = (ticket: number, home: number, patienceMs: number) => {
    return { ticket, home, patienceMs, ageMs: 2_000 };
  };
  let prepared = [part(1, 1, 1_000), part(2, 1, 8_000), part(3, 1, 1_000), part(4, 2, 1_000)];
  const resolved: number[] = [];
  const replica = { shard: 0, isLeader: true, preparedParts: () => prepared };
  const view = { map: { shards: [{ shard: 0 }] }, replica: () => replica };
  const finisher = {
    async resolve(_home: number, parts: { ticket: number }[]) {
      resolved.push(...parts.map(({ ticket }) => ticket));
      prepared = prepared.filter(({ ticket }) => !resolved.includes(ticket));
      return parts.map(() => "abort");
    },
  };
  const stats = new TransactionStats();
  const recovery = new TransactionRecovery({ clock, stats, view, finisher } as never);
  recovery.start({ error: () => expect.unreachable() });
  await clock.advanceAsync(1_000);
  expect(resolved).toEqual([1, 4]);
  prepared.shift();
  await clock.advanceAsync(1_000);
  recovery.stop();
  expect(resolved).toEqual([1, 4, 3]);
});
