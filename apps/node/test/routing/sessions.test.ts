import { expect, onTestFinished, test, vi } from "vitest";
import { STAMP_LIMIT, stampOf, withStamp } from "../../src/shard/commands/session-id.js";
import { SessionTable } from "../../src/shard/commands/session-table.js";
import { openMachineRouter } from "../support/machine-router.js";

const IDLE_MS = 1_000;
const KEY = Buffer.from("n");

async function setUp() {
  const { router, call, controls, clock } = await openMachineRouter();
  const open = () => router.openSession(IDLE_MS, call.limits);
  const close = (sessionId: Uint8Array) => router.closeSession(sessionId, call.limits);
  const extend = (sessionId: Uint8Array) =>
    router.extendSession(sessionId, router.shardOf(KEY), IDLE_MS, call.limits);
  const add = (sessionId: Uint8Array) => {
    const writeId = { sessionId, sequence: 1, acknowledgedBelow: 0 };
    return router.increment({ key: KEY, delta: 1, ttlMs: 0 }, { ...call, writeId }).then(
      ({ value }) => value,
      (error: { code: string }) => error.code,
    );
  };
  return { router, call, controls, clock, open, close, extend, add };
}

test.each(["closed", "idle"])("a late extension does not reopen a %s session", async (end) => {
  const { controls, open, close, extend, add } = await setUp();
  const sessionId = await open();
  expect(await add(sessionId)).toBe(1);
  if (end === "closed") await close(sessionId);
  else controls.nowMs += IDLE_MS + IDLE_MS / 8;
  expect(await add(sessionId)).toBe("SESSION_EXPIRED");
  await extend(sessionId);
  expect(await add(sessionId)).toBe("SESSION_EXPIRED");
});

test("a session is opened later on a shard that missed it, or replaced if a newer session has ended there", async () => {
  const { router, call, controls, open, close, extend, add } = await setUp();
  controls.failing = router.shardOf(KEY);
  const first = await router.openPartialSession(IDLE_MS, call.limits);
  const second = await router.openPartialSession(IDLE_MS, call.limits);
  controls.failing = undefined;
  expect((await extend(first.sessionId)).sessionId).toEqual(first.sessionId);
  await close(await open());
  expect((await extend(first.sessionId)).sessionId).toEqual(first.sessionId);
  const { sessionId } = await extend(second.sessionId);
  expect([await add(second.sessionId), await add(sessionId)]).toEqual(["SESSION_EXPIRED", 1]);
});

test("new sessions can be opened after the end of a session from a node whose clock is ahead", async () => {
  const { open, close, extend, add } = await setUp();
  const id = await open();
  const ahead = withStamp(id, stampOf(id)! + 3_600_000);
  expect((await extend(ahead)).sessionId).toEqual(ahead);
  await close(ahead);
  expect(await add(await open())).toBe(1);
});

test("a session ID with an impossible timestamp is replaced, so that it cannot block later sessions", async () => {
  const { open, close, extend, add } = await setUp();
  const damaged = withStamp(await open(), STAMP_LIMIT - 1);
  expect((await extend(damaged)).sessionId).not.toEqual(damaged);
  await close(damaged);
  expect(await add(await open())).toBe(1);
});

test("shards evict sessions by expiry", async () => {
  const { open } = await setUp();
  const reported = vi.spyOn(SessionTable.prototype, "startEvictingByExpiry");
  onTestFinished(() => reported.mockRestore());
  await open();
  expect(reported).toHaveBeenCalledTimes(4);
});
