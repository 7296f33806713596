import { expect, test, vi } from "vitest";
import { DeferredCounts } from "../../src/index/disk/deferred-counts.js";
import { Memtable } from "../../src/index/disk/memtable.js";
import { Run } from "../../src/index/disk/runs/run.js";
import { Bench } from "../behaviour/bench-store.js";
import { DISK, fill, idle, keyOf, runsOf } from "./stores.js";

const OPTIONS = { ...DISK, sync: "always", autoMerge: false, countedIndexBytes: 0 } as const;

/** 500 flushed keys; then 100 overwrites, a delete and two new keys that only the log has. */
async function crashed() {
  const bench = new Bench();
  const first = await bench.open(OPTIONS);
  await fill(first, 500);
  await first.close();
  const db = await bench.open(OPTIONS);
  await fill(db, 100, "longer");
  await Promise.all([db.delete(keyOf(400)), db.put("new", "1"), db.put("newer", "2")]);
  await idle(bench);
  const { liveBytes } = db.stats();
  bench.cutPower();
  return { bench, counts: { keys: 501, liveBytes } };
}

test("opening after a crash looks up no key in the runs, and stats() is exact at once", async () => {
  const { bench, counts } = await crashed();
  using lookups = vi.spyOn(Run.prototype, "get");
  await using db = await bench.open(OPTIONS);
  expect(lookups).not.toHaveBeenCalled();
  using counted = vi.spyOn(Memtable.prototype, "markCounted");
  expect(db.stats()).toMatchObject(counts);
  expect(counted).toHaveBeenCalledTimes(103);
});

test.each(["close", "merge", "flush"])(
  "a %s right after recovery keeps the counts",
  async (step) => {
    const { bench, counts } = await crashed();
    // Otherwise the counting would end in the background before the step needs it.
    using start = vi.spyOn(DeferredCounts.prototype, "start");
    if (step !== "merge") start.mockResolvedValue();
    const db = await bench.open(OPTIONS);
    if (step === "merge") expect((await db.merge()).bytesReclaimed).toBeGreaterThan(0);
    if (step === "flush") await Promise.all([1, 2, 3].map(() => fill(db, 100, "LONGER")));
    await db.close();
    await using again = await bench.open(OPTIONS);
    expect(again.stats()).toMatchObject(counts);
    expect(again.has(keyOf(400))).toBe(false);
  },
);

test("a small index that the counting finds damaged is rebuilt by the same opening", async () => {
  const { bench, counts } = await crashed();
  for (const name of runsOf(bench)) bench.fileSystem.flipBit(bench.path(name), 20, 0);
  await using db = await bench.open({ ...OPTIONS, countedIndexBytes: undefined });
  expect(db.stats()).toMatchObject({ ...counts, open: { indexRebuilt: expect.any(String) } });
});
