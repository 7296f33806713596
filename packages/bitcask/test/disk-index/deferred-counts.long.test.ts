/** Puts that leave the lookup of the old entry for later. */
import { expect, test, vi } from "vitest";
import { Run } from "../../src/index/disk/runs/run.js";
import { RunFiles } from "../../src/index/disk/runs/run-files.js";
import { type Bitcask, verify } from "../../src/index.js";
import type { InternalOptions } from "../../src/model/options.js";
import { DIRECTORY, StoreFixture, text } from "../behaviour/store-fixture.js";
import { DISK, fill, idle, keyOf, MIB, runsOf } from "./stores.js";

const OPTIONS = { ...DISK, memtableEntries: 4096, countedIndexBytes: 0, autoMerge: false } as const;

/** A store with 2,000 keys in runs and nothing in its cache. */
async function reopened(options: InternalOptions = {}) {
  const fixture = new StoreFixture();
  const first = await fixture.open(OPTIONS);
  await fill(first, 2000);
  const recordBytes = first.stats().liveBytes / 2000;
  await first.close();
  return { fixture, recordBytes, db: await fixture.open({ ...OPTIONS, ...options }) };
}

const overwrite = (db: Bitcask, count: number, value = "w") =>
  db.batch(Array.from({ length: count }, (_, key) => ({ type: "put", key: keyOf(key), value })));

test("an overwrite does no disk index lookup, and stats() is still exact immediately", async () => {
  const { db, recordBytes } = await reopened();
  expect(text(db.getSync(keyOf(1)))).toBe("v");
  using lookups = vi.spyOn(Run.prototype, "get");
  await Promise.all([overwrite(db, 100), overwrite(db, 50, "xy"), db.put("key-000fresh", "")]);
  expect(await db.delete(keyOf(2))).toBe(true);
  expect(lookups).not.toHaveBeenCalled();
  expect(text(db.getSync(keyOf(1)))).toBe("xy");
  expect(await db.delete("key-000fresh")).toBe(true);
  expect(db.stats()).toMatchObject({ keys: 1999, liveBytes: 1999 * recordBytes + 49 });
  await db.close();
});

test("overwrites of neighbouring keys are counted in the background with shared index reads", async () => {
  const { fixture, db } = await reopened();
  await overwrite(db, 2000);
  using reads = vi.spyOn(RunFiles.prototype, "readSync");
  fixture.clock.advance(500);
  await idle(fixture);
  // Four for the tail, the filter and the index, and one read for each step of 256 keys.
  expect(reads).toHaveBeenCalledTimes(4 + 8);
  expect(db.stats().keys).toBe(2000);
  expect(reads).toHaveBeenCalledTimes(4 + 8);
  await db.close();
});

test.each([0, 2])(
  "the store's statistics are correct after a crash that follows %i flushes",
  async (flushes) => {
    const { fixture, db, recordBytes } = await reopened({ memtableEntries: 256 });
    for (let round = 0; round < flushes; round++) await overwrite(db, 300 * (round + 1));
    await overwrite(db, 200, "xy");
    await idle(fixture);
    await db.sync();
    fixture.cutPower();
    const again = await fixture.open(OPTIONS);
    expect(again.stats()).toMatchObject({ keys: 2000, liveBytes: 2000 * recordBytes + 200 });
    await again.close();
    const { fileSystem, clock } = fixture;
    expect(await verify(DIRECTORY, { ports: { fileSystem, clock } })).toMatchObject({
      index: "sound",
    });
  },
);

test("a merge finds the garbage that has not been counted yet", async () => {
  const { db, recordBytes } = await reopened();
  await overwrite(db, 100);
  expect((await db.merge()).bytesReclaimed).toBe(100 * recordBytes);
  expect(db.stats()).toMatchObject({ keys: 2000, deadBytes: 0 });
  await db.close();
});

test("on a full disk, garbage that has not been counted yet is reclaimed", async () => {
  const fixture = new StoreFixture();
  const options = { ...OPTIONS, dataFileMaxBytes: 256 * 1024, mergeSmallFileBytes: 0 };
  const first = await fixture.open(options);
  await fill(first, 400, "v".repeat(2000));
  await first.close();
  await using db = await fixture.open({ ...options, autoMerge: true });
  await overwrite(db, 100);
  await db.delete(keyOf(399));
  fixture.fileSystem.capacityBytes = fixture.fileSystem.snapshot().usedBytes();
  const refused = db.put("large", new Uint8Array(8 * MIB));
  await expect(refused).rejects.toMatchObject({ code: "BITCASK_DISK_FULL" });
  fixture.fileSystem.capacityBytes = Number.POSITIVE_INFINITY;
  for (let look = 0; look < 8; look++) {
    fixture.clock.advance(250);
    await idle(fixture);
  }
  // Only the tombstone may be left.
  expect(db.stats().deadBytes).toBeLessThan(100);
});

test("while stats() is polled, writes keep the counts current", async () => {
  const { fixture, db } = await reopened();
  await overwrite(db, 1100);
  db.stats();
  using lookups = vi.spyOn(Run.prototype, "get");
  for (const key of [1500, 1501, 1502]) {
    fixture.clock.advance(60_000);
    await db.put(keyOf(key), "w");
    expect(lookups).toHaveBeenCalledTimes(key - 1499);
    db.stats();
  }
  fixture.clock.advance(120_000);
  await db.put(keyOf(1503), "w");
  expect(lookups).toHaveBeenCalledTimes(3);
  await db.close();
});

test("no write is lost when background key counting finds the index damaged", async () => {
  const events: string[] = [];
  const { fixture, db } = await reopened({ onEvent: ({ type }) => events.push(type) });
  for (const name of runsOf(fixture)) fixture.fileSystem.flipBit(fixture.path(name), 20, 0);
  await overwrite(db, 10);
  fixture.clock.advance(500);
  await idle(fixture);
  expect(events.filter((type) => type === "index-damaged")).toHaveLength(1);
  await db.close();
  await using again = await fixture.open(OPTIONS);
  expect(again.stats()).toMatchObject({ keys: 2000, open: { indexRebuilt: expect.any(String) } });
  expect(text(again.getSync(keyOf(0)))).toBe("w");
});

test.each(["stats()", "the background", "a read"])(
  "index damage found by %s does not increase the key count",
  async (finder) => {
    const { fixture, db } = await reopened();
    for (const name of runsOf(fixture)) fixture.fileSystem.flipBit(fixture.path(name), 20, 0);
    const keys = ["new", ...Array.from({ length: 1000 }, (_, key) => keyOf(2 * key + 1))];
    await db.batch(keys.map((key) => ({ type: "put", key, value: "w" })));
    if (finder === "a read") expect(() => db.getSync(keyOf(0))).toThrow(".run");
    if (finder === "the background") {
      fixture.clock.advance(500);
      await idle(fixture);
    }
    expect(db.stats()).toMatchObject({ keys: 2001, index: { isDamaged: true } });
    expect(db.stats().index?.uncertainKeys).toBeLessThan(500);
    await db.delete(keyOf(1));
    expect(db.stats().keys).toBe(2000);
    await db.close();
    await using again = await fixture.open(OPTIONS);
    expect([again.stats().keys, again.stats().index?.uncertainKeys]).toEqual([2000, undefined]);
  },
);

test("a put in a watched store with expiring keys looks up what it replaces", async () => {
  const fixture = new StoreFixture();
  const first = await fixture.open(OPTIONS);
  await fill(first, 100, "v", { ttlMs: 60_000 });
  await first.close();
  await using db = await fixture.open(OPTIONS);
  using lookups = vi.spyOn(Run.prototype, "get");
  await db.put(keyOf(1), "w");
  expect(lookups).not.toHaveBeenCalled();
  const watch = db.watch({ prefix: "" });
  const change = watch[Symbol.asyncIterator]().next();
  await idle(fixture);
  await db.put(keyOf(2), "w");
  expect(lookups).toHaveBeenCalledOnce();
  expect((await change).done).toBe(false);
});
