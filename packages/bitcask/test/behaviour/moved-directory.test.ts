/** A store is its directory, not its path. */
import { mkdtemp, readdir, rename, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { Bitcask } from "../../src/index.js";

const SMALL_FILES = { dataFileMaxBytes: 4096 };
let folder = "";
let directory = "";
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "bitcask-moved-"));
  directory = join(folder, "store");
});
afterEach(() => rm(folder, { recursive: true, force: true }));

/** Enough for several files, with much to merge. */
async function fill(db: Bitcask): Promise<void> {
  for (let count = 0; count < 40; count++) await db.put(`key ${count % 10}`, "x".repeat(500));
}

async function keysIn(path: string): Promise<number> {
  const db = await Bitcask.open(path);
  const { keys, open } = db.stats();
  expect(open.foreignFiles).toEqual([]);
  await db.close();
  return keys;
}

test("a store opened by a relative path keeps working when the working directory changes", async () => {
  const before = process.cwd();
  const opening = Bitcask.open(relative(before, directory), SMALL_FILES);
  process.chdir(folder);
  try {
    const db = await opening;
    await fill(db);
    await db.merge({ all: true });
    await db.checkpoint("copy");
    await db.close();
  } finally {
    process.chdir(before);
  }
  expect([await keysIn(directory), await keysIn(join(folder, "copy"))]).toEqual([10, 10]);
});

// Windows cannot move or delete a directory that is in use.
test.skipIf(process.platform === "win32")(
  "a store follows its renamed directory, and does not touch a new store at the old path",
  async () => {
    const moved = join(folder, "moved");
    const db = await Bitcask.open(directory, SMALL_FILES);
    await db.put("first", "");
    await rename(directory, moved);
    await fill(db);
    await db.merge({ all: true });
    await db.checkpoint(join(folder, "copy"));
    expect(await readdir(folder)).toEqual(["copy", "moved"]);
    const other = await Bitcask.open(directory);
    await other.put("other", "");
    await expect(db.close()).rejects.toThrow("was replaced by other data");
    await expect(Bitcask.open(directory)).rejects.toMatchObject({ code: "BITCASK_LOCKED" });
    await other.put("another", "");
    await other.close();
    const keys = [moved, join(folder, "copy"), directory].map(keysIn);
    expect(await Promise.all(keys)).toEqual([11, 11, 2]);
  },
);

// Windows cannot move or delete a directory that is in use.
test.skipIf(process.platform === "win32")(
  "a store whose directory is deleted fails, and does not touch a new store at that path",
  async () => {
    const db = await Bitcask.open(directory);
    await db.put("old", "");
    await rm(directory, { recursive: true });
    const other = await Bitcask.open(directory);
    await other.put("new", "");
    const names = await readdir(directory);
    const reason = `${directory} was deleted while it was open`;
    await expect(db.put("lost", "")).rejects.toThrow(reason);
    await expect(db.close()).rejects.toThrow(reason);
    expect(await readdir(directory)).toEqual(names);
    await other.close();
    expect(await keysIn(directory)).toBe(1);
  },
);

// Windows cannot move or delete a directory that is in use.
test.skipIf(process.platform === "win32")(
  "closing a store does not recreate its deleted directory",
  async () => {
    const db = await Bitcask.open(directory, { sync: "never" });
    await db.put("old", "");
    await rm(directory, { recursive: true });
    await expect(db.close()).rejects.toThrow("was deleted while it was open");
    expect(await readdir(folder)).toEqual([]);
  },
);
