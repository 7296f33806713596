/** Turns on a hot key, as a node's calls see them. The clock stands still, so no turn expires. */
import { CommitRequest, GetRequest } from "@titan/proto";
import { expect, test } from "vitest";
import { Admission } from "../../src/calls/rpc/admission.js";
import { KvCalls } from "../../src/calls/rpc/kv-calls.js";
import { CLIENT, unrestrictedCalls } from "../support/calls.js";
import { openMachineRouter } from "../support/machine-router.js";

const LIMITS = { timeoutMs: 60_000 };
const key = Buffer.from("hot");

async function setUp() {
  const { router } = await openMachineRouter();
  const kv = new KvCalls(() => ({ router, clusterClock: { nowMs: () => 0 } }));
  const admission = new Admission({ concurrentRequests: 4, concurrentScans: 4, requestBytes: 100 });
  const get = unrestrictedCalls(admission).unary(kv.get, LIMITS.timeoutMs);
  const take = (id: number, holdMs = 100) =>
    get(GetRequest.create({ key, turn: { id, waitMs: 500, holdMs } }), {
      ...CLIENT,
      method: "get",
    });
  const commit = (text: string, fields: Partial<CommitRequest> = {}) => {
    const operation = { $case: "put", value: { key, value: Buffer.from(text) } } as const;
    return kv.commit.serve(
      CommitRequest.create({ operations: [{ operation }], ...fields }),
      LIMITS,
    );
  };
  return { router, admission, take, commit };
}

test("the next transaction in a key's queue sees the previous commit, and its wait blocks no other call", async () => {
  const { admission, take, commit } = await setUp();
  expect((await take(1)).turn).toEqual({ granted: true, moved: false });
  const next = take(2);
  expect(await commit("out of turn")).toMatchObject({ committed: true });
  expect(admission.requests).toBe(0);
  expect(await commit("in turn", { turn: { key, id: 1 } })).toMatchObject({ endedTurn: true });
  const { value, turn } = await next;
  expect(Buffer.from(value).toString()).toBe("in turn");
  expect(turn).toEqual({ granted: true, moved: true });
});

test("after a release or a conflict, a contended key passes to the next caller without counting as progress", async () => {
  const { take, commit } = await setUp();
  await take(1);
  const [second, third] = [take(2), take(3)];
  await take(1, 0);
  expect((await second).turn).toEqual({ granted: true, moved: false });
  await commit("lost", { turn: { key, id: 2 }, reads: [{ key, revision: 999 }] });
  expect((await third).turn).toEqual({ granted: true, moved: false });
});

test("a retried commit is deduplicated with or without its turn field", async () => {
  const { router, commit } = await setUp();
  const sessionId = await router.openSession(60_000, LIMITS);
  const writeId = { sessionId, sequence: 1, acknowledgedBelow: 0 };
  const { revisions } = await commit("once", { writeId, turn: { key, id: 1 } });
  expect(await commit("once", { writeId })).toMatchObject({ committed: true, revisions });
});
