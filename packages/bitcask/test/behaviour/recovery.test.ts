import { crc32 } from "node:zlib";
import { expect, test } from "vitest";
import type { Bitcask } from "../../src/index.js";
import { collect, StoreFixture, text } from "./store-fixture.js";

const ACTIVE = "0000000001.data";

async function filled(fixture: StoreFixture, options = {}): Promise<Bitcask> {
  const db = await fixture.open(options);
  for (let index = 0; index < 10; index++) await db.put(`key-${index}`, `value ${index}`);
  return db;
}

/** The file without the zeros reserved behind its records, none of which ends with one. */
function bytesOf(fixture: StoreFixture, name: string): Buffer {
  const bytes = Buffer.from(fixture.fileSystem.contents(fixture.path(name)));
  return bytes.subarray(0, bytes.findLastIndex((byte) => byte !== 0) + 1);
}

test("a torn tail is truncated and reported, and acknowledged writes are kept", async () => {
  const fixture = new StoreFixture();
  const db = await filled(fixture);
  void db;
  fixture.kill();
  const whole = bytesOf(fixture, ACTIVE);
  await fixture.write(ACTIVE, Buffer.concat([whole, whole.subarray(64, 80)]));
  const again = await fixture.open();
  expect(again.stats().open.tornTail).toMatchObject({ offset: whole.length, bytes: 9 });
  expect(again.stats().keys).toBe(10);
  await again.put("more", "1");
  await again.close();
  const last = await fixture.open();
  expect(last.stats().open.tornTail).toBeUndefined();
  expect(last.stats().keys).toBe(11);
  await last.close();
});

test("an incomplete batch is discarded", async () => {
  const fixture = new StoreFixture();
  const db = await filled(fixture);
  const before = bytesOf(fixture, ACTIVE).length;
  await db.batch([
    { type: "put", key: "key-1", value: "changed" },
    { type: "delete", key: "key-2" },
  ]);
  fixture.kill();
  const whole = bytesOf(fixture, ACTIVE);
  await fixture.write(ACTIVE, whole.subarray(0, whole.length - 5));
  const again = await fixture.open();
  expect(again.stats().open.tornTail).toMatchObject({ offset: before });
  expect(text(again.getSync("key-1"))).toBe("value 1");
  expect(again.has("key-2")).toBe(true);
  await again.close();
});

test("opening fails and changes nothing if later records prove that damaged data had been synced", async () => {
  const fixture = new StoreFixture();
  await filled(fixture);
  fixture.kill();
  fixture.fileSystem.flipBit(fixture.path(ACTIVE), 100, 3);
  const before = bytesOf(fixture, ACTIVE);
  const refused = fixture.open();
  await expect(refused).rejects.toMatchObject({
    code: "BITCASK_CORRUPT",
    file: fixture.path(ACTIVE),
    offset: 64 + 24 + 5 + 7,
  });
  await expect(refused).rejects.toThrow(/had been stored durably/);
  expect(bytesOf(fixture, ACTIVE).equals(before)).toBe(true);
  expect(fixture.names()).not.toContain("lock");
});

test("after a clean close, damage to the last record is detected as corruption", async () => {
  const fixture = new StoreFixture();
  const db = await filled(fixture);
  await db.close();
  fixture.fileSystem.flipBit(fixture.path(ACTIVE), bytesOf(fixture, ACTIVE).length - 1, 0);
  await expect(fixture.open()).rejects.toMatchObject({ code: "BITCASK_CORRUPT" });
});

test("opening detects a data file that was removed, truncated or swapped", async () => {
  const tiny = { dataFileMaxBytes: 256, autoMerge: false };
  const damage: ((fixture: StoreFixture) => Promise<void>)[] = [
    (fixture) => fixture.fileSystem.unlink(fixture.path(ACTIVE)),
    (fixture) => fixture.write(ACTIVE, bytesOf(fixture, ACTIVE).subarray(0, 100)),
    (fixture) => fixture.write(ACTIVE, bytesOf(fixture, "0000000002.data")),
    (fixture) => fixture.write("manifest", bytesOf(fixture, "manifest").subarray(0, 50)),
    (fixture) => fixture.fileSystem.unlink(fixture.path("manifest")),
  ];
  for (const harm of damage) {
    const fixture = new StoreFixture();
    await (await filled(fixture, tiny)).close();
    await harm(fixture);
    await expect(fixture.open(tiny)).rejects.toMatchObject({ code: "BITCASK_CORRUPT" });
  }
});

test("a store with a damaged hint file opens by scanning the data file instead", async () => {
  const tiny = { dataFileMaxBytes: 256, autoMerge: false };
  const fixture = new StoreFixture();
  const full = await filled(fixture, tiny);
  for (let index = 10; index < 50; index++) await full.put(`key-${index}`, `value ${index}`);
  await full.close();
  const hint = fixture.names().find((name) => name.endsWith(".hint")) ?? "";
  fixture.fileSystem.flipBit(fixture.path(hint), 90, 1);
  const db = await fixture.open(tiny);
  expect(db.stats().open.ignoredHints).toEqual([
    { file: fixture.path(hint), reason: "entries checksum mismatch" },
  ]);
  expect(db.stats().open.hintEntriesLoaded).toBeGreaterThan(0);
  expect(db.stats().keys).toBe(50);
  await db.close();
});

test("a store with a newer format is refused with advice on what to do", async () => {
  const fixture = new StoreFixture();
  await (await filled(fixture)).close();
  const manifest = bytesOf(fixture, "manifest").toString();
  await fixture.write(
    "manifest",
    Buffer.from(manifest.replace("TITAN-BITCASK 1", "TITAN-BITCASK 3")),
  );
  const refused = fixture.open();
  await expect(refused).rejects.toMatchObject({ code: "BITCASK_NEWER_FORMAT" });
  await expect(refused).rejects.toThrow(/newer release/);
});

test("a data file that needs an unknown feature is refused, not misread", async () => {
  const fixture = new StoreFixture();
  await (await filled(fixture)).close();
  const bytes = bytesOf(fixture, ACTIVE);
  bytes.writeUInt16LE(2, 10); // A flag of a later release.
  bytes.writeUInt32LE(crc32(bytes.subarray(0, 60)), 60);
  await fixture.write(ACTIVE, bytes);
  await expect(fixture.open()).rejects.toMatchObject({ code: "BITCASK_NEWER_FORMAT" });
});

test("files that are not the store's are left alone and reported", async () => {
  const fixture = new StoreFixture();
  await (await filled(fixture)).close();
  await fixture.write("notes.txt", Buffer.from("mine"));
  await fixture.write("0000000002.data", Buffer.alloc(100, 1));
  const db = await fixture.open({ dataFileMaxBytes: 256 });
  expect(db.stats().open.foreignFiles).toEqual(["0000000002.data", "notes.txt"]);
  for (let index = 0; index < 10; index++) await db.put(`more-${index}`, "x".repeat(50));
  await db.close();
  expect(bytesOf(fixture, "notes.txt").toString()).toBe("mine");
  expect(bytesOf(fixture, "0000000002.data").equals(Buffer.alloc(100, 1))).toBe(true);
});

test("writes continue during a merge, and open scans can still read the files that it replaces", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open({ dataFileMaxBytes: 512, autoMerge: false, sync: "never" });
  for (let index = 0; index < 60; index++) await db.put(`k${index % 12}`, `old ${index}`);
  const scan = db.entries();
  const first = await scan.next();
  const merge = db.merge();
  const writes: Promise<unknown>[] = [];
  for (let index = 0; index < 12; index++) {
    if (index % 3 === 0) writes.push(db.put(`k${index}`, "new"));
    if (index % 3 === 1) writes.push(db.delete(`k${index}`));
    await Promise.resolve();
  }
  await Promise.all(writes);
  await merge;
  const rest = await collect({ [Symbol.asyncIterator]: () => scan });
  const values = [first.value, ...rest].map((entry) => entry && text(entry.value));
  expect(values.length).toBe(12);
  expect(values.every((value) => value?.startsWith("old"))).toBe(true);
  const expectNow = (store: Bitcask) => {
    for (let index = 0; index < 12; index++) {
      const kept = index % 3 === 2 ? `old ${48 + index}` : undefined;
      expect(text(store.getSync(`k${index}`))).toBe(index % 3 === 0 ? "new" : kept);
    }
  };
  expectNow(db);
  await db.close();
  const again = await fixture.open();
  expectNow(again);
  await again.close();
});

test.each(["new", "crashed"])(
  "a failed write or sync while a %s store opens is not reported as a read error",
  async (state) => {
    for (let skip = 0; ; skip += 1) {
      const fixture = new StoreFixture();
      if (state === "crashed") {
        await filled(fixture, { sync: "never" });
        fixture.kill();
      }
      const kind = ["write", "truncate", "rename", "sync", "sync-directory"] as const;
      fixture.fileSystem.faults.add({ kind, skip, fault: { type: "error", code: "EIO" } });
      const error = await fixture.open().then(
        () => undefined,
        (failure) => failure,
      );
      if (error === undefined) return expect(skip).toBeGreaterThan(5);
      expect(error.code, error.message).toMatch(/^BITCASK_(WRITE|SYNC)_FAILED$/);
    }
  },
);
