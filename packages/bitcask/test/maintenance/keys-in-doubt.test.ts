/** Repair names every key that it may have set back. */
import assert from "node:assert/strict";
import { basename } from "node:path";
import { describe, expect, test } from "vitest";
import { describeRepair } from "../../src/cli/describe.js";
import { type RepairReport, repair } from "../../src/index.js";
import type { InternalOptions } from "../../src/model/options.js";
import type { MemoryFileSystem } from "../../src/testing/index.js";
import { DIRECTORY, StoreFixture, text } from "../behaviour/store-fixture.js";
import { portsOver, read, sampleStore } from "./stores.js";

const FIRST = "0000000001.data";

const doubtsOf = ({ keysInDoubt = [] }: RepairReport): string[] =>
  keysInDoubt.map(({ key, reason }) => `${text(key)} ${reason}`);

/** Damages the last place where the data file has `marker`, and repairs the store. */
async function repaired(marker: string, options: InternalOptions = {}): Promise<RepairReport> {
  const fixture = new StoreFixture();
  const db = await fixture.open(options);
  for (const key of ["a", "b", "gone", "price", "other", "renewed"]) await db.put(key, "old");
  await db.put("price", "NEW PRICE");
  await db.put("renewed", "LOST RENEWAL");
  await db.put("renewed", "again");
  await db.batch([
    { type: "delete", key: "gone" },
    { type: "put", key: "a", value: "new" },
    { type: "put", key: "b", value: "IN A BATCH" },
  ]);
  await db.put("later", "1");
  await db.close();
  const { fileSystem, clock, machine } = fixture;
  fileSystem.flipBit(fixture.path(FIRST), (await fixture.read(FIRST)).lastIndexOf(marker), 0);
  return repair(DIRECTORY, {
    acceptLoss: true,
    ports: { fileSystem, clock, processes: machine.start(99) },
  });
}

test.each(["memory", "disk"] as const)(
  "repair reports the key of a lost value: %s index",
  async (index) => {
    const report = await repaired("NEW PRICE", { index });
    // The damage could have changed the key, so older keys of the same length are in doubt too.
    expect(doubtsOf(report)).toEqual(["price older-value", "other unknown"]);
    expect(describeRepair(report)).toContain('"price" has an older value again');
  },
);

test("repair reports the keys of a dropped batch", async () => {
  const report = await repaired("IN A BATCH");
  expect(doubtsOf(report)).toEqual(["a older-value", "b older-value", "gone undeleted"]);
});

test("repair does not report a key that was written again after the lost record", async () => {
  expect(await repaired("LOST RENEWAL")).toMatchObject({ keysInDoubt: [], moreKeysInDoubt: 0 });
});

test("after a flipped bit or a lost file, every key with a wrong value is named", async () => {
  const original = await sampleStore();
  const before = await read(original);
  const stride = Number(process.env["TITAN_STRIDE"] ?? 71);
  let wrongValues = 0;
  for (const path of original.paths().filter((name) => name.endsWith(".data"))) {
    for (let offset = -1; offset < original.file(path).size; offset += stride) {
      const { ports, fileSystem } = portsOver(original.clone());
      if (offset < 0) await fileSystem.unlink(path);
      else fileSystem.flipBit(path, offset, offset % 8);
      const { keysInDoubt = [] } = await repair(DIRECTORY, { acceptLoss: true, ports });
      const named = keysInDoubt.map(({ key }) => text(key));
      for (const [key, value] of await read(fileSystem.snapshot())) {
        if (value === before.get(key)) continue;
        assert.ok(named.includes(key), `${path}@${offset}: ${key}`);
        wrongValues += 1;
      }
    }
  }
  expect(wrongValues).toBeGreaterThan(0);
});

/** Leaves a merged file that a snapshot has kept, and whose deletions later merges have dropped. */
async function crashBesideKeptFile(index: "memory" | "disk"): Promise<StoreFixture> {
  const fixture = new StoreFixture();
  const db = await fixture.open({ index });
  for (const key of ["deleted", "kept"]) await db.put(key, "value");
  await db.merge({ all: true });
  db.snapshot();
  await db.put("later", "value");
  await db.merge({ all: true });
  await db.put("merged", "value");
  await db.delete("deleted");
  await db.merge();
  await db.put("newest", "value");
  fixture.kill();
  return fixture;
}

const KEPT_KEYS = ["deleted unknown", "kept unknown", "later unknown"];

/** Changes the manifest's text, or removes the file, and repairs the store. */
async function repairManifest(fixture: StoreFixture, damage: (text: string) => string | undefined) {
  const { fileSystem, clock, machine } = fixture;
  const damaged = damage((await fixture.read("manifest")).toString());
  if (damaged === undefined) await fileSystem.unlink(fixture.path("manifest"));
  else await fixture.write("manifest", Buffer.from(damaged));
  const ports = { fileSystem, clock, processes: machine.start(99) };
  const report = await repair(DIRECTORY, { acceptLoss: true, ports });
  await using db = await fixture.open();
  return { report, keys: [...db.keysSync()].map(text) };
}

describe.each(["memory", "disk"] as const)("a damaged manifest, with a %s index", (index) => {
  test.each<[string, (text: string) => string]>([
    ["one byte", (text) => text.replace("generation", "generatioN")],
    ["a digit of its checksum", (text) => `${text.slice(0, 16)}x${text.slice(17)}`],
  ])("is recovered whole if %s is wrong", async (_, damage) => {
    const { report, keys } = await repairManifest(await crashBesideKeptFile(index), damage);
    expect(keys).toEqual(["kept", "later", "merged", "newest"]);
    expect(report.found.damages.map(({ kind }) => kind)).toEqual(["manifest"]);
    expect([doubtsOf(report), report.warnings]).toEqual([[], []]);
    expect(report.movedAside.map((path) => basename(path))).toEqual(["manifest"]);
  });

  test("still tells which files are obsolete if its start is destroyed", async () => {
    const damage = (text: string): string => "\0".repeat(80) + text.slice(80);
    const { report, keys } = await repairManifest(await crashBesideKeptFile(index), damage);
    expect(keys).toEqual(["kept", "later", "merged", "newest"]);
    expect(doubtsOf(report)).toEqual([]);
    expect(report.movedAside.some((path) => path.endsWith(".data"))).toBe(true);
  });

  test("puts only the keys of unlisted files in doubt if its end is lost", async () => {
    const damage = (text: string): string => text.slice(0, text.indexOf("obsoleteFileIds"));
    const { report, keys } = await repairManifest(await crashBesideKeptFile(index), damage);
    expect(keys).toContain("deleted");
    expect(doubtsOf(report)).toEqual(KEPT_KEYS);
  });

  test("puts the keys of all merged files in doubt if it is missing", async () => {
    const { report } = await repairManifest(await crashBesideKeptFile(index), () => undefined);
    expect(doubtsOf(report)).toEqual([...KEPT_KEYS, "merged unknown"]);
  });

  test.each([
    ["with later writes", ["later"]],
    ["without", []],
  ])("loses no merged key if it is an older copy, %s", async (_, laterKeys) => {
    const fixture = new StoreFixture();
    const db = await fixture.open({ index });
    for (const key of ["deleted", "kept"]) await db.put(key, "value");
    const older = (await fixture.read("manifest")).toString();
    await db.delete("deleted");
    await db.merge();
    for (const key of laterKeys) await db.put(key, "value");
    await db.close();
    expect((await repairManifest(fixture, () => older)).keys).toEqual(["kept", ...laterKeys]);
  });

  test("puts the keys of a kept file in doubt if it is an older copy", async () => {
    const fixture = new StoreFixture();
    const db = await fixture.open({ index });
    for (const key of ["deleted", "kept"]) await db.put(key, "value");
    const older = (await fixture.read("manifest")).toString();
    db.snapshot();
    await db.merge({ all: true });
    await db.put("merged", "value");
    await db.delete("deleted");
    await db.merge();
    await db.put("newest", "value");
    fixture.kill();
    const { report, keys } = await repairManifest(fixture, () => older);
    expect(keys).toEqual(["deleted", "kept", "merged", "newest"]);
    expect(doubtsOf(report)).toContain("deleted unknown");
  });

  test("puts no key in doubt if no merge has removed a file", async () => {
    const fixture = new StoreFixture();
    const db = await fixture.open({ index, dataFileMaxBytes: 512, autoMerge: false });
    for (const key of "abcdef") await db.put(key, "x".repeat(200));
    await db.close();
    const { report, keys } = await repairManifest(fixture, () => undefined);
    expect([keys.join(""), doubtsOf(report)]).toEqual(["abcdef", []]);
  });
});

describe("without acceptLoss", () => {
  test.each([
    [
      "a damaged record",
      async (disk: MemoryFileSystem, path: string) => disk.flipBit(path, 100, 0),
    ],
    ["a missing file", (disk: MemoryFileSystem, path: string) => disk.unlink(path)],
  ])("%s is not repaired, and nothing changes", async (_, damage) => {
    const { ports, fileSystem } = portsOver(await sampleStore());
    await damage(fileSystem, fileSystem.paths().find((path) => path.endsWith(".data")) ?? "");
    const contents = () => fileSystem.paths().map((path) => [path, fileSystem.contents(path)]);
    const before = contents();
    await expect(repair(DIRECTORY, { ports })).rejects.toMatchObject({
      code: "BITCASK_LOSS_REFUSED",
      message: expect.stringContaining("acceptLoss"),
    });
    expect(contents()).toEqual(before);
  });

  test("nor is a missing active file, whose records the manifest does not count", async () => {
    const fixture = new StoreFixture();
    await (await fixture.open()).put("a", "1");
    fixture.kill();
    const { fileSystem, clock, machine } = fixture;
    await fileSystem.unlink(fixture.path(FIRST));
    const ports = { fileSystem, clock, processes: machine.start(99) };
    await expect(repair(DIRECTORY, { ports })).rejects.toThrow("would lose records");
  });

  test.each([".hint", "manifest"])("a damaged %s is repaired, as it has no record", async (end) => {
    const fixture = new StoreFixture();
    const db = await fixture.open({ dataFileMaxBytes: 256, autoMerge: false });
    for (const key of ["a", "b", "c"]) await db.put(key, "x".repeat(150));
    await db.close();
    await (await fixture.open({ autoMerge: false })).close();
    const { fileSystem, clock } = fixture;
    fileSystem.flipBit(fileSystem.paths().find((path) => path.endsWith(end)) ?? "", 30, 0);
    expect((await repair(DIRECTORY, { ports: { fileSystem, clock } })).isChanged).toBe(true);
  });
});
