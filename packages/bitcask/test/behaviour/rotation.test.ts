import { expect, test } from "vitest";
import type { Bitcask } from "../../src/index.js";
import { StoreFixture } from "./store-fixture.js";

const SMALL_FILES = { dataFileMaxBytes: 4096, autoMerge: false };

/** A store with many files behind it, whose active file holds `count` records, each synced. */
async function withFreshFile(fixture: StoreFixture, count: number): Promise<Bitcask> {
  const db = await fixture.open(SMALL_FILES);
  for (let index = 0; index < 1000; index++) await db.put(`key-${index}`, `value ${index}`);
  const files = db.stats().files.length;
  while (db.stats().files.length === files) await db.put("filler", "x".repeat(100));
  for (let index = 1; index < count; index++) await db.put(`late-${index}`, "acknowledged");
  return db;
}

function activeFile(fixture: StoreFixture): string {
  const names = fixture.names().filter((name) => name.endsWith(".data"));
  return fixture.path(names.sort().at(-1) as string);
}

test("corruption in a new active file's first record is refused, rather than truncated", async () => {
  const fixture = new StoreFixture();
  await withFreshFile(fixture, 6);
  fixture.kill();
  fixture.fileSystem.flipBit(activeFile(fixture), 64 + 30, 3);
  await expect(fixture.open(SMALL_FILES)).rejects.toMatchObject({
    code: "BITCASK_CORRUPT",
    offset: 64,
  });
});

test("a file counts as sealed only once the manifest says so: until then merges leave it alone", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open(SMALL_FILES);
  const activeCounts: number[] = [];
  const rename = fixture.fileSystem.rename.bind(fixture.fileSystem);
  fixture.fileSystem.rename = (from, to) => {
    activeCounts.push(db.stats().files.filter(({ isActive }) => isActive).length);
    return rename(from, to);
  };
  for (let index = 0; index < 200; index++) await db.put(`key-${index}`, "x".repeat(50));
  fixture.fileSystem.rename = rename;
  expect(db.stats().files.length).toBeGreaterThan(2);
  expect(new Set(activeCounts)).toEqual(new Set([1]));
  await db.close();
});

test("no data file exceeds the size limit, however many writes are concurrent", async () => {
  for (const sync of ["always", "never"] as const) {
    const fixture = new StoreFixture();
    const db = await fixture.open({ ...SMALL_FILES, sync });
    const calls: Promise<unknown>[] = [];
    for (let index = 0; index < 3000; index++) {
      calls.push(db.put(`key-${index % 700}`, "x".repeat(index % 120)));
      if (index % 7 === 0) calls.push(db.delete(`key-${(index * 5) % 700}`));
      // As if others had begun a file in between: what was planned for the old one meets a new one.
      if (index % 1000 === 500) calls.push(db.merge());
    }
    await Promise.all(calls);
    const sizes = db.stats().files.map(({ bytes }) => bytes);
    expect(sizes.length).toBeGreaterThan(10);
    expect(Math.max(...sizes)).toBeLessThanOrEqual(SMALL_FILES.dataFileMaxBytes);
    await db.close();
  }
});

test("a record that exceeds the file size limit gets a file of its own", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open(SMALL_FILES);
  const large = new Uint8Array(10_000);
  const small = Array.from({ length: 40 }, (_, index) => db.put(`small-${index}`, "x"));
  await Promise.all([db.put("large", large), ...small, db.put("larger", large)]);
  const sizes = db.stats().files.map(({ bytes }) => bytes);
  const beyond = sizes.filter((bytes) => bytes > SMALL_FILES.dataFileMaxBytes);
  expect(beyond).toHaveLength(2);
  expect(Math.max(...sizes)).toBeLessThan(64 + 24 + "larger".length + large.length + 1);
  await db.close();
});
