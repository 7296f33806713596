/** Merges that a caller waits for, beside others that were asked for or that run in the background. */
import { describe, expect, test } from "vitest";
import type { Bitcask, MergeResult } from "../../src/index.js";
import { StoreFixture } from "./store-fixture.js";

const MIB = 1024 * 1024;

/** Lets the event loop turn, with the clock standing still, until `result` is there. */
async function withoutTime(result: Promise<MergeResult>): Promise<MergeResult> {
  let isOver = false;
  const settled = result.finally(() => {
    isOver = true;
  });
  await turns(20_000, () => isOver);
  if (!isOver) throw new Error("it waits for time to pass");
  return settled;
}

async function turns(count: number, isEnough = () => false): Promise<void> {
  for (let turn = 0; turn < count && !isEnough(); turn++) {
    await new Promise((resolve) => setImmediate(resolve));
  }
}

/** Fills more than a file of 4 MiB, three quarters of it garbage. */
async function fillFile(db: Bitcask, name: string): Promise<void> {
  const value = Buffer.alloc(64 * 1024, name);
  for (let round = 0; round < 70; round++) {
    await db.put(`${name}-${round % 16}`, value, { sync: "never" });
  }
}

test("an awaited merge is not delayed by the rate limit of an earlier one", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open({ dataFileMaxBytes: 4 * MIB });
  await fillFile(db, "a");
  await withoutTime(db.merge());
  expect(db.stats().merge.completedSteps).toBeGreaterThan(0);
  await db.close();
});

test("background merges are rate-limited again once no caller waits", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open({ dataFileMaxBytes: 4 * MIB, autoMerge: false });
  await fillFile(db, "a");
  await withoutTime(db.merge());
  await fillFile(db, "b");
  const hints = () => fixture.names().filter((name) => name.endsWith(".hint")).length;
  const before = hints();
  await turns(2000);
  expect(fixture.clock.timerCount).toBeGreaterThan(0);
  expect(hints()).toBe(before);
  await db.close();
});

test("merge({ all: true }) rewrites every file even if it is called during another merge", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open({ dataFileMaxBytes: 600, autoMerge: false });
  for (let key = 0; key < 30; key++) await db.put(`kept-${key}`, "x".repeat(50));
  for (let round = 0; round < 30; round++) await db.put("key", `value ${round}`);
  const before = db.stats().files.map(({ id }) => id);
  const plain = db.merge();
  const [all, again, joined] = [db.merge({ all: true }), db.merge({ all: true }), db.merge()];
  const first = await plain;
  expect(first.filesMerged).toBeLessThan(before.length);
  expect((await all).filesMerged).toBeGreaterThan(0);
  expect(await again).toEqual(await all);
  expect(await joined).toEqual(await all);
  const after = db.stats().files.map(({ id }) => id);
  expect(after.filter((id) => before.includes(id))).toEqual([]);
  await db.close();
});

test("with a disk latency of 2.5 ms, a writer yields to a merge after each put", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open({ autoMerge: false });
  for (let key = 0; key < 400; key++) await db.put(`key-${key % 300}`, Buffer.alloc(4096));
  let nowMs = fixture.clock.monotonicMs();
  fixture.clock.monotonicMs = () => (nowMs += 2.5);
  const turnsOfPuts = async (count: number) => {
    let [turned, isOver] = [0, false];
    const counting = turns(1000, () => ++turned > 0 && isOver);
    for (let put = 0; put < count; put++) await db.put("key", "value");
    isOver = true;
    await counting;
    return turned;
  };
  const calm = await turnsOfPuts(30);
  const merge = db.merge();
  await turns(1000, () => db.stats().merge.isRunning);
  expect(await turnsOfPuts(30)).toBeGreaterThanOrEqual(30);
  expect(calm).toBeLessThan(30);
  await merge;
  await db.close();
});

describe("a hint file that is being written when a merge is requested", () => {
  /** @returns a store that is reading its first file, and whether it has written that file's hint */
  async function hinting(keys: number) {
    const fixture = new StoreFixture();
    const db = await fixture.open({ dataFileMaxBytes: 2 * MIB, autoMerge: false });
    const written = new Set<string>();
    fixture.fileSystem.onOperation = ({ kind, path }) => {
      if (kind === "write") written.add(path);
    };
    for (let key = 0; db.stats().files.length < 2; key++) {
      await db.put(`key-${key % keys}`, Buffer.alloc(4096));
    }
    await turns(3);
    const isHinted = () => written.has(fixture.path("0000000001.hint.tmp"));
    expect(isHinted()).toBe(false);
    return { fixture, db, isHinted };
  }

  test.each([
    ["is given up if the merge takes its file", 300, 1],
    ["is finished if the merge leaves its file", 1000, 0],
  ])("%s", async (_, keys, filesMerged) => {
    const { db, isHinted } = await hinting(keys);
    expect(await withoutTime(db.merge())).toMatchObject({ filesMerged });
    await db.close();
    expect(isHinted()).toBe(filesMerged === 0);
  });

  test("is written after all if the merge fails", async () => {
    const { fixture, db, isHinted } = await hinting(300);
    const fault = { type: "error", code: "EMFILE" } as const;
    fixture.fileSystem.faults.add({ kind: "create", path: /data\.tmp/, fault });
    await expect(db.merge()).rejects.toMatchObject({ code: "BITCASK_TOO_MANY_FILES" });
    await turns(3);
    await db.close();
    expect(isHinted()).toBe(true);
  });
});

describe("while keys move to a merge's new file", () => {
  /** Merges a store whose bound of garbage is 2.8 MiB, and makes three puts at that moment. */
  async function mergeAfterPuts(deadBytes: number) {
    const db = await new StoreFixture().open({
      dataFileMaxBytes: MIB,
      autoMerge: false,
      sync: "never",
    });
    const put = (number: number) =>
      db.put(String(number % 10_000).padStart(8, "0"), "x".repeat(56));
    for (let number = 0; db.stats().deadBytes < deadBytes;) {
      await Promise.all(Array.from({ length: 500 }, () => put(number++)));
    }
    const merge = db.merge();
    await turns(20_000, () => db.stats().merge.isRunning);
    const fileCount = db.stats().files.length;
    await turns(20_000, () => db.stats().files.length > fileCount);
    // With the new file, dead bytes exceed the bound in any case.
    expect(db.stats().deadBytes).toBeGreaterThan(db.stats().liveBytes + 2 * MIB);
    for (const key of ["a", "b", "c"]) await db.put(key, "value");
    const afterPuts = db.stats().merge;
    expect((await merge).filesCreated).toBe(1);
    await db.close();
    return afterPuts;
  }

  test("that file does not count as garbage, so puts continue below the limit", async () => {
    expect(await mergeAfterPuts(2.3 * MIB)).toMatchObject({ isRunning: true, completedSteps: 0 });
  });

  test("puts wait if garbage exceeds its limit even without counting that file", async () => {
    expect(await mergeAfterPuts(3 * MIB)).toMatchObject({ completedSteps: 1 });
  });
});
