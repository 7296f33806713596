/** Conversion, checkpoints, backups, verification and repair of stores with a disk index. */
import assert from "node:assert/strict";
import { describe, expect, test } from "vitest";
import type { IndexState } from "../../src/files/format/manifest.js";
import { type BatchOperation, Bitcask, repair, restore, verify } from "../../src/index.js";
import { KeyvBitcask } from "../../src/keyv/index.js";
import { MemoryDisk, SeededRandom, seedFrom } from "../../src/testing/index.js";
import { collect } from "../behaviour/store-fixture.js";
import { FORMS } from "../crash/forms.js";
import { assertEqualsRebuild, editManifest, manifestOf, TINY_DISK } from "../crash/index-modes.js";
import { Machine, TINY_FILES } from "../crash/machine.js";
import { crashImages } from "./crashes.js";
import { contentsOf, DIRECTORY, portsOver, read, sampleStore } from "./stores.js";

const SEED = seedFrom(process.env, 1);
const sample = await sampleStore(TINY_DISK);
const expected = await read(sample);

const runsOf = (disk: MemoryDisk, directory = DIRECTORY): string[] =>
  disk.paths().filter((path) => path.startsWith(directory) && path.endsWith(".run"));
const stateOf = (disk: MemoryDisk): IndexState => manifestOf(disk).indexState as IndexState;
const verifyOn = (disk: MemoryDisk, directory = DIRECTORY) =>
  verify(directory, { ports: portsOver(disk).ports });
const versionOf = (disk: MemoryDisk, directory = DIRECTORY): string | undefined =>
  Buffer.from(portsOver(disk).fileSystem.contents(`${directory}/manifest`))
    .toString()
    .split(" ")[1];

/** Binary keys that are often equal or prefixes of each other. */
function randomOperation(random: SeededRandom): BatchOperation {
  const length = random.nextInt(1500) === 0 ? 65_535 : 1 + random.nextInt(9);
  const key = Uint8Array.from({ length }, () => [0, 127, 255][random.nextInt(3)] as number);
  if (random.nextInt(4) === 0) return { type: "delete", key };
  const ttlMs = random.nextInt(4) === 0 ? 1000 : undefined;
  return { type: "put", key, value: String(random.nextInt(1e6)), ttlMs };
}

describe(`conversion (TITAN_SEED=${SEED})`, () => {
  test.each([
    { form: "plain", hints: "kept", memtableEntries: undefined },
    { form: "encrypted", hints: "kept", memtableEntries: 256 },
    { form: "plain", hints: "damaged", memtableEntries: 256 },
  ] as const)(
    "an index conversion keeps all data and needs few file descriptors: %o",
    async ({ form, hints, memtableEntries }) => {
      const options = {
        ...TINY_FILES,
        ...FORMS[form],
        dataFileMaxBytes: 32_768,
        memtableEntries,
        maxOpenFiles: 4,
      };
      const disk = new MemoryDisk();
      const machine = new Machine({ options, disk });
      const random = new SeededRandom(SEED);
      let db = await machine.open();
      for (let round = 0; round < 5; round++) {
        await db.batch(Array.from({ length: 1000 }, () => randomOperation(random)));
        if (round === 0) await db.merge();
      }
      const entries = [...db.entriesSync()];
      await db.close();
      const damaged = disk.paths().filter((path) => hints === "damaged" && path.endsWith(".hint"));
      for (const path of damaged) machine.fileSystem.flipBit(path, 70, 0);
      db = await machine.open({ readOnly: true });
      const { recordsScanned, hintEntriesLoaded } = db.stats().open;
      expect(hintEntriesLoaded > 0).toBe(hints === "kept");
      await db.close();
      const progress: number[] = [];
      machine.fileSystem.maxOpenHandles = 10;
      db = await machine.open({
        index: "disk",
        onOpenProgress: ({ loadedBytes, totalBytes }) => progress.push(loadedBytes / totalBytes),
      });
      expect(progress.length).toBeGreaterThan(5);
      expect(progress).toEqual([...new Set([...progress, 1])].sort((a, b) => a - b));
      expect(db.stats().open.ignoredHints.map(({ file }) => file)).toEqual(damaged);
      expect(db.stats().open).toMatchObject({ recordsScanned, hintEntriesLoaded });
      expect(runsOf(disk)).toHaveLength(stateOf(disk).layout.flat(2).length);
      expect(versionOf(disk)).toBe("2");
      assert.deepEqual([...db.entriesSync()], entries);
      for (const path of damaged) disk.unlink(path);
      await assertEqualsRebuild(db, machine);
      await db.close();
      db = await machine.open({ index: "memory" });
      assert.deepEqual([...db.entriesSync()], entries);
      expect([versionOf(disk), runsOf(disk)]).toEqual(["1", []]);
      await db.close();
    },
  );

  test("an index conversion that runs out of disk space leaves the store unchanged", async () => {
    const disk = await sampleStore();
    const machine = new Machine({ options: TINY_DISK, disk });
    const fault = { type: "error", code: "ENOSPC" } as const;
    machine.fileSystem.faults.add({
      fault,
      kind: "write",
      path: /\.run$/,
      skip: 4,
      times: Infinity,
    });
    await expect(machine.open()).rejects.toMatchObject({ code: "BITCASK_DISK_FULL" });
    expect([versionOf(disk), runsOf(disk)]).toEqual(["1", []]);
    expect(await read(disk)).toEqual(expected);
  });

  test("a conversion to a memory index that is too small fails, names the option and changes nothing", async () => {
    const disk = new MemoryDisk();
    const machine = new Machine({ options: { index: "disk" }, disk });
    const db = await machine.open();
    await db.batch(
      Array.from({ length: 200 }, (_, at) => ({
        type: "put",
        key: `${at}`.padEnd(60_000),
        value: "",
      })),
    );
    await db.close();
    const before = manifestOf(disk);
    await expect(machine.open({ index: "memory", maxKeydirBytes: 2 ** 22 })).rejects.toMatchObject({
      code: "BITCASK_INDEX_FULL",
      message: expect.stringContaining('index: "disk"'),
    });
    expect(manifestOf(disk)).toEqual(before);
  });
});

describe("copies of a store with a disk index", () => {
  test("and verification are consistent during flushes, compactions and merges", async () => {
    const disk = new MemoryDisk();
    const { ports } = portsOver(disk);
    const db = await Bitcask.open(DIRECTORY, { ...TINY_DISK, ports });
    const write = async (round: number): Promise<void> => {
      for (let at = 3 * round; at < 3 * round + 3; at++) await db.put(`key ${at % 11}`, `${at}`);
    };
    for (let round = 0; round < 12; round++) {
      const copy = `/copy-${round}`;
      const work = Promise.all([write(round), db.merge()]);
      for (let turn = 0; turn < 60 * round; turn++) await Promise.resolve();
      const [report] = await Promise.all([verifyOn(disk), db.checkpoint(copy), work]);
      expect(report.damages).toEqual([]);
      expect(await verifyOn(disk.crash([]), copy)).toMatchObject({ ok: true, index: "sound" });
      const values = [...(await read(disk, copy)).values()].map(Number).sort((a, b) => b - a);
      const last = Math.max(3 * round - 1, ...values);
      expect(values).toEqual(Array.from({ length: Math.min(11, last + 1) }, (_, at) => last - at));
    }
    expect(db.stats().index?.compactions).toBeGreaterThan(3);
    await db.close();
  });

  test.each([undefined, "memory"] as const)(
    "made with index: %s have the expected index type and all the data",
    async (index) => {
      const disk = sample.clone();
      const { ports } = portsOver(disk);
      await using db = await Bitcask.open(DIRECTORY, { ports });
      await db.checkpoint("/linked", { index });
      await restore(db.backup(), "/restored", { index, ports });
      for (const copy of ["/linked", "/restored"]) {
        expect((await verifyOn(disk, copy)).index).toBe(index ? undefined : "sound");
        expect([versionOf(disk, copy), runsOf(disk, copy).length > 0]).toEqual(
          index ? ["1", false] : ["2", true],
        );
        expect(await read(disk, copy)).toEqual(expected);
      }
      await expect(db.checkpoint("/other", { index: "lsm" as "disk" })).rejects.toThrow(TypeError);
    },
  );

  test("of an encrypted store are restored without the key, and indexed on opening", async () => {
    const { ports } = portsOver(await sampleStore({ ...TINY_DISK, ...FORMS.encrypted }));
    const options = { ...FORMS.encrypted, ports };
    await using db = await Bitcask.open(DIRECTORY, { ...options, readOnly: true });
    const { warnings } = await restore(db.backup(), "/restored", { ports });
    expect(warnings).toEqual([expect.stringContaining("next opened for writing")]);
    expect(await verify("/restored", options)).toMatchObject({ ok: true, index: "missing" });
    for (const readOnly of [true, false]) {
      await using copy = await Bitcask.open("/restored", { ...options, readOnly });
      expect(await contentsOf(copy)).toEqual(expected);
    }
    expect(await verify("/restored", options)).toMatchObject({ ok: true, index: "sound" });
  });
});

describe("verify and repair", () => {
  const firstRun = runsOf(sample)[0] as string;
  const edit = (disk: MemoryDisk, changes: Partial<IndexState>): void =>
    editManifest(disk, { indexState: { ...stateOf(disk), ...changes } });
  const noLiveBytes = stateOf(sample).files.map((file) => ({ ...file, liveBytes: 0 }));

  test.each<[string, (disk: MemoryDisk) => void]>([
    ["run is damaged: it is missing", (disk) => disk.unlink(firstRun)],
    ["run is damaged", (disk) => disk.file(firstRun).write(new Uint8Array(40), 0)],
    ["it is missing", (disk) => disk.unlink(`${DIRECTORY}/manifest`)],
    ["the manifest counts 1", (disk) => edit(disk, { keys: 1 })],
    ["miscounted", (disk) => edit(disk, { files: noLiveBytes })],
    ["has no entry", (disk) => edit(disk, { layout: [], keys: 0, files: noLiveBytes })],
    ["describe no record", (disk) => edit(disk, { replayFileId: 1 })],
  ])("find and correct: %s", async (what, harm) => {
    const disk = sample.clone();
    harm(disk);
    // Without its manifest, a merged store may have lost deletions.
    const acceptLoss = what === "it is missing";
    const { found } = await repair(DIRECTORY, { acceptLoss, ports: portsOver(disk).ports });
    expect(found.damages).toMatchObject([{ what: expect.stringContaining(what), lost: [] }]);
    expect(await verifyOn(disk)).toMatchObject({ ok: true, index: "sound" });
    expect(await read(disk)).toEqual(expected);
  });

  test("rebuild a missing index without quarantining files, and leave an intact index unchanged", async () => {
    const disk = sample.clone();
    const { ports } = portsOver(disk);
    const rebuilt = { isChanged: true, isIndexRebuilt: true, asideDirectory: undefined };
    disk.unlink(firstRun);
    expect(await repair(DIRECTORY, { ports })).toMatchObject(rebuilt);
    editManifest(disk, { indexState: undefined });
    expect(await repair(DIRECTORY, { ports })).toMatchObject(rebuilt);
    expect(await repair(DIRECTORY, { ports })).toMatchObject({
      isChanged: false,
      found: { index: "sound" },
    });
    expect(await read(disk)).toEqual(expected);
  });

  test("find a stale index entry for a deleted key", async () => {
    const machine = new Machine({ options: { index: "disk" }, disk: sample.clone() });
    await using db = await machine.open();
    await db.delete("key-0");
    const disk = machine.fileSystem.snapshot();
    edit(disk, { replayPosition: 2 ** 20 });
    expect((await verifyOn(disk)).damages).toMatchObject([
      { what: expect.stringContaining("newer than its entry") },
    ]);
  });

  test("handle a store whose keys were all deleted, here through Keyv", async () => {
    const disk = sample.clone();
    const { ports } = portsOver(disk);
    const keyv = new KeyvBitcask(DIRECTORY, { ...TINY_DISK, ports });
    expect(new Map(await collect(keyv.iterator()))).toEqual(expected);
    await keyv.clear();
    await keyv.disconnect();
    edit(disk, { keys: 1 });
    expect((await repair(DIRECTORY, { ports })).isChanged).toBe(true);
    expect(stateOf(disk)).toMatchObject({ keys: 0, layout: [] });
  });

  test("lose only the damaged record, wherever a repair is interrupted", async () => {
    const disk = sample.clone();
    const { fileSystem } = portsOver(disk);
    for (const path of disk.paths()) {
      const at = Buffer.from(fileSystem.contents(path)).indexOf("key-15www");
      if (at >= 0) fileSystem.flipBit(path, at + 8, 0);
    }
    expect(await verifyOn(disk)).toMatchObject({ ok: false, index: "unchecked" });
    const rest = new Map([...expected].filter(([key]) => key !== "key-15"));
    const images = await crashImages(
      disk,
      async ({ ports }) => void (await repair(DIRECTORY, { acceptLoss: true, ports })),
    );
    const stride = process.env["TITAN_THOROUGH"] === "1" ? 1 : 13;
    expect(images.length).toBeGreaterThan(300);
    for (const { image, where } of images.filter((_, at) => at % stride === 0)) {
      await repair(DIRECTORY, { acceptLoss: true, ports: portsOver(image).ports });
      assert.deepEqual(await read(image), rest, where);
      assert.equal(manifestOf(image).index, "disk");
    }
  });
});
