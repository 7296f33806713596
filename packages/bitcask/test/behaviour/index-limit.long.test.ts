/** How the index counts its memory against `maxKeydirBytes`. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { Bitcask } from "../../src/index.js";

const MIB = 1024 * 1024;
const OPTIONS = { sync: "never", autoMerge: false } as const;

const keysOf = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, at) => `${prefix}${at}`.padEnd(1000, "-"));

function newDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), "titan-limit-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

async function putAll(db: Bitcask, keys: readonly string[]): Promise<void> {
  for (const key of keys) await db.put(key, "v");
}

async function deleteAll(db: Bitcask, keys: readonly string[]): Promise<void> {
  for (const key of keys) await db.delete(key);
}

test("a store opens if a merge has moved its tombstones behind newer keys", async () => {
  const directory = newDirectory();
  const limits = { maxKeydirBytes: 16 * MIB, dataFileMaxBytes: 64 * MIB, indexImage: false };
  const options = { ...OPTIONS, ...limits, autoMerge: true };
  const large = "x".repeat(MIB);
  {
    await using db = await Bitcask.open(directory, options);
    await putAll(db, keysOf("old", 13_000));
    // These keep the first file from being merged, so its deleted keys need their tombstones.
    for (let at = 0; db.stats().files.length < 3; at++) await db.put(`document ${at}`, large);
    await deleteAll(db, keysOf("old", 13_000));
    while (db.stats().files.length < 4) await db.put("overwritten", large);
    const merged = { completedSteps: 1, isRunning: false };
    await vi.waitFor(() => expect(db.stats().merge).toMatchObject(merged), 30_000);
    await putAll(db, keysOf("new", 13_000));
  }
  await using db = await Bitcask.open(directory, options);
  expect(await db.count({ prefix: "old" })).toBe(0);
  expect(await db.count({ prefix: "new" })).toBe(13_000);
});

test("a store opens if the records that end its keys are loaded last", async () => {
  const directory = newDirectory();
  const options = { ...OPTIONS, indexImage: false };
  {
    await using db = await Bitcask.open(directory, options);
    await putAll(db, [...keysOf("kept", 13_000), ...keysOf("expiring", 20_000)]);
    for (const key of keysOf("expiring", 20_000)) await db.put(key, "v", { ttlMs: 1 });
  }
  await using db = await Bitcask.open(directory, { ...options, maxKeydirBytes: 16 * MIB });
  expect(await db.count({ prefix: "kept" })).toBe(13_000);
});

test("shrinking a small index again and again does not change its count of memory", async () => {
  const directory = newDirectory();
  await using db = await Bitcask.open(directory, OPTIONS);
  await putAll(db, keysOf("lasting", 4_000));
  for (let round = 0; round < 8; round++) {
    await putAll(db, keysOf("brief", 2_000));
    await deleteAll(db, keysOf("brief", 2_000));
    await db.merge({ all: true });
    const { keydirBytes, keydirUsedBytes } = db.stats();
    expect(keydirBytes).toBeGreaterThanOrEqual(keydirUsedBytes);
  }
});
