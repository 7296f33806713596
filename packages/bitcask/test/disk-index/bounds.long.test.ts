/** The memory, disk space and blocking time of a disk index. */
import { createHash } from "node:crypto";
import { yieldToEventLoop } from "@titan/platform";
import { expect, test } from "vitest";
import { IndexMemory } from "../../src/index.js";
import { PREFETCH } from "../../src/internal/index.js";
import { KeyvBitcask } from "../../src/keyv/index.js";
import { collect, StoreFixture, text } from "../behaviour/store-fixture.js";
import { DISK, fill, idle, indexOf, keyOf, MIB, runsOf } from "./stores.js";

test("stores share one index memory budget, which can shrink while they are idle", async () => {
  const indexMemory = new IndexMemory(64 * MIB);
  const benches = [new StoreFixture(), new StoreFixture(), new StoreFixture()];
  const stores = await Promise.all(
    benches.map((fixture) => fixture.open({ index: "disk", sync: "never", indexMemory })),
  );
  const longKey = (key: number) => `${key}`.padEnd(500);
  const write = async (key: number) => Promise.all(stores.map((db) => db.put(longKey(key), "")));
  for (let key = 0; key < 4000; key++) await write(key);
  expect(indexMemory.usedBytes).toBeGreaterThan(6 * MIB);
  indexMemory.resize(4 * MIB);
  for (const fixture of benches) await idle(fixture);
  let peak = 0;
  for (let key = 0; key < 4000; key++) {
    peak = Math.max(peak, indexMemory.usedBytes);
    await write(key);
  }
  expect(peak).toBeLessThan(1.1 * 4 * MIB);
  expect(stores.map((db) => db.stats().keys)).toEqual([4000, 4000, 4000]);
  for (const db of stores) await db.close();
});

test("a burst of writes waits for flushes instead of overfilling the memtable", async () => {
  const fixture = new StoreFixture();
  await using db = await fixture.open({
    index: "disk",
    sync: "never",
    indexMemory: new IndexMemory(4 * MIB),
  });
  let peak = 0;
  fixture.fileSystem.onOperation = () => {
    peak = Math.max(peak, indexOf(db).memtableBytes);
  };
  await Promise.all(Array.from({ length: 50_000 }, (_, key) => db.put(keyOf(key), "")));
  fixture.fileSystem.onOperation = undefined;
  expect(peak).toBeLessThan(2.2 * MIB);
});

test("long-lived snapshots and scans spill their index entries to temporary files", async () => {
  const fixture = new StoreFixture();
  await using db = await fixture.open(DISK);
  const held = [];
  for (let round = 0; round < 10; round++) {
    await fill(db, 1000, `${round}`);
    await db.delete(keyOf(500 + round));
    const scan = db.entriesSync({ reverse: round % 2 === 1 });
    held.push({ round, scan, first: scan.next().value, snapshot: db.snapshot() });
  }
  await fill(db, 1000, "last");
  await db.merge();
  expect(indexOf(db).memtableBytes).toBe(0);
  for (const { round, scan, first, snapshot } of held) {
    const rows = [first, ...scan].map(({ key, value }) => `${text(key)}=${text(value)}`);
    const all = Array.from({ length: 1000 }, (_, key) => `${keyOf(key)}=${round}`);
    expect(round % 2 === 1 ? rows.reverse() : rows).toEqual(all.toSpliced(500 + round, 1));
    const values = await snapshot.getMany([keyOf(500 + round), keyOf(81)]);
    expect(values.map(text)).toEqual([undefined, `${round}`]);
    snapshot.release();
  }
  await idle(fixture);
  expect(runsOf(fixture)).toHaveLength(indexOf(db).levels.reduce((sum, { runs }) => sum + runs, 0));
});

test("scans over many tombstones yield to the event loop, and range deletes continue past them", async () => {
  // A flush would drop the tombstones.
  await using db = await new StoreFixture().open({ ...DISK, memtableEntries: 262_144 });
  await fill(db, 20_000);
  await Promise.all(Array.from({ length: 19_996 }, (_, key) => db.delete(keyOf(key + 2))));
  const scan = db.keys({ lt: keyOf(10_000), reverse: true });
  const rows = Promise.all([scan.next(), scan.next(), scan.next()]);
  expect(await Promise.race([rows, yieldToEventLoop()])).toBeUndefined();
  expect((await rows).map(({ value }) => text(value))).toEqual([keyOf(1), keyOf(0), undefined]);
  await db.put(keyOf(5000), "");
  const results = [db.put(keyOf(15_000), ""), db.deleteRange({ prefix: "" })];
  expect(await Promise.all(results)).toEqual([undefined, 6]);
});

test.each(["deleted", "expired"])("%s keys free their space in the disk index", async (how) => {
  const fixture = new StoreFixture();
  await using db = await fixture.open(DISK);
  await fill(db, 5000, "v", { ttlMs: 1000 });
  if (how === "deleted") await db.deleteRange({ prefix: "" });
  else fixture.clock.advance(1000);
  await db.merge();
  await idle(fixture);
  expect(db.stats()).toMatchObject({ keys: 0, liveBytes: 0, index: { diskBytes: 0 } });
});

test("after a prefetch on a slow disk, lookups need no disk reads", async () => {
  const fixture = new StoreFixture();
  await using db = await fixture.open(DISK);
  await fill(db, 10_000);
  await db.merge({ all: true });
  let nowMs = 0;
  fixture.clock.monotonicMs = () => nowMs++;
  for (let key = 0; key < 7000; key += 100) db.has(keyOf(key));
  const keys = [keyOf(8500), keyOf(9900)];
  await db[PREFETCH]([...keys, "\ud800"]);
  const before = fixture.fileSystem.operationCount;
  expect(keys.map((key) => db.has(key))).toEqual([true, true]);
  expect(fixture.fileSystem.operationCount).toBe(before);
});

test("closing abandons a slow background merge", async () => {
  const fixture = new StoreFixture();
  const before = await fixture.open({ ...DISK, autoMerge: false, dataFileMaxBytes: 100_000 });
  for (const count of [4000, 3000]) await fill(before, count);
  await before.close();
  const events: string[] = [];
  const db = await fixture.open({ onEvent: ({ type }) => void events.push(type) });
  let nowMs = 0;
  fixture.clock.monotonicMs = () => (nowMs += 100);
  await db.close();
  expect(new Set(events)).toEqual(new Set(["merge-begun", "merge-failed"]));
  await using again = await fixture.open();
  expect(await collect(again.values())).toHaveLength(4000);
});

test("a disk full of small values can be emptied through a scan", async () => {
  const fixture = new StoreFixture(undefined, { capacityBytes: 3 * MIB });
  const options = { ...DISK, memtableEntries: 262_144 };
  const full = await fixture.open(options);
  const refused = { code: "BITCASK_DISK_FULL", outcome: "not-applied" };
  await expect(fill(full, 100_000, "v".repeat(100))).rejects.toMatchObject(refused);
  const { keys } = full.stats();
  await full.close();
  await using db = await fixture.open(options);
  expect(db.stats().keys).toBe(keys);
  await Object.assign(new KeyvBitcask(db), { ownsAllKeys: true }).clear();
  await db.merge();
  await idle(fixture);
  await db.put("new", new Uint8Array(2 * MIB));
  expect(db.stats().keys).toBe(1);
});

test.each([
  { mebibytes: 4, keyBytes: 32, value: "" },
  { mebibytes: 4, keyBytes: 128, value: "" },
  { mebibytes: 7, keyBytes: 128, value: "x" },
])("clear() empties a full disk whose index is as large as its data: %o", async (sizes) => {
  const capacityBytes = sizes.mebibytes * MIB;
  const fixture = new StoreFixture(undefined, { capacityBytes });
  await using db = await fixture.open({ index: "disk", sync: "never" });
  let count = 0;
  const put = () => {
    const key = createHash("sha512").update(`${count++}`).digest("hex").slice(0, sizes.keyBytes);
    return { type: "put" as const, key, value: sizes.value };
  };
  const overfill = async () => {
    for (let batch = 0; batch < 1000; batch++) await db.batch(Array.from({ length: 100 }, put));
  };
  await expect(overfill()).rejects.toMatchObject({ code: "BITCASK_DISK_FULL" });
  await Object.assign(new KeyvBitcask(db), { ownsAllKeys: true }).clear();
  expect(await collect(db.keys())).toEqual([]);
  await db.merge();
  await idle(fixture);
  await db.put("new", new Uint8Array(capacityBytes / 2));
});

test("keys can be deleted after another program has filled the disk", async () => {
  const fixture = new StoreFixture();
  const before = await fixture.open(DISK);
  await fill(before, 5000);
  await before.close();
  fixture.fileSystem.capacityBytes = fixture.fileSystem.snapshot().usedBytes();
  await using db = await fixture.open(DISK);
  expect(await db.deleteRange({ lt: keyOf(500) })).toBe(500);
});
