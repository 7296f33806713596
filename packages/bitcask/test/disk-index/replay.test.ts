import { expect, test, vi } from "vitest";
import { DeferredCounts } from "../../src/index/disk/deferred-counts.js";
import { Memtable } from "../../src/index/disk/memtable.js";
import { Run } from "../../src/index/disk/runs/run.js";
import { StoreFixture } from "../behaviour/store-fixture.js";
import { DISK, fill, idle, keyOf, runsOf } from "./stores.js";

const OPTIONS = { ...DISK, sync: "always", autoMerge: false, countedIndexBytes: 0 } as const;

/** 500 flushed keys; then 100 overwrites, a delete and two new keys that only the log has. */
async function crashed() {
  const fixture = new StoreFixture();
  const first = await fixture.open(OPTIONS);
  await fill(first, 500);
  await first.close();
  const db = await fixture.open(OPTIONS);
  await fill(db, 100, "longer");
  await Promise.all([db.delete(keyOf(400)), db.put("new", "1"), db.put("newer", "2")]);
  await idle(fixture);
  const { liveBytes } = db.stats();
  fixture.cutPower();
  return { fixture, counts: { keys: 501, liveBytes } };
}

test("opening after a crash does no disk index lookups, and stats() is exact immediately", async () => {
  const { fixture, counts } = await crashed();
  using lookups = vi.spyOn(Run.prototype, "get");
  await using db = await fixture.open(OPTIONS);
  expect(lookups).not.toHaveBeenCalled();
  using counted = vi.spyOn(Memtable.prototype, "markCounted");
  expect(db.stats()).toMatchObject(counts);
  expect(counted).toHaveBeenCalledTimes(103);
});

test.each(["close", "merge", "flush"])(
  "a %s right after crash recovery keeps the statistics correct",
  async (step) => {
    const { fixture, counts } = await crashed();
    // Otherwise the counting would end in the background before the step needs it.
    using start = vi.spyOn(DeferredCounts.prototype, "start");
    if (step !== "merge") start.mockResolvedValue();
    const db = await fixture.open(OPTIONS);
    if (step === "merge") expect((await db.merge()).bytesReclaimed).toBeGreaterThan(0);
    if (step === "flush") await Promise.all([1, 2, 3].map(() => fill(db, 100, "LONGER")));
    await db.close();
    await using again = await fixture.open(OPTIONS);
    expect(again.stats()).toMatchObject(counts);
    expect(again.has(keyOf(400))).toBe(false);
  },
);

test("a small index found damaged during crash recovery is rebuilt before open returns", async () => {
  const { fixture, counts } = await crashed();
  for (const name of runsOf(fixture)) fixture.fileSystem.flipBit(fixture.path(name), 20, 0);
  await using db = await fixture.open({ ...OPTIONS, countedIndexBytes: undefined });
  expect(db.stats()).toMatchObject({ ...counts, open: { indexRebuilt: expect.any(String) } });
});
