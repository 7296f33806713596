/** Tables that stay in the image until they are needed. */
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { expect, test } from "vitest";
import type { Bitcask } from "../../src/index.js";
import { IMAGE, keyOf, onOwnDisk, options, shown } from "./imaged-store.js";
import { type StoreFixture, text } from "./store-fixture.js";

/** Counts reads of the image from now on, and their bytes. */
function imageReads(fixture: StoreFixture): { count: number; bytes: number } {
  const reads = { count: 0, bytes: 0 };
  fixture.fileSystem.onOperation = ({ kind, path, length }) => {
    if (kind !== "read" || !path.endsWith(IMAGE)) return;
    reads.count += 1;
    reads.bytes += length ?? 0;
  };
  return reads;
}

/** Lets the background come to its end: far more turns than the image has blocks. */
async function settle(): Promise<void> {
  for (let turn = 0; turn < 200; turn += 1) await yieldToEventLoop();
}

/** Reads keys until one cannot be read. @returns the error */
function firstFailure(db: Bitcask): unknown {
  for (let index = 0; index < 18_000; index++) {
    try {
      db.has(keyOf(index));
    } catch (error) {
      return error;
    }
  }
  return undefined;
}

test("a lookup reads only the blocks of the index image that it needs, and each only once", async () => {
  const { fixture } = await onOwnDisk();
  const db = await fixture.open(options);
  const reads = imageReads(fixture);
  expect(text(db.getSync(keyOf(1)))).toBe("later 1");
  expect(reads.count).toBeGreaterThan(0);
  expect(reads.count).toBeLessThanOrEqual(3);
  const { count } = reads;
  expect(text(db.getSync(keyOf(1)))).toBe("later 1");
  expect(reads.count).toBe(count);
  await settle();
  // Nobody has written: the rest may stay where it is.
  expect(reads.count).toBe(count);
  await db.close();
});

test("a lookup of a long key reads only the image blocks with its hash slot, record and suffix", async () => {
  const { fixture } = await onOwnDisk();
  const db = await fixture.open(options);
  const reads = imageReads(fixture);
  expect(text(db.getSync(keyOf(5)))).toBe("later 5");
  // A segment of the hash table, 128 records, and the end of the key, which may lie across two pieces.
  expect(reads.bytes).toBeGreaterThan(65_536 + 4096);
  expect(reads.bytes).toBeLessThanOrEqual(65_536 + 5120 + 2 * 4096);
  await db.close();
});

test("after the first write, the rest of the image is loaded in the background and released", async () => {
  const { fixture, seen } = await onOwnDisk();
  const db = await fixture.open(options);
  const before = fixture.fileSystem.openHandleCount;
  await db.put(keyOf(1), "later 1");
  const reads = imageReads(fixture);
  for (let index = 1; index < 400; index += 7) {
    await db.put(`meanwhile ${index}`, "1");
    expect(await db.delete(`meanwhile ${index}`)).toBe(true);
  }
  await settle();
  expect(reads.count).toBeGreaterThan(0);
  expect(fixture.fileSystem.openHandleCount).toBe(before - 1);
  const { entries } = shown(db) as { entries: unknown };
  expect(entries).toEqual((seen as { entries: unknown }).entries);
  await db.close();
});

test("a store that is closed immediately after its first write loses no data", async () => {
  for (const indexImage of [true, false]) {
    const { fixture, seen } = await onOwnDisk();
    const db = await fixture.open({ ...options, indexImage });
    await db.put("one more", "1");
    await db.close();
    expect(fixture.fileSystem.openHandleCount).toBe(0);
    const again = await fixture.open(options);
    expect(again.stats().keys).toBe((seen as { keys: number }).keys + 1);
    await again.delete("one more");
    const { entries } = shown(again) as { entries: unknown };
    expect(entries).toEqual((seen as { entries: unknown }).entries);
    await again.close();
  }
});

test("image corruption stops an open store, and nothing is lost after reopening", async () => {
  for (const readOnly of [false, true]) {
    const { fixture, seen } = await onOwnDisk();
    const db = await fixture.open({ ...options, readOnly });
    const { length } = await fixture.read(IMAGE);
    for (let offset = 64; offset < length; offset += 4000) {
      fixture.fileSystem.flipBit(fixture.path(IMAGE), offset, 3);
    }
    const failure = { code: "BITCASK_CORRUPT", file: fixture.path(IMAGE) };
    expect(firstFailure(db)).toMatchObject(failure);
    // It stays so, also for keys whose part of the index was read before.
    expect(() => db.getSync(keyOf(1))).toThrow(expect.objectContaining(failure));
    if (!readOnly) await expect(db.put("a", "1")).rejects.toMatchObject(failure);
    await db.close().catch(() => undefined);
    expect(fixture.fileSystem.openHandleCount).toBe(0);
    const again = await fixture.open(options);
    expect(shown(again)).toEqual(seen);
    await again.close();
  }
});

test("a disk failure while the index image loads in the background stops the store before any wrong read", async () => {
  const { fixture, seen } = await onOwnDisk();
  const db = await fixture.open(options);
  await db.put(keyOf(1), "later 1");
  fixture.fileSystem.faults.add({
    kind: "read",
    path: /image$/,
    fault: { type: "error", code: "EIO" },
  });
  await settle();
  expect(() => db.getSync(keyOf(2))).toThrow(expect.objectContaining({ code: "BITCASK_CORRUPT" }));
  await db.close().catch(() => undefined);
  const again = await fixture.open(options);
  const { entries } = shown(again) as { entries: unknown };
  expect(entries).toEqual((seen as { entries: unknown }).entries);
  await again.close();
});

test("a scan right after opening loads only the parts of the index that it needs", async () => {
  const { fixture } = await onOwnDisk();
  const db = await fixture.open(options);
  const reads = imageReads(fixture);
  expect([...db.keysSync({ gte: "key-1", limit: 3 })]).toHaveLength(3);
  const { count } = reads;
  expect(count).toBeGreaterThan(0);
  expect([...db.keysSync()].length).toBe(db.stats().keys);
  expect(reads.count).toBeGreaterThan(3 * count);
  await db.close();
});
