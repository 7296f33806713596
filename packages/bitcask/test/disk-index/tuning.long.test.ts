import { expect, test } from "vitest";
import { IndexMemory } from "../../src/index.js";
import type { InternalOptions } from "../../src/model/options.js";
import { StoreFixture } from "../behaviour/store-fixture.js";
import { fill, idle, indexOf, keyOf, MIB } from "./stores.js";

const SMALL = { index: "disk", sync: "never", indexMemtableBytes: 65_536 } as const;

/** The statistics after 3,000 keys were written, and as many missing ones looked up. */
async function measure(options: InternalOptions) {
  const fixture = new StoreFixture();
  await using db = await fixture.open({ ...SMALL, ...options });
  await fill(db, 3_000);
  await idle(fixture);
  const before = indexOf(db).filterFalsePositives;
  for (let at = 0; at < 3_000; at++) db.getSync(`${keyOf(at)}x`);
  return { ...indexOf(db), needlessReads: indexOf(db).filterFalsePositives - before };
}

test("the memtable size, the compaction threshold and the filter bits take effect", async () => {
  const eager = await measure({ indexCompactionThreshold: 2, indexFilterBits: 24 });
  const lazy = await measure({ indexCompactionThreshold: 16, indexFilterBits: 2 });
  expect(lazy.flushes).toBeGreaterThanOrEqual(3);
  expect(lazy.compactions).toBe(0);
  expect(eager.compactions).toBeGreaterThan(0);
  expect(eager.needlessReads).toBeLessThan(30);
  expect(lazy.needlessReads).toBeGreaterThan(1_000);
});

test("a large memtable keeps to the budget, and the store opens with other settings", async () => {
  const fixture = new StoreFixture();
  const options = {
    ...SMALL,
    indexMemory: new IndexMemory(4 * MIB),
    indexMemtableBytes: 1024 * MIB,
  };
  const first = await fixture.open({ ...options, indexFilterBits: 32 });
  const keys = Array.from({ length: 3_000 }, (_, at) => keyOf(at).padEnd(1_000));
  for (let at = 0; at < keys.length; at += 100) {
    await Promise.all(keys.slice(at, at + 100).map((key) => first.put(key, "v")));
    expect(indexOf(first).memtableBytes).toBeLessThan(2 * MIB);
  }
  await first.close();
  await using db = await fixture.open({ ...SMALL, indexFilterBits: 1 });
  expect(keys.every((key) => db.has(key))).toBe(true);
});

test.each([
  { indexMemtableBytes: 1_024 },
  { indexFilterBits: 0 },
  { indexFilterBits: 1.5 },
  { indexCompactionThreshold: 1 },
  { indexCompactionThreshold: 17 },
])("the out-of-range index options %o are refused", async (options) => {
  await expect(new StoreFixture().open(options)).rejects.toThrow(RangeError);
});

test("the strategy, the growth, the number of levels and the target rate take effect", async () => {
  const small = { memtableEntries: 256, indexCompactionThreshold: 2 };
  const levelled = { ...small, indexCompactionStrategy: "levelled" } as const;
  expect((await measure(levelled)).levels).toHaveLength(2);
  const deep = await measure({ ...levelled, indexLevelGrowth: 2, indexFalsePositiveRate: 0.001 });
  const flat = await measure({ ...small, indexMaxLevels: 2, indexFalsePositiveRate: 0.5 });
  expect(deep.levels.length).toBeGreaterThan(2);
  expect(flat.levels).toHaveLength(2);
  expect(deep.needlessReads).toBeLessThan(20);
  expect(flat.needlessReads).toBeGreaterThan(1_000);
});

test.each<[object, string]>([
  [{ indexCompactionStrategy: "leveled" }, 'must be "mixed", "levelled" or "size-tiered": leveled'],
  [{ indexLevelGrowth: 1 }, "indexLevelGrowth must be an integer from 2 to 100"],
  [{ indexMaxLevels: 1 }, "indexMaxLevels must be an integer from 2 to 32"],
  [{ indexMaxLevels: "7" }, "indexMaxLevels must be a number"],
  [{ indexFalsePositiveRate: 0.0009 }, "must be from 0.001 to 0.5"],
  [{ indexFalsePositiveRate: 1 }, "must be from 0.001 to 0.5"],
  [{ indexFalsePositiveRate: Number.NaN }, "must be from 0.001 to 0.5"],
  [{ indexFalsePositiveRate: 0.01, indexFilterBits: 11 }, "cannot be combined"],
])("the index options %o are refused with an explanation", async (options, reason) => {
  await expect(new StoreFixture().open(options)).rejects.toThrow(reason);
});
