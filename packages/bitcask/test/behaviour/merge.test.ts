import { expect, test } from "vitest";
import type { Bitcask, BitcaskEvent } from "../../src/index.js";
import { collect, StoreFixture, text } from "./store-fixture.js";

const SMALL_FILES = { dataFileMaxBytes: 4096, sync: "never" } as const;

/** Overwrites ten keys until there are some sealed files with little that is live. */
async function overwrite(db: Bitcask, rounds = 100): Promise<void> {
  for (let round = 0; round < rounds; round++) await db.put(`key-${round % 10}`, `value ${round}`);
}

async function expectNewest(db: Bitcask, rounds = 100): Promise<void> {
  const rows = await collect(db.entries());
  expect(rows.map(({ value }) => text(value))).toEqual(
    Array.from({ length: 10 }, (_, index) => `value ${rounds - 10 + index}`),
  );
}

async function until(condition: () => boolean): Promise<void> {
  for (let turn = 0; !condition(); turn++) {
    if (turn > 10_000) throw new Error("it never came to be");
    await new Promise((resolve) => setImmediate(resolve));
  }
}

test("a background merge reports its start, progress and end", async () => {
  const events: BitcaskEvent[] = [];
  const fixture = new StoreFixture();
  const db = await fixture.open({ ...SMALL_FILES, onEvent: (event) => events.push(event) });
  await overwrite(db, 300);
  await until(() => events.some(({ type }) => type === "merge-ended"));
  const [begun, ended] = events;
  expect(begun).toMatchObject({ type: "merge-begun" });
  expect(ended).toMatchObject({ type: "merge-ended", bytesReclaimed: expect.any(Number) });
  expect(db.stats().merge.completedSteps).toBeGreaterThan(0);
  await expectNewest(db, 300);
  await db.close();
});

test("an onEvent listener that throws does not affect a merge", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open({
    ...SMALL_FILES,
    onEvent: () => {
      throw new Error("not my day");
    },
  });
  await overwrite(db);
  await db.merge();
  await expectNewest(db);
  await db.close();
});

test("a damaged file is left as it is, and the others are merged", async () => {
  const events: BitcaskEvent[] = [];
  const fixture = new StoreFixture();
  const options = { ...SMALL_FILES, autoMerge: false };
  const db = await fixture.open({ ...options, onEvent: (event) => events.push(event) });
  await overwrite(db, 600);
  const before = db.stats().files.length;
  const damaged = fixture.path("0000000002.data");
  fixture.fileSystem.flipBit(damaged, 1000, 0);
  await expect(db.merge()).rejects.toMatchObject({ code: "BITCASK_CORRUPT", file: damaged });
  const ids = db.stats().files.map(({ id }) => id);
  expect(ids).toContain(2);
  expect(ids.length).toBeLessThan(before);
  expect(events.map(({ type }) => type)).toEqual([
    "merge-begun",
    "merge-failed",
    "merge-begun",
    "merge-ended",
  ]);
  await expectNewest(db, 600);
  await db.close();
});

test("a damaged file does not prevent background merges of the other files", async () => {
  const fixture = new StoreFixture();
  const filled = await fixture.open({ ...SMALL_FILES, autoMerge: false });
  await overwrite(filled, 300);
  await filled.close();
  fixture.fileSystem.flipBit(fixture.path("0000000002.data"), 1000, 0);
  const failures: unknown[] = [];
  const onEvent = (event: BitcaskEvent) => {
    if (event.type === "merge-failed") failures.push(event.error);
  };
  const db = await fixture.open({ ...SMALL_FILES, onEvent });
  await until(() => db.stats().merge.completedSteps > 0);
  await overwrite(db, 600);
  await until(() => db.stats().files.length <= 3);
  expect(failures.length).toBe(1);
  expect(db.stats().files.map(({ id }) => id)).toContain(2);
  await expectNewest(db, 600);
  await db.close();
});

test("with little free space, files are merged one at a time, starting with those that have no live data", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open({ ...SMALL_FILES, autoMerge: false });
  await db.put("old", "x".repeat(2000));
  await db.put("kept", "x".repeat(1500));
  await overwrite(db, 300);
  const before = db.stats().files.length;
  // Room for a manifest, but not for what one step over all files would write.
  fixture.fileSystem.capacityBytes = fixture.fileSystem.snapshot().usedBytes() + 1500;
  await db.merge().catch(() => undefined);
  expect(db.stats().files.length).toBeLessThan(before);
  fixture.fileSystem.capacityBytes = Number.POSITIVE_INFINITY;
  await db.merge();
  expect(text(db.getSync("old"))).toBe("x".repeat(2000));
  await db.close();
});

test("a background merge that failed on a full disk is retried automatically", async () => {
  const fixture = new StoreFixture();
  const filled = await fixture.open({ ...SMALL_FILES, autoMerge: false });
  await overwrite(filled, 300);
  await filled.close();
  const fault = { type: "error", code: "ENOSPC" } as const;
  const path = /\.(data|hint)\.tmp$|manifest\.tmp$/;
  const failures: unknown[] = [];
  const onEvent = (event: BitcaskEvent) => {
    if (event.type === "merge-failed") failures.push(event.error);
  };
  const db = await fixture.open({ ...SMALL_FILES, mergesBeforeWrites: false, onEvent });
  const mend = fixture.fileSystem.faults.add({ kind: "create", path, fault, times: 1000 });
  await until(() => failures.length > 0);
  mend();
  fixture.clock.advance(10_000);
  await until(() => db.stats().merge.completedSteps > 0);
  await expectNewest(db, 300);
  await db.close();
});
