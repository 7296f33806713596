import assert from "node:assert/strict";
import { describe, expect, it } from "vitest";
import { BlockCache, DATA, METADATA } from "../../src/index/disk/runs/block-cache.js";
import { FOUND, UNCACHED } from "../../src/index/disk/runs/run.js";
import { createLocation } from "../../src/index/key-index.js";
import { assertHolds, get, keyOf, nameOf, numbered, Rig } from "./rig.js";

const CORRUPT = { code: "BITCASK_CORRUPT" };

describe("a reader of the disk index's sorted runs", () => {
  it("opens without I/O, and prefetches within the descriptor limit", async () => {
    const rig = await Rig.open({ cache: new BlockCache(2 ** 20) });
    await rig.flush(numbered(80));
    const before = rig.disk.operationCount;
    await rig.reopen();
    const keys = [...rig.model.keys()].map(keyOf);
    const results = (): Set<number> =>
      new Set(keys.map((key) => rig.set.getCached(key, createLocation())));
    expect(results()).toEqual(new Set([UNCACHED]));
    expect(rig.disk.operationCount).toBe(before);
    await rig.set.prefetch(keys);
    expect(results()).toEqual(new Set([FOUND]));
    expect(rig.disk.openHandleCount).toBe(3);
  });

  it("answers 99% of lookups of absent keys from the filter alone", async () => {
    const rig = await Rig.open({ memtableEntries: 4096, cache: new BlockCache(2 ** 20) });
    await rig.flush(numbered(8700, 0, 2));
    for (const key of numbered(8000, 1, 2).keys()) assert.equal(get(rig.set, key), undefined);
    expect(rig.tree.stats().filterNegatives).toBeGreaterThan(7920);
  });

  it.each([false, true])("reads a filter at once if it fits, prefetching: %s", async (isAsync) => {
    const rig = await Rig.open({ memtableEntries: 1024, cache: new BlockCache(2 ** 20), keyId: 1 });
    await rig.flush(numbered(3000, 0, 2));
    const misses = [...numbered(12, 1, 2).keys()];
    if (isAsync) await rig.set.prefetch(misses.map(keyOf));
    for (const key of misses) assert.equal(get(rig.set, key), undefined);
    expect(rig.set.runs[0]?.tail.filterPages).toBe(3);
    expect(rig.tree.stats().cacheMisses).toBe(1);
    for (const key of numbered(50, 0, 2).keys()) assert.ok(get(rig.set, key));
  });

  it.each<[string, (rig: Rig, path: string) => Promise<void>]>([
    ["missing", (rig, path) => rig.disk.unlink(path)],
    ["swapped", (rig, path) => rig.disk.rename(rig.files.pathOf(2), path)],
    ["truncated", (rig, path) => rig.disk.openSync(path, "read-write").truncate(100)],
  ])("reports a %s run, and does not compact it in a loop", async (_, spoil) => {
    const rig = await Rig.open();
    await rig.flush(numbered(32));
    await spoil(rig, rig.files.pathOf(1));
    await rig.set.prefetch([keyOf(nameOf(0))]);
    assert.throws(() => get(rig.set, nameOf(0)), CORRUPT);
    const cursor = rig.set.cursor();
    assert.throws(() => cursor.seek(undefined), CORRUPT);
    assert.throws(() => cursor.next(), CORRUPT);
    await rig.flush(numbered(1));
    await rig.tree.compact();
    expect(rig.errors).toMatchObject([CORRUPT]);
  });

  it("reads only the blocks with expired entries, and offers each entry once", async () => {
    const rig = await Rig.open();
    const entries = numbered(50);
    for (const expiresAt of [10, 11, 40])
      entries.set(nameOf(expiresAt), { ...createLocation(), expiresAt });
    await rig.flush(entries);
    const seen: number[] = [];
    const sweep = (time: number): unknown => [
      ...rig.set.due(time, (_, { expiresAt }) => seen.push(expiresAt) > 0),
    ];
    sweep(10);
    expect(rig.tree.stats().cacheMisses).toBe(2);
    sweep(39);
    expect(seen).toEqual([10, 11]);
    expect(rig.set.earliestExpiry).toBe(40);
  });
});

describe("compaction", () => {
  it("moves ascending runs without rewriting them, and frees them once they are deleted", async () => {
    const rig = await Rig.open();
    for (let from = 0; from < 128; from += 8) await rig.flush(numbered(8, from));
    await rig.tree.compact();
    expect(rig.layout.length).toBeGreaterThan(3);
    expect(rig.tree.stats()).toMatchObject({ entriesRewritten: 0, backlogBytes: 0 });
    await rig.flush(new Map([...rig.model.keys()].map((key) => [key, undefined])));
    await rig.tree.compact();
    expect(rig.layout).toEqual([]);
  });

  it.each([1, -1])("combines small flushes of keys in direction %i", async (direction) => {
    const rig = await Rig.open({ memtableEntries: 100 });
    for (let round = 0; round < 32; round++) {
      await rig.flush(numbered(1, 100 + direction * round));
      await rig.tree.compact();
    }
    expect(rig.set.runs).toHaveLength(1);
    assertHolds(rig.set, rig.model);
  });

  it("can continue from an LSM tree that was written with more tiered levels", async () => {
    const rig = await Rig.open({ memtableEntries: 256 });
    for (let round = 0; round < 36; round++) {
      if (round === 32) {
        expect(rig.layout[2]).toHaveLength(2);
        rig.memtableEntries = 4;
        await rig.reopen();
      }
      await rig.flush(numbered(2, round, 50));
      await rig.tree.compact();
    }
    assertHolds(rig.set, rig.model);
  });

  it("compacts new flushes during a full compaction", async () => {
    const rig = await Rig.open();
    await rig.flush(numbered(400));
    await rig.tree.compactAll();
    let isDone = false;
    const full = rig.tree.compactAll().then(() => (isDone = true));
    for (let round = 0; round < 6; round++) await rig.flush(new Map([[nameOf(round), undefined]]));
    expect(rig.layout[0]?.length).toBeLessThan(6);
    expect(isDone).toBe(false);
    await full;
    assertHolds(rig.set, rig.model);
  });

  it("re-encrypts every run with the current key", async () => {
    const rig = await Rig.open();
    await rig.flush(numbered(20));
    for (rig.keyId of [1, 2]) {
      await rig.reopen();
      await rig.tree.compactAll();
      for (const { id, keyId } of rig.layout.flat(2)) {
        expect(keyId).toBe(rig.keyId);
        expect(Buffer.from(rig.disk.contents(rig.files.pathOf(id))).includes("key-")).toBe(false);
      }
      assertHolds(rig.set, rig.model);
    }
  });
});

describe("the block cache", () => {
  it("keeps filters cached under heavy data reads, and stays within a changing memory budget", () => {
    const cache = new BlockCache(2 ** 21);
    for (let block = 0; block < 300; block++) cache.publish(cache.take(), 1, block, METADATA);
    for (let block = 0; block < 2000; block++) cache.publish(cache.take(), 2, block, DATA);
    for (let block = 0; block < 300; block++) assert.ok(cache.find(1, block) >= 0);
    for (const bytes of [600_000, 50_000, 900_000]) {
      cache.resize(bytes);
      expect(cache.allocatedBytes).toBeLessThanOrEqual(bytes);
      for (let block = 0; block < 500; block++) cache.publish(cache.take(), bytes, block, DATA);
      expect(cache.allocatedBytes).toBeLessThanOrEqual(bytes);
      expect(cache.allocatedBytes).toBeGreaterThan(bytes / 2);
    }
  });
});
