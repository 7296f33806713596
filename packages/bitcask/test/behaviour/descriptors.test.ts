/** `maxOpenFiles`, and a process that runs out of descriptors. */
import { expect, test } from "vitest";
import { DISK, fill, keyOf } from "../disk-index/stores.js";
import { collect, StoreFixture, text } from "./store-fixture.js";

/** Records the most handles that were open at any operation. */
function watchHandles({ fileSystem }: StoreFixture): { peak: number } {
  const seen = { peak: 0 };
  fileSystem.onOperation = () => {
    seen.peak = Math.max(seen.peak, fileSystem.openHandleCount);
  };
  return seen;
}

test("data files, disk index files and files being written all count toward maxOpenFiles", async () => {
  const fixture = new StoreFixture();
  const seen = watchHandles(fixture);
  const limits = { maxOpenFiles: 16, dataFileMaxBytes: 1024, memtableEntries: 32 };
  await using db = await fixture.open({ ...DISK, ...limits });
  await fill(db, 600);
  const work = [db.merge({ all: true }), collect(db.backup()), db.checkpoint("/data/copy")];
  const [values] = await Promise.all([collect(db.values()), ...work]);
  expect(values).toHaveLength(600);
  expect(seen.peak).toBeLessThanOrEqual(16);
});

test("concurrent reads of large values from many files stay within maxOpenFiles", async () => {
  const fixture = new StoreFixture();
  await using db = await fixture.open({ sync: "never", maxOpenFiles: 16, dataFileMaxBytes: 1024 });
  const keys = Array.from({ length: 40 }, (_, key) => keyOf(key));
  for (const key of keys) await db.put(key, key.padEnd(100_000));
  const seen = watchHandles(fixture);
  const values = await db.getMany(keys);
  expect(values.map((value) => text(value)?.trim())).toEqual(keys);
  expect(seen.peak).toBeLessThanOrEqual(16);
});

test("a process with fewer descriptors than maxOpenFiles goes on writing and reading", async () => {
  const fixture = new StoreFixture(undefined, { maxOpenHandles: 12 });
  await using db = await fixture.open({ ...DISK, dataFileMaxBytes: 1024, memtableEntries: 32 });
  await fill(db, 600);
  await db.merge({ all: true });
  expect(await collect(db.values())).toHaveLength(600);
});

test("without a free file descriptor, reads fail instead of reporting keys as missing", async () => {
  const fixture = new StoreFixture();
  const before = await fixture.open({ ...DISK, dataFileMaxBytes: 1024, autoMerge: false });
  await fill(before, 600);
  await before.close();
  await using db = await fixture.open({ autoMerge: false });
  fixture.fileSystem.maxOpenHandles = 0;
  const refused = { code: "BITCASK_TOO_MANY_FILES" };
  const onDamage = (): void => {};
  await expect(db.getMany([keyOf(1)], { onDamage })).rejects.toMatchObject(refused);
  await expect(collect(db.entries({ onDamage }))).rejects.toMatchObject(refused);
  fixture.fileSystem.maxOpenHandles = 8;
  await expect(fixture.open({ readOnly: true })).rejects.toThrow("open the store for writing");
  expect(text(await db.get(keyOf(1)))).toBe("v");
});
