import { describe, expect, test } from "vitest";
import { REMOVE } from "../../src/index.js";
import { StoreFixture, text } from "../behaviour/store-fixture.js";

const never = () => new Promise<never>(() => {});

async function open(options = {}) {
  const fixture = new StoreFixture();
  const raw = await fixture.open(options);
  return { fixture, raw, db: raw.view<number>({ values: "json" }) };
}

describe.each([undefined, 100])("with maxQueuedBytes %s", (maxQueuedBytes) => {
  test("concurrent async updates lose nothing, and need about two attempts each", async () => {
    const { db } = await open({ maxQueuedBytes });
    let attempts = 0;
    const add = async (old = 0) => {
      attempts += 1;
      return old + 1;
    };
    const answers = await Promise.all(Array.from({ length: 200 }, () => db.update("n", add)));
    expect(new Set(answers).size).toBe(200);
    expect(db.getSync("n")).toBe(200);
    expect(attempts).toBeLessThanOrEqual(400);
  });

  test("an update sees puts that are still queued, and close waits for it", async () => {
    const { fixture, raw, db } = await open({ maxQueuedBytes });
    const puts = Array.from({ length: 20 }, (_, index) => db.put("n", index));
    const update = db.update("n", async (old = 0) => {
      await Promise.all(puts);
      await new Promise((resolve) => setImmediate(resolve));
      return old + 1;
    });
    await raw.close();
    expect(await update).toBe(20);
    expect(text((await fixture.open()).getSync("n"))).toBe("20");
  });
});

test("a put during an update function causes the function to run again", async () => {
  const { db } = await open();
  const [value] = await Promise.all([db.update("n", async (old = 0) => old + 1), db.put("n", 5)]);
  expect(value).toBe(6);
});

test("returning undefined from update keeps the value, and is refused if the argument was mutated", async () => {
  const { raw } = await open();
  const put = raw.put("k", "abc");
  await expect(raw.update("k", (old) => void old?.fill(0))).rejects.toThrow("did not return");
  expect(text(await raw.update("k", () => undefined))).toBe("abc");
  await put;
  expect(text(raw.getSync("k"))).toBe("abc");
  expect(text(await raw.update("k", (old) => old?.reverse()))).toBe("cba");
  expect(await raw.update("k", () => REMOVE)).toBeUndefined();
  expect(raw.has("k")).toBe(false);
});

test("an error thrown by the update function is rethrown, and nothing is written", async () => {
  const { db } = await open();
  const error = new Error("no");
  await expect(db.update("n", () => Promise.reject(error))).rejects.toBe(error);
  expect(db.stats().writes.records).toBe(0);
});

test("no update result depends on a queued value whose disk write fails", async () => {
  const { fixture, db } = await open();
  await db.put("n", 1);
  fixture.fileSystem.faults.add({ fault: { type: "error", code: "ENOSPC" }, kind: "write" });
  const put = db.put("n", 100);
  const answers = await Promise.allSettled([
    db.update("n", () => undefined),
    db.update("n", () => Promise.reject(new Error("too large"))),
    db.update("n", (old = 0) => put.then(never, () => old + 1)),
  ]);
  const refused = { reason: { code: "BITCASK_DISK_FULL", outcome: "not-applied" } };
  expect(answers).toMatchObject([refused, refused, { value: 2 }]);
});

test("an update function that never returns times out, and blocks no other call", async () => {
  const { fixture, db } = await open();
  const stuck = db.update("n", never);
  expect(await db.update("n", async () => 1)).toBe(1);
  fixture.clock.advance(5000);
  await expect(stuck).rejects.toMatchObject({ code: "BITCASK_TIMEOUT", outcome: "not-applied" });
});

test("an update that hangs on a retry stops blocking later updates, and can be aborted", async () => {
  const { fixture, db } = await open();
  const controller = new AbortController();
  const { signal } = controller;
  let calls = 0;
  const stuck = db.update("n", async () => (++calls === 1 ? 0 : never()), { signal });
  await db.put("n", 1);
  await expect.poll(() => calls).toBe(2);
  const next = db.update("n", (old = 0) => old + 1);
  fixture.clock.advance(50);
  expect(await next).toBe(2);
  controller.abort();
  await expect(stuck).rejects.toMatchObject({ code: "BITCASK_ABORTED", outcome: "not-applied" });
});

test("aborting an update after its write is queued has no effect", async () => {
  const { db } = await open();
  const controller = new AbortController();
  const update = db.update("n", () => 1, { signal: controller.signal });
  controller.abort();
  expect(await update).toBe(1);
});
