/** A short range of cached text is listed at its first step, without a cursor. */
import assert from "node:assert/strict";
import { expect, onTestFinished, test, vi } from "vitest";
import { Keydir } from "../../src/index/memory/keydir.js";
import { LEAF_RECORDS } from "../../src/index/memory/leaf.js";
import { collect, StoreFixture } from "./store-fixture.js";

const keyOf = (at: number) => `k${String(at).padStart(4, "0")}`;
const numbers = (from: number, length: number) => Array.from({ length }, (_, at) => from + at);
const TEN = { prefix: "k001" };

async function cached(count = 100) {
  const fixture = new StoreFixture();
  const db = (await fixture.open()).view({ values: "json" });
  await db.putMany(numbers(0, count).map((at) => [keyOf(at), at] as const));
  await db.getMany(numbers(0, count).map(keyOf));
  const cursors = vi.spyOn(Keydir.prototype, "cursor");
  onTestFinished(() => cursors.mockRestore());
  return { db, cursors, clock: fixture.clock };
}

test.each([false, true])(
  "range scans miss no key at the boundaries of index leaves (reverse: %s)",
  async (reverse) => {
    const { db, cursors } = await cached(LEAF_RECORDS + 100);
    await db.count();
    const order = (cursors.mock.contexts[0] as Keydir).assertOrdered();
    const edge = order.sortedLeaf(0).count;
    expect(order.leafCount).toBeGreaterThan(1);
    cursors.mockClear();
    for (const at of numbers(edge - 40, 80)) {
      const expected = reverse ? numbers(at, 3).reverse() : numbers(at, 3);
      const bounds =
        at % 2 ? { gte: keyOf(at), lte: keyOf(at + 2) } : { gt: keyOf(at - 1), lt: keyOf(at + 3) };
      const limited = reverse ? { lt: keyOf(at + 3), limit: 3 } : { gte: keyOf(at), limit: 3 };
      assert.deepEqual(await collect(db.values({ ...bounds, reverse })), expected);
      assert.deepEqual(await collect(db.values({ ...limited, reverse })), expected);
    }
    // Only the ranges that reach the end of a leaf need a cursor.
    expect(cursors.mock.calls.length).toBeGreaterThan(3);
    expect(cursors.mock.calls.length).toBeLessThan(12);
  },
);

test.each([0, 1, 31, 32, 33])(
  "a scan with a range or limit of %i keys returns exactly that many",
  async (count) => {
    const { db } = await cached();
    const gte = keyOf(5);
    expect(await collect(db.values({ gte, lt: keyOf(5 + count) }))).toEqual(numbers(5, count));
    expect(await collect(db.values({ gte, limit: count }))).toEqual(numbers(5, count));
  },
);

test("a short scan sees the state at its first next(), and a snapshot's scan sees the snapshot's state", async () => {
  const { db, cursors } = await cached();
  using snapshot = db.snapshot();
  const rows = db.values(TEN);
  await db.delete(keyOf(10));
  expect((await rows.next()).value).toBe(11);
  await Promise.all([db.put(keyOf(12), -1), db.delete(keyOf(13)), db.put(`${keyOf(14)}a`, -1)]);
  expect(await collect(rows)).toEqual(numbers(12, 8));
  expect(cursors).not.toHaveBeenCalled();
  expect(await collect(snapshot.values(TEN))).toEqual(numbers(10, 10));
});

test("keys that expire, are not cached or are not ASCII are listed correctly", async () => {
  const { db, clock } = await cached();
  await db.put(keyOf(10), 10, { ttlMs: 5 });
  await db.putMany([
    ["k002a", 30],
    ["k003é", 40],
  ]);
  await db.getMany([keyOf(10), "k003é"]);
  expect((await collect(db.entries(TEN)))[0]).toEqual({ key: keyOf(10), value: 10, ttlMs: 5 });
  clock.advance(6);
  expect(await collect(db.values(TEN))).toEqual(numbers(11, 9));
  expect(await collect(db.values({ prefix: "k002" }))).toEqual(numbers(20, 11));
  expect(await collect(db.values({ prefix: "k003" }))).toEqual(numbers(30, 11));
});

test.each(["ABORTED", "CLOSED", "DECODE_FAILED"])(
  "a short scan can be ended between two rows with %s",
  async (code) => {
    const { db, cursors } = await cached();
    await db.raw.put(keyOf(11), "{{");
    const abort = new AbortController();
    const rows = db.values({ ...TEN, signal: abort.signal });
    expect((await rows.next()).value).toBe(10);
    expect(cursors).not.toHaveBeenCalled();
    if (code === "ABORTED") abort.abort();
    if (code === "CLOSED") await db.raw.close();
    await expect(rows.next()).rejects.toMatchObject({ code: `BITCASK_${code}` });
    expect((await rows.next()).done).toBe(true);
  },
);

test("scans that repeatedly need a cursor rarely seek the index twice", async () => {
  const { db, cursors } = await cached();
  using attempts = vi.spyOn(Keydir.prototype, "shortRange");
  await db.put(keyOf(29), 29, { ttlMs: 1000 });
  for (let count = 0; count < 100; count++) await collect(db.values({ prefix: "k002" }));
  expect(attempts.mock.calls.length).toBeLessThan(25);
  cursors.mockClear();
  for (let count = 0; count < 100; count++) await collect(db.values(TEN));
  expect(cursors.mock.calls.length).toBeLessThan(16);
});
