/** Space that nobody asks for: what ran out or was overwritten gives it back by itself. */
import { expect, test } from "vitest";
import { StoreFixture } from "./store-fixture.js";

const KIB = 1024;
const MIB = 1024 * KIB;

/** Bytes of the data files, as they lie on disk. */
function dataBytes({ fileSystem }: StoreFixture): number {
  const paths = fileSystem.paths().filter((path) => path.endsWith(".data"));
  return paths.reduce((sum, path) => sum + fileSystem.contents(path).length, 0);
}

/** Lets time pass, a millisecond with each iteration of the event loop. */
async function until({ clock }: StoreFixture, condition: () => boolean): Promise<void> {
  for (let turn = 0; !condition(); turn++) {
    if (turn > 20_000) throw new Error("it never came to be");
    clock.advance(1);
    await new Promise((resolve) => setImmediate(resolve));
  }
}

const logins = (count: number, ttlMs: number) =>
  Array.from({ length: count }, (_, index) => ({
    type: "put" as const,
    key: `login:${index}`,
    value: "x".repeat(400),
    ttlMs,
  }));

test("expired keys are removed from memory and disk without being accessed", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open({ sync: "never", dataFileMaxBytes: 64 * KIB });
  await db.put("kept", "1");
  for (let round = 0; round < 10; round++) await db.batch(logins(100, 5000 + round));
  await db.batch(logins(1000, 5000));
  expect(db.stats().keys).toBe(1001);
  fixture.clock.advance(6100);
  await until(fixture, () => db.stats().keys === 1);
  await until(fixture, () => dataBytes(fixture) < 130 * KIB);
  await db.close();
  const again = await fixture.open();
  expect(again.stats().keys).toBe(1);
  await again.close();
});

test("an older value of an expired key does not return, whichever file is merged first", async () => {
  const fixture = new StoreFixture();
  const options = { dataFileMaxBytes: 600, autoMerge: false } as const;
  const db = await fixture.open(options);
  await db.put("a", "old and for ever");
  for (let index = 0; index < 10; index++) await db.put(`fill-${index}`, "x".repeat(100));
  await db.put("a", "short-lived", { ttlMs: 100 });
  for (let index = 0; index < 10; index++) await db.put(`more-${index}`, "x".repeat(100));
  fixture.clock.advance(2000);
  await until(fixture, () => db.stats().keys === 20);
  // Only the file of the short-lived value has garbage for now.
  await db.close();
  const merging = await fixture.open({ ...options, autoMerge: true, mergeDeadFraction: 0.05 });
  await until(fixture, () => merging.stats().merge.completedSteps > 0);
  expect(merging.has("a")).toBe(false);
  await merging.close();
  const again = await fixture.open(options);
  expect(again.has("a")).toBe(false);
  await again.close();
});

test("repeatedly overwriting a small state keeps the store small, including its active file", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open({ sync: "never" });
  const state = Buffer.alloc(MIB);
  for (let count = 0; count < 20; count++) await db.put("state", state);
  await until(fixture, () => db.stats().merge.completedSteps > 0);
  await db.close();
  expect(dataBytes(fixture)).toBeLessThan(10 * MIB);
});

test("a writer that outpaces merges is throttled, so disk usage stays bounded", async () => {
  const fixture = new StoreFixture();
  const fileBytes = MIB;
  const db = await fixture.open({ sync: "never", dataFileMaxBytes: fileBytes });
  const value = Buffer.alloc(1000);
  let most = 0;
  for (let round = 0; round < 800; round++) {
    const keys = Array.from({ length: 20 }, (_, index) => `key ${(round * 7 + index * 13) % 300}`);
    await Promise.all(keys.map((key) => db.put(key, value)));
    if (round % 10 > 0) continue;
    most = Math.max(most, dataBytes(fixture) / (2 * db.stats().liveBytes + 4 * fileBytes));
  }
  expect(db.stats().merge.completedSteps).toBeGreaterThan(3);
  expect(most).toBeLessThan(1);
  await db.close();
});

test.each([
  ["sealed files", MIB],
  ["the file that takes writes", 256 * MIB],
])("deleted data is reclaimed from %s even without further writes", async (_, dataFileMaxBytes) => {
  const fixture = new StoreFixture();
  const db = await fixture.open({ sync: "never", dataFileMaxBytes });
  for (let n = 0; n < 30; n++) await db.put(`key-${n}`, Buffer.alloc(400 * KIB));
  for (let n = 0; n < 30; n++) await db.delete(`key-${n}`);
  fixture.clock.advance(2000);
  await until(fixture, () => db.stats().deadBytes < MIB && !db.stats().merge.isRunning);
  expect(dataBytes(fixture)).toBeLessThan(MIB);
  await db.close();
  expect(fixture.clock.timerCount).toBe(0);
});

test("continuous writes delay the merge of deleted data by at most 30 seconds", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open({ sync: "never", dataFileMaxBytes: 64 * KIB });
  await db.put("large", Buffer.alloc(100 * KIB));
  await db.put("tick", "0");
  await db.delete("large");
  for (let second = 0; second < 30; second++) {
    expect(db.stats().merge.completedSteps).toBe(0);
    await db.put("tick", `${second}`);
    fixture.clock.advance(1000);
  }
  const dueMs = fixture.clock.monotonicMs();
  await until(fixture, () => db.stats().merge.completedSteps > 0);
  expect(fixture.clock.monotonicMs() - dueMs).toBeLessThan(500);
  await db.close();
});
