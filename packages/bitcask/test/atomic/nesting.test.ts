/** Whether a transaction is nested depends only on who started it. */
import { executionAsyncResource } from "node:async_hooks";
import { EventEmitter, once } from "node:events";
import { setImmediate as tick } from "node:timers/promises";
import { guardListener } from "@titan/platform";
import { expect, test } from "vitest";
import { StoreFixture } from "../behaviour/store-fixture.js";

const MISUSED = { code: "BITCASK_TRANSACTION_MISUSED", outcome: "not-applied" };

async function open() {
  const fixture = new StoreFixture();
  const db = (await fixture.open()).view<number>({ values: "json" });
  const count = (): Promise<void> =>
    db.transaction(async (tx) => tx.put("n", ((await tx.get("n")) ?? 0) + 1));
  return { fixture, db, count };
}

type Start = (inner: () => Promise<void>) => PromiseLike<unknown>;

test.each<[string, Start]>([
  ["an immediate", (inner) => new Promise((done) => setImmediate(() => done(inner())))],
  ["a tick", (inner) => new Promise((done) => process.nextTick(() => done(inner())))],
  ["a race", (inner) => Promise.race([tick().then(inner), new Promise(() => {})])],
  // oxlint-disable-next-line unicorn/no-thenable
  ["a lazy thenable", (inner) => ({ then: (ok, fail) => inner().then(ok, fail) })],
])("a nested transaction started from %s is refused, even during a read", async (_, start) => {
  const { db, count } = await open();
  await expect(db.transaction(() => start(count))).rejects.toMatchObject(MISUSED);
  const beside = db.transaction((tx) => Promise.all([tx.get("n"), start(count)]));
  await expect(beside).rejects.toMatchObject(MISUSED);
  expect(db.getSync("n")).toBeUndefined();
});

test("a nested transaction is refused even from within an update or another store's transaction", async () => {
  const [{ db, count }, other] = [await open(), await open()];
  await expect(db.transaction(() => other.db.transaction(count))).rejects.toMatchObject(MISUSED);
  const viaUpdate = db.transaction(() => db.update("u", () => count().then(() => 1)));
  await expect(viaUpdate).rejects.toMatchObject(MISUSED);
  expect(db.stats().keys).toBe(0);
});

test("a callback that has timed out still cannot start a transaction", async () => {
  const { fixture, db, count } = await open();
  let late: Promise<void> | undefined;
  const outer = db.transaction(() => (late = tick().then(count)));
  fixture.clock.advance(5000);
  await expect(outer).rejects.toMatchObject({ code: "BITCASK_TIMEOUT" });
  await expect(late).rejects.toMatchObject(MISUSED);
});

test("a transaction started outside a callback or from a finished one is not nested, even if awaited", async () => {
  const { db, count } = await open();
  const events = new EventEmitter();
  const outside = once(events, "go").then(count);
  const [leftOver] = await db.transaction(() => [once(events, "go").then(count)]);
  await db.transaction(() => {
    events.emit("go");
    return Promise.all([outside, leftOver]);
  });
  expect(db.getSync("n")).toBe(2);
});

test("a listener that a callback triggers may run a transaction", async () => {
  const { db, count } = await open();
  let heard: Promise<void> | undefined;
  const listener = guardListener("onEvent", () => (heard = tick().then(count)));
  await db.transaction(() => {
    listener();
    return heard;
  });
  expect(db.getSync("n")).toBe(1);
});

test("async context tracking is turned off when no transaction callback is running", async () => {
  const { db, count } = await open();
  const marks = async (): Promise<number> => {
    await tick();
    return Object.getOwnPropertySymbols(executionAsyncResource()).length;
  };
  const before = await marks();
  await Promise.all([
    count(),
    count(),
    db.transaction(() => Promise.reject(new Error())).catch(() => {}),
  ]);
  expect(await marks()).toBe(before);
});
