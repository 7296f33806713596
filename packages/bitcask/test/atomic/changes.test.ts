/** Costs, bounds and refusals of atomic changes. The model test checks their answers. */
import { expect, test } from "vitest";
import type { Bitcask } from "../../src/index.js";
import { StoreFixture, text } from "../behaviour/store-fixture.js";

const jobs = (count: number) =>
  Array.from({ length: count }, (_, index) => ({ key: `job:${index}`, value: "" }));

const CALLS = Object.entries<(db: Bitcask) => Promise<unknown>>({
  increment: (db) => db.increment("n"),
  update: (db) => db.update("n", (old) => String(Number(text(old) ?? 0) + 1)),
  cas: (db) => db.cas("job:1", { expected: "present", remove: true }),
  expire: (db) => db.expire("job:1", 10),
  take: (db) => db.take({ prefix: "job:" }),
  deleteRange: (db) => db.deleteRange({ prefix: "job:99" }),
});

test.each(CALLS)("1,000 concurrent calls of %s share one fsync", async (_, call) => {
  await using db = await new StoreFixture().open();
  await db.putMany(jobs(1000));
  const before = db.stats().writes.syncs;
  await Promise.all(Array.from({ length: 1000 }, () => call(db)));
  expect(db.stats().writes.syncs - before).toBe(1);
});

test.each(CALLS)("%s is refused by an overloaded, closed or read-only store", async (_, call) => {
  const fixture = new StoreFixture();
  const refusal = (code: string) => ({ code, outcome: "not-applied" });
  const db = await fixture.open({ maxQueuedWrites: 1 });
  const put = db.put("k", "v");
  await expect(call(db)).rejects.toMatchObject(refusal("BITCASK_OVERLOADED"));
  await put;
  await db.close();
  await expect(call(db)).rejects.toMatchObject(refusal("BITCASK_CLOSED"));
  await using reader = await fixture.open({ readOnly: true });
  await expect(call(reader)).rejects.toMatchObject(refusal("BITCASK_READ_ONLY"));
});

test.each(CALLS)("%s has an unknown outcome when its fsync fails", async (_, call) => {
  const fixture = new StoreFixture();
  const db = await fixture.open();
  await db.putMany(jobs(100));
  fixture.fileSystem.faults.add({ fault: { type: "error", code: "EIO" }, kind: "sync" });
  await expect(call(db)).rejects.toMatchObject({ code: "BITCASK_SYNC_FAILED", outcome: "unknown" });
});

test("deleteRange continues over many batches, and close waits for it", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open();
  const puts = db.putMany([...jobs(3000), { key: "other", value: "" }]);
  const [deleted] = await Promise.all([db.deleteRange({ prefix: "job:" }), puts, db.close()]);
  expect(deleted).toBe(3000);
  expect([...(await fixture.open()).view().keysSync()]).toEqual(["other"]);
});

test("entries reserved by take() stay reserved after a merge and a cleanup, but not after a restart", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open();
  const hold = { prefix: "job:", limit: 1000, holdMs: 10 };
  await Promise.all([db.putMany(jobs(1500)), db.take(hold)]);
  await db.put("job:0", "again");
  await db.merge({ all: true });
  expect(await db.take(hold)).toHaveLength(501);
  await db.put("other", "");
  expect(await db.take(hold)).toEqual([]);
  fixture.kill();
  expect(await (await fixture.open()).take(hold)).toHaveLength(1000);
});

test("a take() that would exceed maxHolds is refused until another reservation ends", async () => {
  await using db = await new StoreFixture().open({ maxHolds: 10 });
  await db.putMany(jobs(11));
  const hold = { prefix: "job:", limit: 1000, holdMs: 10 };
  await db.take({ ...hold, limit: 10 });
  await expect(db.take(hold)).rejects.toMatchObject({ code: "BITCASK_OVERLOADED" });
  await db.delete("job:0");
  expect(await db.take(hold)).toHaveLength(1);
});

test("take() stays within maxBatchBytes, and leaves the remaining entries for the next call", async () => {
  await using db = await new StoreFixture().open({ maxBatchBytes: 300 });
  for (const key of "abc") await db.put(key, "x".repeat(100));
  const takes = await Promise.all([1, 2].map(() => db.take({ prefix: "", limit: 3 })));
  expect(takes.map(({ length }) => length)).toEqual([2, 1]);
});

test("ttlMs renews a counter's TTL, and a counter never exceeds the safe integer range", async () => {
  await using db = await new StoreFixture().open();
  await db.increment("n", Number.MAX_SAFE_INTEGER, { ttlMs: 5 });
  await db.increment("n", 0, { ttlMs: 9 });
  expect(db.view().getEntrySync("n")?.ttlMs).toBe(9);
  await expect(db.increment("n")).rejects.toMatchObject({ code: "BITCASK_NOT_A_COUNTER" });
});

test("take and deleteRange are refused by an unordered store", async () => {
  await using db = await new StoreFixture().open({ ordered: false });
  const refusal = { code: "BITCASK_UNORDERED", outcome: "not-applied" };
  await expect(db.take({ prefix: "" })).rejects.toMatchObject(refusal);
  await expect(db.deleteRange({ prefix: "" })).rejects.toMatchObject(refusal);
});

test.each<[string, (db: Bitcask) => Promise<unknown>]>([
  ["needs prefix", (db) => db.deleteRange({ prefix: undefined })],
  ["needs prefix", (db) => db.take(undefined as never)],
  ['no option "limit"', (db) => db.deleteRange({ prefix: "", limit: 1 } as never)],
  ["from 1 to 1000", (db) => db.take({ prefix: "", limit: 1001 })],
  ["holdMs must be", (db) => db.take({ prefix: "", holdMs: 0 })],
  ["number of milliseconds", (db) => db.expire("k", undefined as never)],
  ["ttlMs must be", (db) => db.expire("k", 0)],
  ["delta must be", (db) => db.increment("k", 0.5)],
  ["not both", (db) => db.increment("k", 1, { ttlMs: 1, initialTtlMs: 1 })],
  ["either a value", (db) => db.cas("k", { expected: "present" } as never)],
  ["expected must be", (db) => db.cas("k", { expected: { revision: 1 } as never, value: "" })],
  ["a condition has", (db) => db.txn({ if: [{ key: "k", revision: 1 } as never] })],
  ['no option "else"', (db) => db.txn({ else: [] } as never)],
  ["use ttlMs", (db) => db.update("k", () => "", { ttl: 1 } as never)],
])("a wrong argument is refused with nothing written: %s", async (message, call) => {
  await using db = await new StoreFixture().open();
  await db.put("k", "1");
  await expect(call(db)).rejects.toThrow(message);
  expect(db.stats().writes.records).toBe(1);
});
