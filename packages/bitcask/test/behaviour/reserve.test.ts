import { expect, test } from "vitest";
import { DATA_HEADER_BYTES } from "../../src/files/format/data-file-header.js";
import { verify } from "../../src/index.js";
import { DIRECTORY, StoreFixture, text } from "./store-fixture.js";

const ACTIVE = "0000000001.data";
const NEXT = "0000000002.data";

function sizeOf(fixture: StoreFixture, name: string): number {
  return fixture.fileSystem.contents(fixture.path(name)).length;
}

/** Bytes of records and header, which none of these tests ends with a zero. */
function usedBytes(fixture: StoreFixture, name: string): number {
  const bytes = fixture.fileSystem.contents(fixture.path(name));
  return bytes.findLastIndex((byte) => byte !== 0) + 1;
}

test("durable writes preallocate zeros, which closing truncates", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open();
  await db.put("a", "1");
  const used = usedBytes(fixture, ACTIVE);
  expect(sizeOf(fixture, ACTIVE)).toBeGreaterThan(used + 8192);
  expect(db.stats().files[0]?.bytes).toBe(used);
  await db.close();
  expect(sizeOf(fixture, ACTIVE)).toBe(used);
});

test("writes that are not synced immediately preallocate no space", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open({ sync: "never" });
  await db.put("a", "1");
  await db.sync();
  expect(sizeOf(fixture, ACTIVE)).toBe(usedBytes(fixture, ACTIVE));
  await db.close();
});

test("preallocated space left by a killed process is truncated, and is not a torn tail", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open();
  await db.put("a", "1");
  fixture.kill();
  const used = usedBytes(fixture, ACTIVE);
  const bytes = sizeOf(fixture, ACTIVE) - used;
  const again = await fixture.open();
  expect(again.stats().open.cutZeros).toEqual({ file: fixture.path(ACTIVE), offset: used, bytes });
  expect(again.stats().open.tornTail).toBeUndefined();
  expect(sizeOf(fixture, ACTIVE)).toBe(used);
  await again.put("b", "2");
  fixture.cutPower();
  const last = await fixture.open();
  expect([text(last.getSync("a")), text(last.getSync("b"))]).toEqual(["1", "2"]);
  await last.close();
});

test("a clean close leaves no preallocated space to report", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open();
  await db.put("a", "1");
  await db.close();
  const again = await fixture.open();
  expect(again.stats().open.cutZeros).toBeUndefined();
  await again.close();
});

test("a zeroed last commit group is indistinguishable from preallocated space, and is reported as that", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open();
  await db.put("a", "1");
  const first = usedBytes(fixture, ACTIVE);
  await db.put("b", "2");
  fixture.kill();
  const bytes = Uint8Array.from(fixture.fileSystem.contents(fixture.path(ACTIVE)));
  bytes.fill(0, first);
  await fixture.write(ACTIVE, bytes);
  const again = await fixture.open();
  expect([text(again.getSync("a")), again.getSync("b")]).toEqual(["1", undefined]);
  const { cutZeros, tornTail } = again.stats().open;
  expect(cutZeros).toMatchObject({ offset: first, bytes: bytes.length - first });
  expect(tornTail).toBeUndefined();
  await again.close();
});

test("a sealed data file has no preallocated space", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open({ dataFileMaxBytes: 1000, autoMerge: false });
  await db.put("a", "x".repeat(500));
  expect(sizeOf(fixture, ACTIVE)).toBe(1000);
  await db.put("b", "x".repeat(500));
  expect(sizeOf(fixture, ACTIVE)).toBe(usedBytes(fixture, ACTIVE));
  expect(sizeOf(fixture, NEXT)).toBe(1000);
  await db.close();
});

test("a torn write within preallocated space is truncated and reported", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open();
  await db.put("a", "1");
  fixture.kill();
  const used = usedBytes(fixture, ACTIVE);
  const bytes = Uint8Array.from(fixture.fileSystem.contents(fixture.path(ACTIVE)));
  // The first sector of a longer write was lost, a later one was not.
  bytes.fill(0x77, 1024, 1536);
  await fixture.write(ACTIVE, bytes);
  const again = await fixture.open();
  expect(again.stats().open.tornTail).toMatchObject({ offset: used });
  expect(text(again.getSync("a"))).toBe("1");
  await again.close();
});

test("zeros in place of synced data are reported as corruption, not as preallocated space", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open();
  await db.put("a", "1");
  await db.close();
  const used = sizeOf(fixture, ACTIVE);
  const bytes = Uint8Array.from(fixture.fileSystem.contents(fixture.path(ACTIVE)));
  bytes.fill(0, DATA_HEADER_BYTES, used);
  await fixture.write(ACTIVE, bytes);
  await expect(fixture.open()).rejects.toMatchObject({
    code: "BITCASK_CORRUPT",
    offset: DATA_HEADER_BYTES,
  });
});

test("zeroed bytes are reported as corruption if a later record proves that they were synced", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open();
  await db.put("a", "1");
  const first = usedBytes(fixture, ACTIVE);
  await db.put("b", "2");
  fixture.kill();
  const bytes = Uint8Array.from(fixture.fileSystem.contents(fixture.path(ACTIVE)));
  bytes.fill(0, DATA_HEADER_BYTES, first);
  await fixture.write(ACTIVE, bytes);
  await expect(fixture.open()).rejects.toMatchObject({ code: "BITCASK_CORRUPT" });
});

test("verify and concurrent readers accept preallocated space", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open();
  await db.put("a", "1");
  const { fileSystem, clock } = fixture;
  const ports = { fileSystem, clock };
  const report = await verify(DIRECTORY, { ports });
  expect(report).toMatchObject({ ok: true, records: 1, tornTail: undefined });
  const reader = await fixture.open({ readOnly: true });
  expect(text(reader.getSync("a"))).toBe("1");
  await reader.close();
  await db.close();
});

test("a full disk prevents preallocation, but not the write", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open();
  fixture.fileSystem.capacityBytes = fixture.fileSystem.snapshot().usedBytes() + 300;
  await db.put("a", "1");
  await expect(db.put("b", "x".repeat(500))).rejects.toMatchObject({ code: "BITCASK_DISK_FULL" });
  expect(text(db.getSync("a"))).toBe("1");
  fixture.fileSystem.capacityBytes = Number.POSITIVE_INFINITY;
  await db.put("b", "x".repeat(500));
  await db.close();
});
