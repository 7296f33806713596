/** A store that is open with `readOnly: true` gives current data or fails. */
import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, test, vi } from "vitest";
import { Bitcask, NodeFileSystem } from "../../src/index.js";
import { ManualClock } from "../../src/testing/index.js";
import { StoreFixture } from "./store-fixture.js";

const OUTDATED = { code: "BITCASK_OUTDATED", message: expect.stringContaining('"snapshot"') };
const FIRST = "0000000001.data";

const READS: Record<string, (db: Bitcask) => unknown> = {
  get: (db) => db.get("session"),
  getSync: (db) => db.getSync("session"),
  has: (db) => db.has("session"),
  getMany: (db) => db.getMany(["session"]),
  getEntry: (db) => db.getEntry("session"),
  keys: (db) => Array.fromAsync(db.keys()),
  count: (db) => db.count(),
  snapshot: (db) => db.snapshot(),
  backup: (db) => Array.fromAsync(db.backup()),
  transaction: (db) => db.transaction((tx) => tx.get("session")),
  "read-only transaction": (db) => db.transaction((tx) => tx.get("session"), { readOnly: true }),
  "typed get": (db) => db.view({ values: "string" }).get("session"),
  "typed entries": (db) => Array.fromAsync(db.view({ values: "string" }).entries()),
};

async function withSession(index: "memory" | "disk" = "memory"): Promise<StoreFixture> {
  const fixture = new StoreFixture();
  await using db = await fixture.open({ index });
  await db.put("session", "ada");
  return fixture;
}

describe.each(["memory", "disk"] as const)("with a %s index", (index) => {
  test.each(Object.entries(READS))("%s fails after another process's write", async (_, read) => {
    const fixture = await withSession(index);
    await using writer = await fixture.open();
    await using reader = await fixture.open({ readOnly: true });
    await read(reader);
    await writer.delete("session");
    await expect(async () => read(reader)).rejects.toMatchObject(OUTDATED);
  });
});

test("a write to a new file is noticed", async () => {
  const fixture = await withSession();
  await using reader = await fixture.open({ readOnly: true });
  await using writer = await fixture.open({ dataFileMaxBytes: 256 });
  await writer.put("session", "x".repeat(300));
  expect(writer.stats().files).toHaveLength(2);
  await expect(reader.get("session")).rejects.toMatchObject(OUTDATED);
});

test.each([
  { ageMs: 0, opens: 3 },
  { ageMs: 60_000, opens: 0 },
])("also by the timestamps of a manifest that is $ageMs ms old", async ({ ageMs, opens }) => {
  await using directory = await mkdtempDisposable(join(tmpdir(), "bitcask-outdated-"));
  const clock = new ManualClock(Date.now());
  await using writer = await Bitcask.open(directory.path, { dataFileMaxBytes: 256 });
  await writer.put("session", "ada");
  if (ageMs > 0) clock.jumpWall(Date.now() + ageMs - clock.wallMs());
  const fileSystem = new NodeFileSystem();
  const ports = { fileSystem, clock };
  await using reader = await Bitcask.open(directory.path, { readOnly: true, ports });
  expect(reader.has("session")).toBe(true);
  const openSync = vi.spyOn(fileSystem, "openSync");
  for (let read = 0; read < 3; read++) reader.has("session");
  expect(openSync).toHaveBeenCalledTimes(opens);
  await writer.put("session", "x".repeat(300));
  expect(writer.stats().files).toHaveLength(2);
  await expect(reader.get("session")).rejects.toMatchObject(OUTDATED);
});

test("so is the removal of the store", async () => {
  const fixture = await withSession();
  await using reader = await fixture.open({ readOnly: true });
  await fixture.fileSystem.unlink(fixture.path("manifest"));
  await expect(reader.get("session")).rejects.toMatchObject(OUTDATED);
});

test("a writer that opens and closes without a write stops no reader", async () => {
  const fixture = await withSession();
  await using reader = await fixture.open({ readOnly: true });
  const writer = await fixture.open();
  expect(reader.has("session")).toBe(true);
  await writer.close();
  expect(reader.has("session")).toBe(true);
});

test("a torn write stops no reader until it is completed", async () => {
  const fixture = await withSession();
  const writer = await fixture.open();
  await writer.put("session", "a value that is torn", { sync: "never" });
  const whole = await fixture.read(FIRST);
  fixture.kill();
  const cut = whole.indexOf("is torn");
  await fixture.write(FIRST, whole.subarray(0, cut));
  await using reader = await fixture.open({ readOnly: true });
  expect(await reader.view({ values: "string" }).get("session")).toBe("ada");
  const handle = await fixture.fileSystem.open(fixture.path(FIRST), "read-write");
  await handle.write(whole.subarray(cut), cut);
  await handle.close();
  await expect(reader.get("session")).rejects.toMatchObject(OUTDATED);
});

test("snapshots and scans that have begun keep their instant", async () => {
  const fixture = await withSession();
  await using writer = await fixture.open();
  await writer.put("user", "ada");
  await using opened = await fixture.open({ readOnly: "snapshot" });
  await using reader = await fixture.open({ readOnly: true });
  using taken = reader.snapshot();
  const scan = reader.view({ keys: "string" }).keys();
  await scan.next();
  await writer.delete("user");
  expect([opened.has("user"), taken.has("user")]).toEqual([true, true]);
  expect(await Array.fromAsync(scan)).toEqual(["user"]);
});

test("readOnly takes no other text", async () => {
  const fixture = await withSession();
  await expect(fixture.open({ readOnly: "false" as never })).rejects.toThrow('"snapshot"');
});
