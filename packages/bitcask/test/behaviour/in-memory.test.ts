import { mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { Bitcask, repair, restore, verify } from "../../src/index.js";
import { KeyvBitcask } from "../../src/keyv/index.js";
import { BitcaskLevel } from "../../src/level/index.js";
import { openShared } from "../../src/shared/index.js";
import { MemoryFileSystem } from "../../src/testing/index.js";
import { newDirectory, range } from "../shared/rig.js";

const MEMORY = ":memory:";
const TEXT = { values: "string" } as const;
/** Windows forbids colons in file names. */
const testWithDirectory = test.skipIf(process.platform === "win32");
let warnings: unknown[];

beforeEach(() => {
  const before = process.cwd();
  process.chdir(newDirectory());
  warnings = [];
  const warn = vi.spyOn(process, "emitWarning").mockImplementation((one) => warnings.push(one));
  onTestFinished(() => {
    warn.mockRestore();
    process.chdir(before);
  });
});

test("each open of :memory: creates a new store, and nothing is written to disk", async () => {
  await using first = await Bitcask.open(MEMORY, TEXT);
  await using second = await Bitcask.open(MEMORY, TEXT);
  await first.put("k", "v");
  expect([await first.get("k"), await second.get("k")]).toEqual(["v", undefined]);
  expect([first.directory, readdirSync("."), warnings]).toEqual([MEMORY, [], []]);
});

test("common mistakes in options, keys and expiry times get messages that name the fix", async () => {
  await expect(Bitcask.open(MEMORY, { value: "json" } as object)).rejects.toThrow("are values, ");
  await using db = await Bitcask.open(MEMORY, TEXT);
  await expect(db.put(["a", 1] as never, "v")).rejects.toThrow("encodeKey()");
  const inSeconds = db.put("a", "v", { expiresAtMs: 1_900_000_000 });
  await expect(inSeconds).rejects.toThrow("multiply seconds by 1000");
});

test("each adapter gets its own in-memory store, even after the working directory changes", async () => {
  const keyvs = [new KeyvBitcask(MEMORY), new KeyvBitcask(MEMORY)] as const;
  const levels = [new BitcaskLevel(MEMORY, { errorIfExists: true }), new BitcaskLevel(MEMORY)];
  mkdirSync("other");
  process.chdir("other");
  await Promise.all([keyvs[0].set("k", "v"), levels[0]?.put("k", "v")]);
  const found = await Promise.all([...keyvs, ...levels].map((db) => db.get("k")));
  expect(found).toEqual(["v", undefined, "v", undefined]);
  expect(readdirSync("..", { recursive: true })).toEqual(["other"]);
  await Promise.all([...keyvs.map((db) => db.disconnect()), ...levels.map((db) => db.close())]);
});

test("calls that need a directory refuse that name, and write nothing", async () => {
  await using db = await Bitcask.open(MEMORY);
  for (const call of [
    () => Bitcask.open(MEMORY, { readOnly: true }),
    () => Bitcask.open(MEMORY, { createIfMissing: false }),
    () => verify(MEMORY),
    () => repair(MEMORY),
    () => openShared(MEMORY),
    () => restore(db.backup(), MEMORY),
    () => db.checkpoint(MEMORY),
  ]) {
    const message = expect.stringContaining('"./:memory:"');
    await expect(call()).rejects.toMatchObject({ name: "TypeError", message });
  }
  expect(readdirSync(".")).toEqual([]);
});

test.each(["memory", "disk"] as const)(
  "checkpoints and backups of an in-memory store open from disk (%s index)",
  async (index) => {
    await using db = await Bitcask.open(MEMORY, { index, dataFileMaxBytes: 4096 });
    for (const at of range(4)) await db.put(`k${at}`, "v".repeat(3000));
    await db.merge({ all: true });
    await db.put("last", "v");
    const report = await db.checkpoint("copy", { indexImage: true });
    expect(report.copiedBytes).toBe(report.bytes);
    await restore(db.backup(), "restored");
    for (const directory of ["copy", "restored"]) {
      expect((await verify(directory)).ok).toBe(true);
      await using copy = await Bitcask.open(directory, TEXT);
      expect([copy.stats().keys, await copy.get("k0")]).toEqual([5, "v".repeat(3000)]);
    }
  },
);

testWithDirectory("a store in a directory of that name opens only as ./:memory:", async () => {
  const refusal = { code: "BITCASK_INCOMPATIBLE", message: expect.stringContaining("./:memory:") };
  const first = await Bitcask.open(`./${MEMORY}`, TEXT);
  await first.put("k", "v");
  await first.close();
  await expect(Bitcask.open(MEMORY)).rejects.toMatchObject(refusal);
  const second = await Bitcask.open(`./${MEMORY}`, TEXT);
  expect([await second.get("k"), warnings]).toEqual(["v", []]);
  await second.close();
  rmSync(`${MEMORY}/manifest`);
  await expect(Bitcask.open(MEMORY)).rejects.toMatchObject(refusal);
});

testWithDirectory("a directory of that name without a store is left alone", async () => {
  mkdirSync(MEMORY);
  writeFileSync(`${MEMORY}/notes`, "");
  await (await Bitcask.open(MEMORY)).close();
  expect([readdirSync(MEMORY), warnings]).toEqual([["notes"], []]);
});

test(":memory: is no directory in a custom file system either", async () => {
  const ports = { fileSystem: new MemoryFileSystem() };
  await (await Bitcask.open(MEMORY, { ports })).close();
  expect(ports.fileSystem.paths()).not.toContain("/:memory:/manifest");
  await (await Bitcask.open(`./${MEMORY}`, { ports })).close();
  const refusal = { code: "BITCASK_INCOMPATIBLE" };
  await expect(Bitcask.open(MEMORY, { ports })).rejects.toMatchObject(refusal);
});

test("a directory of that name that cannot be listed is not taken for empty", async () => {
  const fileSystem = new MemoryFileSystem();
  vi.spyOn(fileSystem, "list").mockRejectedValue(Object.assign(new Error("EIO"), { code: "EIO" }));
  await expect(Bitcask.open(MEMORY, { ports: { fileSystem } })).rejects.toThrow("EIO");
});
