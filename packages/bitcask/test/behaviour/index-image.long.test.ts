/** The image of the index that closing leaves, so that the next open need not build it. */
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { crc32 } from "node:zlib";
import { expect, test, vi } from "vitest";
import { decodeManifest } from "../../src/files/format/manifest.js";
import { HashIndex } from "../../src/index/tables/hash-index.js";
import type { BatchOperation, Bitcask } from "../../src/index.js";
import type { InternalOptions } from "../../src/model/options.js";
import { type OperationKind, SeededRandom } from "../../src/testing/index.js";
import { closedStore, IMAGE, keyOf, onOwnDisk, options, shown } from "./imaged-store.js";
import { StoreFixture, text } from "./store-fixture.js";

test("a closed store reopens from its image with the same data, without reading hints or records", async () => {
  const { fixture, seen } = await onOwnDisk();
  expect(fixture.names()).toContain(IMAGE);
  const reads: string[] = [];
  fixture.fileSystem.onOperation = ({ kind, path }) => {
    if (kind === "open" && path.endsWith(".hint")) reads.push(path);
  };
  const progress: number[] = [];
  const again = await fixture.open({
    ...options,
    onOpenProgress: ({ loadedBytes, totalBytes }) => progress.push(loadedBytes / totalBytes),
  });
  expect(again.stats().open).toMatchObject({
    recordsScanned: 0,
    ignoredHints: [],
    foreignFiles: [],
  });
  expect(reads).toEqual([]);
  expect(progress.at(-1)).toBe(1);
  expect([...progress].sort((a, b) => a - b)).toEqual(progress);
  expect(shown(again)).toEqual(seen);
  expect(fixture.names()).toContain(IMAGE);
  await again.put(keyOf(7), "changed");
  // It stays for the case of a crash.
  await yieldToEventLoop();
  expect(fixture.names()).toContain(IMAGE);
  await again.put("a fresh key", "1");
  await again.delete(keyOf(8));
  await again.merge();
  const later = shown(again);
  await again.close();
  const third = await fixture.open(options);
  expect(third.stats().open.recordsScanned).toBe(0);
  expect(shown(third)).toEqual(later);
  expect(text(third.getSync(keyOf(7)))).toBe("changed");
  await third.close();
});

test("a read-only store opens from the index image and does not delete it", async () => {
  const { fixture, seen } = await onOwnDisk();
  const reader = await fixture.open({ ...options, readOnly: true });
  expect(reader.stats().open).toMatchObject({ recordsScanned: 0, ignoredHints: [] });
  expect(shown(reader)).toEqual(seen);
  await reader.close();
  expect(fixture.names()).toContain(IMAGE);
});

test("after a crash, hints and records are read even if an older image exists", async () => {
  const { fixture } = await onOwnDisk();
  const image = await fixture.read(IMAGE);
  const db = await fixture.open(options);
  await db.put(keyOf(1), "after the image");
  fixture.kill();
  // As if its removal had been lost.
  await fixture.write(IMAGE, image);
  const again = await fixture.open(options);
  expect(text(again.getSync(keyOf(1)))).toBe("after the image");
  // That is how a crash leaves it: no damage to be reported.
  expect(again.stats().open.ignoredHints).toEqual([]);
  expect(again.stats().open.recordsScanned + again.stats().open.hintEntriesLoaded).toBeGreaterThan(
    again.stats().keys,
  );
  await again.close();
});

test("an image is not used with different data files, even if its generation matches", async () => {
  const { fixture, seen, active } = await onOwnDisk();
  const path = `${String(active).padStart(10, "0")}.data`;
  const bytes = await fixture.read(path);
  await fixture.write(path, Buffer.concat([bytes, Buffer.from("a torn tail")]));
  const db = await fixture.open(options);
  expect(db.stats().open.ignoredHints).toMatchObject([
    { reason: "created for a different set of files" },
  ]);
  expect(db.stats().open.tornTail).toMatchObject({ bytes: 11 });
  expect(shown(db)).toEqual(seen);
  await db.close();
});

test("an image that covers more data than the manifest is not used", async () => {
  const { fixture, seen, active } = await onOwnDisk();
  const path = `${String(active).padStart(10, "0")}.data`;
  const bytes = await fixture.read(path);
  await fixture.write(path, Buffer.concat([bytes, Buffer.alloc(26)]));
  const image = await fixture.read(IMAGE);
  await fixture.write(IMAGE, withFileSize(image, { from: bytes.length, to: bytes.length + 26 }));
  const db = await fixture.open(options);
  expect(db.stats().open.ignoredHints).toMatchObject([
    { reason: "created for a different set of files" },
  ]);
  expect(shown(db)).toEqual(seen);
  await db.close();
});

/** The image, sound, with another size for the file that has the size `from`. */
function withFileSize(image: Buffer, { from, to }: { from: number; to: number }): Buffer {
  const bytes = Buffer.from(image);
  const contents = bytes.subarray(Number(bytes.readBigUInt64LE(40)));
  let at = 8;
  while (contents.readDoubleLE(at + 8) !== from) at += 6 * 8;
  contents.writeDoubleLE(to, at + 8);
  bytes.writeUInt32LE(crc32(contents), 56);
  bytes.writeUInt32LE(crc32(bytes.subarray(0, 60)), 60);
  return bytes;
}

test("an empty store can have an index image", async () => {
  const fixture = new StoreFixture();
  const always: InternalOptions = { minImagedKeys: 0 };
  const db = await fixture.open(always);
  await db.close();
  expect(fixture.names()).toContain(IMAGE);
  const again = await fixture.open(always);
  expect(again.stats().open).toMatchObject({ recordsScanned: 0, ignoredHints: [] });
  await again.put("first", "1");
  await again.close();
  const later = await fixture.open(always);
  expect(text(later.getSync("first"))).toBe("1");
  await later.close();
});

test("nothing is written after the clean-close record, even if writing that record is slow", async () => {
  const fixture = new StoreFixture();
  const always: InternalOptions = { minImagedKeys: 0 };
  const db = await fixture.open(always);
  await db.put("short-lived", "1", { ttlMs: 10 });
  fixture.clock.advance(20);
  const delay = (kind: "write" | "create", path: RegExp, milliseconds: number): void => {
    fixture.fileSystem.faults.add({ kind, path, fault: { type: "delay", milliseconds } });
  };
  delay("write", /data$/, 5);
  delay("create", /manifest/, 2000);
  // The write keeps the delete waiting, so that the expiry is evaluated when closing has begun.
  const ended = Promise.all([
    db.put("large", Buffer.alloc(2 * 1024 * 1024)),
    db.delete("short-lived"),
    db.close(),
  ]);
  for (const milliseconds of [5, 0, 1500, 1000]) {
    for (let turn = 0; turn < 20; turn += 1) await yieldToEventLoop();
    fixture.clock.advance(milliseconds);
  }
  await ended;
  expect(fixture.clock.timerCount).toBe(0);
  const { files } = decodeManifest(await fixture.read("manifest"), "manifest");
  for (const { id, durableBytes } of files) {
    const data = await fixture.read(`${String(id).padStart(10, "0")}.data`);
    expect(data.length).toBe(durableBytes);
  }
  expect(fixture.names()).toContain(IMAGE);
  const again = await fixture.open(always);
  expect(again.stats().open).toMatchObject({ ignoredHints: [], tornTail: undefined });
  expect(again.has("short-lived")).toBe(false);
  await again.close();
});

test("damage anywhere in the index image slows down opening, but loses no data", async () => {
  const { fixture, seen } = await onOwnDisk();
  const image = await fixture.read(IMAGE);
  const random = new SeededRandom(3);
  const places = [0, 9, 13, 20, 33, 41, 49, 57, 61, 64, image.length - 1];
  for (let extra = 0; extra < 12; extra++) places.push(random.nextInt(image.length));
  const damaged = places.map((at) => {
    const bytes = Buffer.from(image);
    bytes[at] = (bytes[at] as number) ^ (1 << random.nextInt(8));
    return bytes;
  });
  const cut = [0, 63, 64, 5000, image.length - 1].map((size) => image.subarray(0, size));
  for (const bytes of [...damaged, ...cut]) {
    const copy = new StoreFixture(fixture.fileSystem.snapshot());
    await copy.write(IMAGE, bytes);
    const db = await copy.open({ ...options, readOnly: true });
    expect(db.stats().open.ignoredHints).toHaveLength(1);
    expect(db.stats().keys).toBe((seen as { keys: number }).keys);
    expect(text(db.getSync(keyOf(1)))).toBe("later 1");
    await db.close();
  }
});

test("an unreadable index image or hint file does not prevent the store from opening", async () => {
  const { fixture, seen } = await onOwnDisk();
  const unreadable = (
    copy: StoreFixture,
    kind: OperationKind,
    path: RegExp,
    skip: number,
  ): void => {
    copy.fileSystem.faults.add({ kind, path, skip, fault: { type: "error", code: "EIO" } });
  };
  for (const name of [/image$/, /hint$/]) {
    // Of an image: its first bytes, its header, its contents, its blocks.
    for (const [kind, skip] of [
      ["stat", 0],
      ["open", 0],
      ["read", 0],
      ["read", name.source.startsWith("image") ? 3 : 1],
    ] as const) {
      const copy = new StoreFixture(fixture.fileSystem.snapshot());
      if (name.source.startsWith("hint")) await copy.fileSystem.unlink(copy.path(IMAGE));
      unreadable(copy, kind, name, skip);
      const db = await copy.open(options);
      const [ignored] = db.stats().open.ignoredHints;
      expect(ignored).toMatchObject({ file: name, reason: "it cannot be read (EIO)" });
      expect(db.stats().keys).toBe((seen as { keys: number }).keys);
      expect(text(db.getSync(keyOf(1)))).toBe("later 1");
      await db.close();
      expect(copy.fileSystem.openHandleCount).toBe(0);
    }
  }
});

test("an image with several unreadable pieces is abandoned with the first error", async () => {
  const { fixture, seen } = await onOwnDisk();
  const { faults } = fixture.fileSystem;
  const read = { kind: "read", path: /image$/ } as const;
  faults.add({ ...read, skip: 3, fault: { type: "flip-read", offset: 0, bit: 0 } });
  faults.add({ ...read, skip: 3, fault: { type: "error", code: "EIO" } });
  const db = await fixture.open(options);
  expect(db.stats().open.ignoredHints).toMatchObject([{ reason: "block checksum mismatch" }]);
  expect(db.stats().keys).toBe((seen as { keys: number }).keys);
  expect(text(db.getSync(keyOf(1)))).toBe("later 1");
  await db.close();
});

test("opening fails if there is no file descriptor for the image", async () => {
  const { fixture } = await onOwnDisk();
  fixture.fileSystem.faults.add({
    kind: "open",
    path: /image$/,
    fault: { type: "error", code: "EMFILE" },
  });
  await expect(fixture.open(options)).rejects.toMatchObject({ code: "BITCASK_TOO_MANY_FILES" });
});

test("a failure to write the index image does not prevent closing, and leaves no file behind", async () => {
  for (const skip of [0, 1, 3]) {
    const { fixture } = await onOwnDisk();
    const db = await fixture.open(options);
    await db.put(keyOf(1), "later 1");
    fixture.fileSystem.faults.add({
      kind: ["create", "write"],
      path: /image/,
      skip,
      fault: { type: "error", code: skip === 3 ? "EIO" : "ENOSPC" },
    });
    await db.close();
    expect(fixture.names().filter((name) => name.includes("image"))).toEqual([]);
    const again = await fixture.open(options);
    expect(text(again.getSync(keyOf(1)))).toBe("later 1");
    await again.close();
  }
});

test("a failure while sorting the index loses only the image", async () => {
  const { fixture, seen } = await onOwnDisk();
  const db = await fixture.open(options);
  await db.put(keyOf(1), "later 1");
  const renumbering = vi.spyOn(HashIndex.prototype, "renumber").mockImplementation(() => {
    throw new RangeError("Array buffer allocation failed");
  });
  await db.close();
  expect(renumbering).toHaveBeenCalledOnce();
  renumbering.mockRestore();
  expect(fixture.names().filter((name) => name.includes("image"))).toEqual([]);
  const again = await fixture.open(options);
  expect(again.stats().open.ignoredHints).toEqual([]);
  const { entries } = shown(again) as { entries: unknown };
  expect(entries).toEqual((seen as { entries: unknown }).entries);
  await again.close();
});

test("no image is written for a small store or without the option, or used with another ordering", async () => {
  const small = new StoreFixture();
  const db = await small.open(options);
  await db.put("a", "1");
  await db.close();
  expect(small.names()).not.toContain(IMAGE);
  const { fixture } = await onOwnDisk();
  const without = await fixture.open({ ...options, indexImage: false });
  await without.close();
  expect(fixture.names()).not.toContain(IMAGE);
  const { source } = await closedStore({ ordered: false });
  const ordered = await new StoreFixture(source.snapshot()).open(options);
  expect(ordered.stats().open.ignoredHints).toMatchObject([{ reason: /ordered/ }]);
  expect([...ordered.keysSync({ limit: 1 })].map(text)).toEqual([
    "a key that does not fit a record 00005",
  ]);
  await ordered.close();
});

test("the index's memory limit also applies when loading an image", async () => {
  const { fixture: big } = await onOwnDisk();
  const db = await big.open({ ...options, maxKeydirBytes: 64 * 1024 * 1024 });
  for (let from = 0; from < 150_000; from += 5000) {
    await db.batch(
      Array.from({ length: 5000 }, (_, index): BatchOperation => {
        return { type: "put", key: `more ${from + index}`, value: "" };
      }),
    );
  }
  await db.close();
  await expect(big.open({ ...options, maxKeydirBytes: 4 * 1024 * 1024 })).rejects.toMatchObject({
    code: "BITCASK_INDEX_FULL",
  });
});

/** Puts keys that have nothing to do with those of {@link keyOf}. */
async function putMany(db: Bitcask, count: number): Promise<void> {
  for (let from = 0; from < count; from += 10_000) {
    const puts = Array.from({ length: 10_000 }, (_, offset): BatchOperation => {
      return { type: "put", key: `one of many ${from + offset}`.slice(-12), value: "1" };
    });
    await db.batch(puts);
  }
}

test("the index image is small after most keys have been deleted", async () => {
  const fixture = new StoreFixture();
  const always: InternalOptions = { ...options, minImagedKeys: 0 };
  const db = await fixture.open(always);
  await putMany(db, 150_000);
  const keys = [...db.keysSync()].slice(1000);
  await db.batch(keys.map((key): BatchOperation => ({ type: "delete", key })));
  await db.close();
  expect((await fixture.read(IMAGE)).length).toBeLessThan(300_000);
  const again = await fixture.open(always);
  expect(again.stats().open.ignoredHints).toEqual([]);
  expect([...again.keysSync()]).toHaveLength(1000);
  for await (const key of again.keys()) expect(again.has(key)).toBe(true);
  await again.close();
});

test("hint files are used instead of an image that would exceed the memory limit", async () => {
  const fixture = new StoreFixture();
  const unordered = { ...options, ordered: false };
  const db = await fixture.open(unordered);
  await putMany(db, 120_000);
  // Without an order the places of old versions stay in the table when they are gone.
  const snapshot = db.snapshot();
  await putMany(db, 120_000);
  snapshot.release();
  await db.close();
  const again = await fixture.open({ ...unordered, maxKeydirBytes: 4 * 1024 * 1024 });
  expect(again.stats()).toMatchObject({ keys: 120_000 });
  expect(again.stats().open.ignoredHints).toMatchObject([{ file: fixture.path(IMAGE) }]);
  await again.close();
});

test("an encrypted store writes an encrypted index image, and ignores one that is corrupt or has another key", async () => {
  const encryption = { keyId: 3, key: (keyId: number) => Buffer.alloc(32, keyId) };
  const { source, seen } = await closedStore({ encryption });
  const bytes = Buffer.from(source.contents(`/data/store/${IMAGE}`));
  expect(bytes.includes("key-")).toBe(false);
  expect(bytes.includes("TITANBKI")).toBe(false);
  const fixture = new StoreFixture(source.snapshot());
  const db = await fixture.open({ ...options, encryption });
  expect(db.stats().open).toMatchObject({ ignoredHints: [], recordsScanned: 0 });
  expect(shown(db)).toEqual(seen);
  await db.close();

  // With another key the image is of no use; the files are.
  const other = new StoreFixture(source.snapshot());
  const later = await other.open({ ...options, encryption: { ...encryption, keyId: 4 } });
  expect(later.stats().open.ignoredHints).toMatchObject([{ file: `/data/store/${IMAGE}` }]);
  expect(later.stats().keys).toBe((seen as { keys: number }).keys);
  await later.close();

  // A bit that rots anywhere in it costs time, and nothing else.
  for (let offset = 0; offset < bytes.length; offset += Math.ceil(bytes.length / 40)) {
    const rotten = new StoreFixture(source.snapshot());
    rotten.fileSystem.flipBit(`/data/store/${IMAGE}`, offset, offset % 8);
    const mended = await rotten.open({ ...options, encryption });
    expect(mended.stats().open.ignoredHints).toHaveLength(1);
    expect(mended.stats().keys).toBe((seen as { keys: number }).keys);
    await mended.close();
  }
});
