import { setImmediate } from "node:timers/promises";
import { METHODS } from "@titan/proto";
import { expect, test, vi } from "vitest";
import { KvCalls } from "../../src/calls/rpc/kv-calls.js";
import { toWriteId } from "../../src/calls/rpc/kv-codec.js";
import { Deadline } from "../../src/model/request-scope.js";
import type { Router } from "../../src/routing/router.js";
import { RoutingRig } from "../splits/routing-rig.js";
import { openMachineRouter } from "../support/machine-router.js";

const IDLE_MS = 8_000;
const LIMITS = { timeoutMs: 60_000 };
const REUSED = { code: "FIELD_INVALID", outcome: "not-applied", metadata: { field: "write_id" } };
const KEYS = Array.from({ length: 20 }, (_, at) => Buffer.from(`k${at}`));
const key = Buffer.from("k0");

/** One request of each kind. All differ by `n`. */
function requestsOf(n: number) {
  const value = Buffer.from(String(n));
  const puts = KEYS.map((one) => ({ operation: { $case: "put", value: { key: one, value } } }));
  const update = { $case: "newValue", value };
  return [
    ["put", { key, value }],
    ["increment", { key, delta: n }],
    ["expire", { key, ttlMs: n * 1e9 }],
    ["compareAndSet", { key, expected: { $case: "absent", value: false }, update }],
    ["delete", { key: Buffer.from(`{k0}${n}`) }],
    ["batch", { operations: puts }],
    ["batch", { operations: puts, allowNonAtomic: true }],
    ["txn", { then: puts }],
    ["commit", { operations: puts }],
    ["take", { range: { prefix: Buffer.from("k") }, limit: n }],
  ] as const;
}

async function sessionOf(router: () => Router, idleMs: number) {
  const sessionId = await router().openSession(idleMs, LIMITS);
  const calls = new KvCalls(() => ({ router: router(), clusterClock: { nowMs: () => 0 } }));
  type Method = ReturnType<typeof requestsOf>[number][0];
  return (sequence: number, method: Method, fields: object, reserve = false): Promise<unknown> => {
    const writeId = { sessionId, sequence, reserve };
    const request = METHODS[method].requestType.create({ ...fields, writeId });
    return calls[method].serve(request as never, LIMITS);
  };
}

async function setUp() {
  const { router, controls, clock } = await openMachineRouter();
  const send = await sessionOf(() => router, IDLE_MS);
  const add = (sequence: number, to = key, reserve = false) =>
    send(sequence, "increment", { key: to, delta: 1 }, reserve);
  const pass = async (ms: number) => {
    for (let turn = 0; turn < 20; turn += 1) await setImmediate();
    controls.nowMs += ms;
    clock.advance(ms);
  };
  return { router, controls, add, pass };
}

test.each([false, true])(
  "every kind of write is deduplicated by its ID, which a different request cannot reuse (reserved: %s)",
  async (reserve) => {
    const rig = await RoutingRig.start({ shards: 2 });
    // A write would otherwise go ahead without a reservation that takes more than a second.
    using _ = vi.spyOn(Deadline.prototype, "scope").mockReturnValue(LIMITS);
    const send = await sessionOf(() => rig.router, 3_600_000);
    for (const [at, [method, request]] of requestsOf(1).entries()) {
      const first = await send(at + 1, method, request, reserve);
      for (const [other, fields] of reserve ? requestsOf(2) : [requestsOf(2)[at]!])
        await expect(send(at + 1, other, fields, reserve)).rejects.toMatchObject(REUSED);
      const retry = { ...request, keyspace: "default" };
      expect(await send(at + 1, method, retry, reserve)).toEqual(first);
    }
  },
);

test("on another shard, a request under a used write ID has its own answer, and is applied once", async () => {
  const { router } = await openMachineRouter();
  const send = await sessionOf(() => router, IDLE_MS);
  const other = KEYS.find((one) => router.shardOf(one) !== router.shardOf(key));
  for (const _attempt of ["first", "retry"]) {
    expect(await send(1, "increment", { key, delta: 1 })).toMatchObject({ value: 1 });
    expect(await send(1, "increment", { key: other, delta: 5 })).toMatchObject({ value: 5 });
  }
  expect(await send(2, "increment", { key, delta: 1 })).toMatchObject({ value: 2 });
  expect(await send(3, "increment", { key: other, delta: 1 })).toMatchObject({ value: 6 });
});

test("a reserved write ID cannot be reused on any shard, and an invalid request does not reserve its ID", async () => {
  const { add } = await setUp();
  await expect(add(1, Buffer.alloc(0), true)).rejects.toMatchObject({ code: "KEY_EMPTY" });
  await add(1, key, true);
  for (const other of KEYS.slice(1))
    await expect(add(1, other, true)).rejects.toMatchObject(REUSED);
});

test("a write with a reserved ID succeeds while an unrelated shard is down", async () => {
  const { router, controls, add } = await setUp();
  for (const shard of [0, 1, 2, 3]) {
    controls.failing = shard;
    const other = KEYS.find((one) => router.shardOf(one) !== shard);
    expect(await add(shard + 1, other, true)).toHaveProperty("value");
  }
});

test("writes to one shard keep a session and its results alive on all shards", async () => {
  const { add, pass } = await setUp();
  const addToAll = () => Promise.all(KEYS.map((one, at) => add(at + 1, one)));
  const first = await addToAll();
  for (const [at, gapMs] of [999, IDLE_MS, 999, IDLE_MS, 1_000, IDLE_MS].entries()) {
    await pass(gapMs);
    await add(100 + at);
  }
  await pass(IDLE_MS);
  expect(await addToAll()).toEqual(first);
  await pass(IDLE_MS + IDLE_MS / 8);
  for (const one of KEYS)
    await expect(add(200, one)).rejects.toMatchObject({ code: "SESSION_EXPIRED" });
});

test("the request fingerprints that detect reused write IDs survive a split and a restart", async () => {
  const rig = await RoutingRig.start();
  const send = await sessionOf(() => rig.remote(), 3_600_000);
  for (const [at, [method, request]] of requestsOf(1).entries())
    await send(at + 1, method, request);
  await rig.split(0);
  await rig.cluster.stop("n1");
  await rig.cluster.start("n1");
  for (const [at, [method, request]] of requestsOf(1).entries()) {
    await expect(send(at + 1, method, requestsOf(2)[at]![1])).rejects.toMatchObject(REUSED);
    await send(at + 1, method, request, true);
  }
});

test("a request's fingerprint is the same in every release", () => {
  const writeId = { sessionId: key, sequence: 1, acknowledgedBelow: 0 };
  const request = METHODS.put.requestType.create({ key, value: key, writeId });
  const { fingerprint = [] } = toWriteId("put", request, "default") ?? {};
  expect(Buffer.from(fingerprint).toString("hex")).toBe("bf51be21670c9803");
});
