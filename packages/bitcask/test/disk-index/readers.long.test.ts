/** Scans, snapshots, long keys and large batches keep to the budget of a disk index. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { expect, onTestFinished, test, vi } from "vitest";
import { MemtableCursor } from "../../src/index/disk/memtable-cursor.js";
import { type Bitcask, IndexMemory } from "../../src/index.js";
import { StoreFixture, text } from "../behaviour/store-fixture.js";
import { DISK, fill, idle, indexOf, keyOf, MIB, runsOf } from "./stores.js";

const small = () =>
  ({ index: "disk", sync: "never", indexMemory: new IndexMemory(4 * MIB) }) as const;

function usedBytes(db: Bitcask): number {
  const { memtableBytes, cacheBytes } = indexOf(db);
  return memtableBytes + cacheBytes;
}

test.each([{}, { encryption: { keyId: 1, key: new Uint8Array(32) } }])(
  "many scans of one memtable keep their snapshots in just two temporary index files: %#",
  async (options) => {
    const fixture = new StoreFixture();
    await using db = await fixture.open({ ...small(), ...DISK, ...options });
    const model = new Map<string, string>();
    const readers = [];
    for (let step = 0; step < 200; step++) {
      const key = keyOf((step * 7) % 60);
      if (step % 5 === 4) await db.delete(key).then(() => model.delete(key));
      else await db.put(key, `${step}`).then(() => model.set(key, `${step}`));
      const reverse = step % 2 === 1;
      const rows = [...model].map((row) => row.join("=")).sort();
      const scan = db.entriesSync({ reverse });
      const first = scan.next().value;
      const snapshot = db.snapshot();
      readers.push({ scan, snapshot, seen: [first], rows: reverse ? rows.reverse() : rows });
    }
    await fill(db, 900, "later");
    await idle(fixture);
    const listed = indexOf(db).levels.reduce((sum, { runs }) => sum + runs, 0);
    expect(runsOf(fixture).length - listed).toBeLessThanOrEqual(4);
    expect(indexOf(db).memtableBytes).toBeLessThan(20_000);
    for (let round = 0; round < 60; round++) {
      for (const { scan, seen } of readers) seen.push(scan.next().value ?? []);
      assert.ok(usedBytes(db) <= 4 * MIB);
    }
    for (const { snapshot, seen, rows } of readers) {
      const shown = seen.flat().map(({ key, value }) => `${text(key)}=${text(value)}`);
      assert.deepEqual(shown, rows);
      const value = rows.find((row) => row.startsWith(keyOf(14)))?.split("=")[1];
      assert.equal(text(snapshot.getSync(keyOf(14))), value);
      snapshot.release();
    }
    await idle(fixture);
    expect(runsOf(fixture)).toHaveLength(listed);
  },
);

test("snapshots of stores that share an index memory budget stay open and within the budget", async () => {
  const indexMemory = new IndexMemory(4 * MIB);
  const stores = await Promise.all(
    Array.from({ length: 8 }, () =>
      new StoreFixture().open({ index: "disk", sync: "never", indexMemory }),
    ),
  );
  const snapshots = [];
  for (const db of stores) {
    for (let key = 0; key < 400; key++) {
      await db.put(keyOf(key).padEnd(2000), "");
      if (key % 50 === 0) snapshots.push({ key, snapshot: db.snapshot() });
      assert.ok(indexMemory.usedBytes <= 4 * MIB);
    }
  }
  for (const { key, snapshot } of snapshots) assert.equal([...snapshot.keysSync()].length, key + 1);
  for (const db of stores) await db.close();
});

test("a burst of long keys stays within the index memory budget", async () => {
  const fixture = new StoreFixture();
  await using db = await fixture.open(small());
  const longKey = (key: number) => createHash("sha1").update(`${key}`).digest("hex").repeat(250);
  let peak = 0;
  fixture.fileSystem.onOperation = () => {
    peak = Math.max(peak, usedBytes(db));
  };
  await Promise.all(Array.from({ length: 600 }, (_, key) => db.put(longKey(key), "")));
  fixture.fileSystem.onOperation = undefined;
  expect(peak).toBeLessThanOrEqual(4 * MIB);
  expect([0, 300, 599, 600].map((key) => db.has(longKey(key)))).toEqual([true, true, true, false]);
});

test("the memtable of a large batch is flushed without waiting for another write", async () => {
  const fixture = new StoreFixture();
  await using db = await fixture.open(small());
  const keys = Array.from({ length: 2000 }, (_, key) => keyOf(key).padEnd(1000));
  await db.putMany(keys.map((key) => ({ key, value: "" })));
  await idle(fixture);
  expect(indexOf(db).memtableBytes).toBe(0);
});

test("polling many queues scans the tombstones of each only once", async () => {
  await using db = await new StoreFixture().open({ ...DISK, memtableEntries: 262_144 });
  const prefixes = Array.from({ length: 40 }, (_, queue) => `${keyOf(queue)}/`);
  for (const prefix of prefixes) {
    const keys = Array.from({ length: 300 }, (_, key) => prefix + keyOf(key));
    await db.putMany(keys.map((key) => ({ key, value: "" })));
    await db.batch(keys.map((key) => ({ type: "delete", key })));
  }
  const poll = () => prefixes.flatMap((prefix) => [...db.keysSync({ prefix })].map(text));
  expect(poll()).toEqual([]);
  const next = vi.spyOn(MemtableCursor.prototype, "next");
  onTestFinished(() => next.mockRestore());
  expect(poll()).toEqual([]);
  expect(next.mock.calls.length).toBeLessThan(40 * 75);
  const added = prefixes.map((prefix) => prefix + keyOf(150));
  await db.putMany(added.map((key) => ({ key, value: "" })));
  expect(poll()).toEqual(added);
});
