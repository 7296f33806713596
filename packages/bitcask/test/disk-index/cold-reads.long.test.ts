/** Asynchronous calls on a disk that takes a millisecond for each block that has not been read yet. */
import { yieldToEventLoop } from "@titan/platform";
import { describe, expect, test, vi } from "vitest";
import { ExpirySweep } from "../../src/engine/merge/expiry-sweep.js";
import { RecordReader } from "../../src/engine/read/record-reader.js";
import { LayerMerge } from "../../src/index/disk/layer-merge.js";
import type { Bitcask } from "../../src/index.js";
import type { InternalOptions } from "../../src/model/options.js";
import { collect, StoreFixture, text } from "../behaviour/store-fixture.js";
import { ColdDisk } from "./cold-disk.js";
import { DISK, fill, keyOf } from "./stores.js";

const KEYS = 20_000;
const OPTIONS = { ...DISK, memtableEntries: 8192, autoMerge: false, valueCacheBytes: 0 } as const;
/** Two keys in each of about 100 index blocks. */
const SCATTERED = Array.from({ length: 200 }, (_, at) => keyOf(5000 + ((at * 7331) % 15_000)));

const image = await (async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open(OPTIONS);
  await fill(db, KEYS, "1", { ttlMs: 3_600_000 });
  await db.close();
  return fixture.fileSystem;
})();

/** A store that has found out that its disk is slow. */
async function coldStore(options: InternalOptions = {}) {
  const fixture = new StoreFixture(image.snapshot());
  const disk = new ColdDisk(fixture);
  const db = await fixture.open({ ...OPTIONS, ...options });
  disk.evict();
  for (let key = 0; key < 5000; key += 25) await db.get(keyOf(key));
  disk.evict();
  return { fixture, db, disk };
}

const each = <T>(call: (key: string) => Promise<T>) => Promise.all(SCATTERED.map(call));
const ones = SCATTERED.map(() => "1");

const CALLS: Record<string, (db: Bitcask, fixture: StoreFixture) => Promise<void>> = {
  async getEntry(db) {
    const entries = await Promise.all(SCATTERED.map((key) => db.getEntry(key)));
    expect(entries.map((entry) => entry?.expiresAtMs && text(entry.value))).toEqual(ones);
  },
  async "a snapshot's getMany"(db) {
    using snapshot = db.snapshot();
    await db.put(SCATTERED[0] as string, "new");
    expect((await snapshot.getMany(SCATTERED)).map(text)).toEqual(ones);
  },
  async "a consistent getMany"(db) {
    expect((await db.getMany(SCATTERED, { consistent: true })).map(text)).toEqual(ones);
  },
  async "a scan of keys"(db) {
    const keys = await collect(db.keys({ gte: keyOf(5000), reverse: true }));
    expect(keys.map(text)).toEqual(Array.from({ length: 15_000 }, (_, at) => keyOf(KEYS - 1 - at)));
  },
  async "a scan of values"(db) {
    expect((await collect(db.values({ gt: keyOf(9000), limit: 200 }))).map(text)).toEqual(ones);
  },
  async put(db) {
    await each((key) => db.put(key, "2"));
  },
  async delete(db) {
    for (const key of SCATTERED) expect(await db.delete(key)).toBe(true);
  },
  async deleteRange(db) {
    expect(await db.deleteRange({ gte: keyOf(5000) })).toBe(15_000);
  },
  async increment(db) {
    expect(await each((key) => db.increment(key, 1))).toEqual(ones.map(() => ({ value: 2 })));
  },
  async cas(db) {
    const results = await each((key) => db.cas(key, { expected: { value: "1" }, value: "2" }));
    expect(results).toMatchObject(ones.map(() => ({ applied: true })));
  },
  async take(db) {
    expect(await db.take({ gte: keyOf(9000), limit: 200 })).toHaveLength(200);
  },
  async "concurrent takes"(db) {
    const taken = await each(() => db.take({ gte: keyOf(9000) }));
    expect(taken.flat().map(({ key }) => text(key))).toEqual(ones.map((_, at) => keyOf(9000 + at)));
  },
  async "a txn of deletions"(db) {
    const { answers } = await db.txn({ then: SCATTERED.map((key) => ({ type: "delete", key })) });
    expect(answers).toEqual(ones.map(() => ({ type: "delete", existed: true })));
  },
  async transaction(db) {
    expect((await db.transaction((tx) => tx.getMany(SCATTERED))).map(text)).toEqual(ones);
  },
  async merge(db) {
    expect(await db.merge({ all: true })).toMatchObject({ filesMerged: 1 });
    expect(db.stats()).toMatchObject({ keys: KEYS, deadBytes: 0 });
  },
  async "the expiry sweep"(db, fixture) {
    fixture.clock.advance(7_200_000);
    await db.merge();
    expect(db.stats().keys).toBe(0);
  },
};

describe("on a cold disk", () => {
  test.each(Object.keys(CALLS))(
    "%s blocks the event loop only to sample the disk latency",
    async (name) => {
      const { fixture, db, disk } = await coldStore();
      await CALLS[name]?.(db, fixture);
      expect(disk.pooledReads).toBeGreaterThan(60);
      expect(disk.blockingReads).toBeLessThan(disk.pooledReads / 10);
      await db.close();
    },
  );

  test("a large batch never blocks for many reads in a row", async () => {
    const { db, disk } = await coldStore({ deferCounts: false });
    const keys = Array.from({ length: 4000 }, (_, at) => keyOf((at * 7331) % KEYS));
    let longest = 0;
    const writing = db.batch(keys.map((key) => ({ type: "put", key, value: "2" })));
    const written = writing.then(() => true);
    for (let isDone = false; !isDone;) {
      const before = disk.blockingReads;
      isDone = (await Promise.race([written, yieldToEventLoop()])) === true;
      longest = Math.max(longest, disk.blockingReads - before);
    }
    expect(disk.pooledReads).toBeGreaterThan(128);
    expect(longest).toBeLessThanOrEqual(4);
    await db.close();
  });

  test("calls stay in order behind a call that waits for a disk read", async () => {
    const { db } = await coldStore({ maxWaitingBytes: 1000 });
    const [a, b, c] = SCATTERED as [string, string, string];
    const calls = [db.increment(a, 1), db.put(a, "7"), db.increment(a, 1)];
    expect(await Promise.all(calls)).toEqual([{ value: 2 }, undefined, { value: 8 }]);
    await Promise.all([db.increment(b, 1), db.update(b, (old) => `${text(old)}u`), db.put(b, "x")]);
    await Promise.all([db.increment(c, 1), db.put(c, "y".repeat(2000)), db.put(c, "z")]);
    expect((await db.getMany([b, c])).map(text)).toEqual(["x", "z"]);
    const last = db.increment(keyOf(19_000), 1);
    await db.close();
    expect(await last).toEqual({ value: 2 });
  });

  test("more concurrent takes than the snapshot limit do not invalidate an open scan", async () => {
    const { db } = await coldStore();
    const scan = db.keys({ limit: 2 });
    await scan.next();
    await Promise.all(Array.from({ length: 4200 }, (_, at) => db.take({ prefix: `queue-${at}` })));
    expect(text((await scan.next()).value)).toBe(keyOf(1));
    await db.close();
  });

  test("a step of deleteRange fetches no expired keys beyond its own", async () => {
    const { fixture, db } = await coldStore();
    using _sweep = vi.spyOn(ExpirySweep.prototype, "run").mockResolvedValue();
    fixture.clock.advance(7_200_000);
    using moves = vi.spyOn(LayerMerge.prototype, "next");
    expect(await db.deleteRange({ prefix: "key" })).toBe(0);
    // A step passes its keys to fetch them, to find its end, and to delete.
    expect(moves.mock.calls.length).toBeGreaterThan(KEYS);
    expect(moves.mock.calls.length).toBeLessThan(3.2 * KEYS);
    await db.close();
  });

  test("a txn reads no value that it does not need", async () => {
    const { db } = await coldStore();
    using gets = vi.spyOn(RecordReader.prototype, "getSoon");
    const [a, b, c] = SCATTERED as [string, string, string];
    const result = await db.txn({
      if: [{ key: a, exists: true }],
      then: [
        { type: "delete", key: b },
        { type: "get", key: c },
      ],
    });
    expect(result.succeeded).toBe(true);
    expect(gets.mock.calls.map(([key]) => text(key as Uint8Array))).toEqual([c]);
    await db.close();
  });

  test("a snapshot read in progress completes although the snapshot is released and its files are merged", async () => {
    const { db, disk } = await coldStore();
    const snapshot = db.snapshot();
    await db.merge({ all: true });
    disk.evict();
    const values = snapshot.getMany(SCATTERED);
    snapshot.release();
    expect((await values).map(text)).toEqual(ones);
    await db.close();
  });
});
