import { describe, expect, test } from "vitest";
import type { Transaction } from "../../src/index.js";
import type { InternalOptions } from "../../src/model/options.js";
import { collect, StoreFixture } from "../behaviour/store-fixture.js";
import { openPair, range } from "../shared/rig.js";

const READ_ONLY = { readOnly: true, timeoutMs: 120_000 };
const MISUSED = { code: "BITCASK_TRANSACTION_MISUSED", outcome: "not-applied" };
const valuesOf = async (tx: Transaction, reverse = false): Promise<string[]> =>
  (await collect(tx.entries({ reverse }))).map(({ value }) => value);

async function open(options: InternalOptions = {}) {
  const fixture = new StoreFixture();
  const raw = await fixture.open(options);
  return { fixture, raw, db: raw.view({ values: "string" }) };
}

describe.each([
  ["a memory index", async () => (await open()).db],
  ["a disk index", async () => (await open({ index: "disk" })).db],
  ["a full queue", async () => (await open({ maxQueuedBytes: 100 })).db],
  ["the owner of a shared store", async () => (await openPair()).owner],
  ["a follower", async () => (await openPair()).follower],
])("with %s", (_, openStore) => {
  test("a read-only transaction runs once, and sees all earlier writes but no later ones", async () => {
    const db = await openStore();
    const values = range(100).map((at) => String(100 + at));
    const written = values.map((value) => db.put(`k${value}`, value));
    let runs = 0;
    const seen = await db.transaction(async (tx) => {
      runs += 1;
      await db.putMany(range(100).map((at) => [`k${150 + at}`, "0"] as const));
      await db.delete("k100");
      return [
        await valuesOf(tx),
        await valuesOf(tx, true),
        await Promise.all([tx.getMany(["k100", "k150", "k200", "k100"]), tx.get("k100")]),
        await tx.view({ values: "json" }).get("k199"),
      ];
    }, READ_ONLY);
    await Promise.all(written);
    const many = [["100", "150", undefined, "100"], "100"];
    expect([runs, ...seen]).toEqual([1, values, values.toReversed(), many, 199]);
  });

  test("a write fails a read-only transaction, even if the callback catches the error", async () => {
    const db = await openStore();
    await expect(db.transaction((tx) => tx.put("k", "v"), READ_ONLY)).rejects.toMatchObject(
      MISUSED,
    );
    const caught = db.transaction((tx) => {
      expect(() => tx.view({ values: "json" }).delete("k")).toThrow("read-only transaction");
    }, READ_ONLY);
    await expect(caught).rejects.toMatchObject(MISUSED);
    expect(await db.get("k")).toBeUndefined();
  });
});

test("keys do not expire within a read-only transaction", async () => {
  const { fixture, db } = await open();
  await db.put("k", "v", { ttlMs: 100 });
  const seen = await db.transaction(async (tx) => {
    fixture.clock.advance(200);
    return [await db.get("k"), await tx.get("k"), await valuesOf(tx)];
  }, READ_ONLY);
  expect(seen).toEqual([undefined, "v", ["v"]]);
});

test("a read-only transaction has no limit on reads, and yields to the event loop", async () => {
  const { db } = await open();
  const keys = range(101_000).map(String);
  let hasTurned = false;
  const count = await db.transaction(async (tx) => {
    setImmediate(() => (hasTurned = true));
    return [(await tx.getMany(keys)).length, hasTurned];
  }, READ_ONLY);
  expect(count).toEqual([101_000, true]);
});

test("a timeout or an abort ends a read-only transaction and invalidates its tx", async () => {
  const { fixture, db } = await open();
  let kept: Transaction | undefined;
  const stuck = db.transaction(
    (tx) => {
      kept = tx;
      fixture.clock.advance(50);
      return new Promise(() => {});
    },
    { readOnly: true, timeoutMs: 50 },
  );
  await expect(stuck).rejects.toMatchObject({ code: "BITCASK_TIMEOUT" });
  await expect(kept?.get("k")).rejects.toMatchObject(MISUSED);
  const aborted = db.transaction(() => 1, { readOnly: true, signal: AbortSignal.abort() });
  await expect(aborted).rejects.toMatchObject({ code: "BITCASK_ABORTED" });
  await expect(db.transaction(() => 1, { readOnly: 1 as never })).rejects.toThrow(TypeError);
});

test("a read-only transaction releases its snapshot, and is refused if 4,096 are open", async () => {
  const { db, raw } = await open();
  const others = range(4_095).map(() => raw.snapshot());
  await expect(db.transaction(() => Promise.reject(new Error("no")), READ_ONLY)).rejects.toThrow(
    "no",
  );
  expect(await db.transaction(() => 1, READ_ONLY)).toBe(1);
  others.push(raw.snapshot());
  const refusal = { code: "BITCASK_TOO_MANY_SNAPSHOTS", outcome: "not-applied" };
  await expect(db.transaction(() => 1, READ_ONLY)).rejects.toMatchObject(refusal);
  for (const one of others) one.release();
});

test("a read-only transaction works in a store that was opened read-only", async () => {
  const { fixture, db, raw } = await open();
  await db.put("k", "v");
  await raw.close();
  const reader = (await fixture.open({ readOnly: true })).view({ values: "string" });
  expect(await reader.transaction(valuesOf, READ_ONLY)).toEqual(["v"]);
});

test("a read-only transaction fails if the owner of the shared store changes", async () => {
  const { owner, follower } = await openPair();
  const read = follower.transaction(async (tx) => {
    await owner.put("k", "new");
    await owner.close();
    return tx.get("k");
  }, READ_ONLY);
  await expect(read).rejects.toMatchObject({ code: "BITCASK_SNAPSHOT_GONE" });
});

test("a read-only transaction fills and uses the cache, but never sees a later write there", async () => {
  const { raw, db } = await open();
  await db.putMany([
    ["a", "\uFEFFé"],
    ["b", "1"],
  ]);
  await db.put("c", "1", { ttlMs: 500 });
  const read = async (tx: Transaction) => [await tx.getMany(["a", "b"]), await valuesOf(tx)];
  const first = await db.transaction(read, READ_ONLY);
  await db.get("c");
  const { misses } = raw.stats().cache;
  await db.transaction(async (tx) => {
    expect(await read(tx)).toEqual(first);
    expect(await tx.getEntry("c")).toEqual({ key: "c", value: "1", ttlMs: 500 });
    const bytes = await tx.view({ values: "bytes" }).get("a");
    expect(bytes).toStrictEqual(new TextEncoder().encode("\uFEFFé"));
    expect(raw.stats().cache.misses).toBe(misses);
    await db.put("b", "2");
    expect(await read(tx)).toEqual(first);
  }, READ_ONLY);
});

test("concurrent next() calls on an iterator resolve in order, even across pages", async () => {
  const { db } = await open();
  const values = range(40).map((at) => String(100 + at));
  await db.putMany(values.map((value) => [value, value] as const));
  const rows = await db.transaction((tx) => {
    const entries = tx.entries();
    return Promise.all(range(42).map(() => entries.next()));
  }, READ_ONLY);
  expect(rows.map((row) => row.value?.value)).toEqual([...values, undefined, undefined]);
});
