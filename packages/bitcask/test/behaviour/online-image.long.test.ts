/** Images of the index that are saved while the store is in use. */
import assert from "node:assert/strict";
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { sealHeader } from "../../src/files/format/file-header.js";
import { FrozenTables } from "../../src/index/tables/frozen-tables.js";
import { Bitcask, repair } from "../../src/index.js";
import { type InternalOptions, withInternalOptions } from "../../src/model/options.js";
import { isChange, type MemoryDisk, SeededRandom, seedFrom } from "../../src/testing/index.js";
import { DIRECTORY, StoreFixture, text } from "./store-fixture.js";

const IMAGE = "keydir.image";
const SEED = seedFrom(process.env, 1);
const OPTIONS: InternalOptions = withInternalOptions({
  minImagedKeys: 0,
  imageTailRecords: 64,
  sync: "never",
});
const ENCRYPTED = { encryption: { keyId: 1, key: () => Buffer.alloc(32, 1) } };

async function pass(fixture: StoreFixture, seconds = 1): Promise<void> {
  for (let second = 0; second < seconds; second++) {
    fixture.clock.advance(1000);
    for (let turn = 0; turn < 30; turn++) await yieldToEventLoop();
  }
}

function putMany(db: Bitcask, count: number, value: string, ttlMs?: number): Promise<unknown> {
  return Promise.all(Array.from({ length: count }, (_, at) => db.put(`k${at}`, value, { ttlMs })));
}

function rowsOf(db: Bitcask): string[] {
  return [...db.entriesSync()].map(
    (row) => `${text(row.key)} ${text(row.value)} ${row.expiresAtMs}`,
  );
}

async function saved(options = OPTIONS, keys = 100) {
  const fixture = new StoreFixture();
  const db = await fixture.open(options);
  await putMany(db, keys, "old");
  await pass(fixture);
  return { fixture, db };
}

/** Kills the store and checks its contents. @returns the records that opening had to scan */
async function scannedAfterKill(
  fixture: StoreFixture,
  db: Bitcask,
  options = OPTIONS,
): Promise<number> {
  const rows = rowsOf(db);
  fixture.kill();
  const again = await fixture.open(options);
  assert.deepEqual(rowsOf(again), rows);
  expect(again.stats().open.ignoredHints).toEqual([]);
  return again.stats().open.recordsScanned;
}

test.each([
  ["plain", {}],
  ["encrypted", ENCRYPTED],
])("by default, only the writes after the image are replayed: %s", async (name, options) => {
  const { fixture, db } = await saved(options, 17_000);
  await putMany(db, 300, "new");
  expect((await fixture.read(IMAGE)).includes("TITANBKI")).toBe(name === "plain");
  expect(await scannedAfterKill(fixture, db, options)).toBe(300);
});

test("stores with equal loads save their index images at different times", async () => {
  const savedAfter = new Set<number>();
  for (let seed = 1; seed <= 6; seed++) {
    const fixture = new StoreFixture();
    const { fileSystem, clock, machine } = fixture;
    const ports = {
      fileSystem,
      clock,
      random: new SeededRandom(seed),
      processes: machine.start(100),
    };
    const db = await Bitcask.open(DIRECTORY, { ...OPTIONS, ports });
    await putMany(db, 2000, "old");
    await pass(fixture);
    const before = await fixture.read(IMAGE);
    let seconds = 0;
    for (; seconds < 50 && before.equals(await fixture.read(IMAGE)); seconds++) {
      await putMany(db, 20, "new");
      await pass(fixture);
    }
    expect(seconds).toBeLessThan(50);
    savedAfter.add(seconds);
  }
  expect(savedAfter.size).toBeGreaterThan(2);
});

test("a busy store saves its index image in proportion to its writes, and an idle one only once", async () => {
  const { fixture, db } = await saved(OPTIONS, 2000);
  let saves = 0;
  fixture.fileSystem.onOperation = ({ kind, path }) => {
    if (kind === "create" && path.includes(IMAGE)) saves += 1;
  };
  for (let second = 0; second < 21; second++) {
    await putMany(db, 100, "new");
    await pass(fixture);
  }
  expect(saves).toBe(4);
  await pass(fixture, 60);
  expect([saves, fixture.clock.timerCount]).toEqual([5, 0]);
  expect(await scannedAfterKill(fixture, db)).toBe(0);
});

test("a store that was opened without an image saves one without a write", async () => {
  const { fixture } = await saved({ ...OPTIONS, indexImage: false });
  fixture.kill();
  await fixture.open({ ...OPTIONS, readOnly: true });
  await pass(fixture, 5);
  expect(fixture.names()).not.toContain(IMAGE);
  const db = await fixture.open(OPTIONS);
  await pass(fixture);
  expect(await scannedAfterKill(fixture, db)).toBe(0);
});

test("a busy store saves the records that opening has replayed, and only once", async () => {
  const { fixture, db } = await saved();
  await putMany(db, 20, "new");
  fixture.kill();
  const again = await fixture.open(OPTIONS);
  expect(again.stats().open.recordsScanned).toBe(20);
  for (let second = 0; second < 10; second++) {
    await putMany(again, 2, `second ${second}`);
    await pass(fixture);
  }
  expect(await scannedAfterKill(fixture, again)).toBe(18);
});

test("a few replayed records do not make a busy store save its index image", async () => {
  const { fixture, db } = await saved();
  await putMany(db, 7, "new");
  fixture.kill();
  const again = await fixture.open(OPTIONS);
  await putMany(again, 5, "newer");
  await pass(fixture);
  expect(await scannedAfterKill(fixture, again)).toBe(12);
});

test.each([
  ["create", "EMFILE"],
  ["write", "ENOSPC"],
  ["write", "EIO"],
  ["rename", "EIO"],
] as const)("a failed %s (%s) keeps the old image, and is retried", async (kind, code) => {
  for (const [seconds, scanned] of [
    [1, 100],
    [3, 0],
  ]) {
    const { fixture, db } = await saved();
    fixture.fileSystem.faults.add({ kind, path: /image/, fault: { type: "error", code } });
    await putMany(db, 100, "new");
    await pass(fixture, seconds);
    expect(fixture.names()).not.toContain(`${IMAGE}.tmp`);
    expect(await scannedAfterKill(fixture, db)).toBe(scanned);
  }
});

test("on a nearly full disk, the index image is deleted and not saved again until there is space", async () => {
  const { fixture, db } = await saved();
  let free = 400_000;
  fixture.fileSystem.freeBytes = async () => free;
  for (let round = 0; round < 3; round++) {
    await putMany(db, 100, "new");
    await pass(fixture);
  }
  expect(fixture.names()).not.toContain(IMAGE);
  free = 2 ** 30;
  await pass(fixture, 10);
  expect(await scannedAfterKill(fixture, db)).toBe(0);
});

test("only durable writes wait for the sync that precedes saving an index image", async () => {
  const { fixture, db } = await saved();
  const fault = { type: "delay", milliseconds: 5000 } as const;
  fixture.fileSystem.faults.add({ kind: "sync", path: /data$/, fault });
  await putMany(db, 100, "new");
  await pass(fixture);
  await db.put("unsynced", "1");
  let isDurable = false;
  void db.put("durable", "1", { sync: "always" }).then(() => (isDurable = true));
  await pass(fixture);
  expect(isDurable).toBe(false);
  await pass(fixture, 5);
  expect(isDurable).toBe(true);
  expect(await scannedAfterKill(fixture, db)).toBe(2);
});

test("a failed sync while saving an index image stops the store", async () => {
  const { fixture, db } = await saved();
  fixture.fileSystem.faults.add({
    kind: "sync",
    path: /data$/,
    fault: { type: "error", code: "EIO" },
  });
  await putMany(db, 100, "new");
  await pass(fixture);
  await expect(db.sync()).rejects.toMatchObject({ code: "BITCASK_SYNC_FAILED" });
  fixture.cutPower();
  expect(text((await fixture.open(OPTIONS)).getSync("k1"))).toBe("old");
});

test("closing cancels a background save of the index image, and leaves nothing open", async () => {
  const { fixture, db } = await saved();
  const fault = { type: "delay", milliseconds: 500 } as const;
  fixture.fileSystem.faults.add({ kind: "write", path: /image/, fault });
  await putMany(db, 100, "new");
  await pass(fixture);
  expect(fixture.names()).toContain(`${IMAGE}.tmp`);
  await Promise.all([db.close(), pass(fixture)]);
  expect([fixture.fileSystem.openHandleCount, fixture.clock.timerCount]).toEqual([0, 0]);
  expect((await fixture.open(OPTIONS)).stats().open.recordsScanned).toBe(0);
});

test("no image is saved while a merge moves keys to its output", async () => {
  const options = { ...OPTIONS, autoMerge: false };
  const { fixture, db } = await saved(options, 2000);
  await putMany(db, 1000, "new");
  const merging = db.merge();
  while (db.stats().files.length < 3) await yieldToEventLoop();
  await Promise.all([pass(fixture), merging]);
  expect(await scannedAfterKill(fixture, db, options)).toBe(0);
});

test("an image is discarded when a corrected clock changes its expiry times", async () => {
  const { fixture, db: first } = await saved();
  await first.close();
  fixture.clock.restart(1e10);
  const db = await fixture.open(OPTIONS);
  await putMany(db, 100, "new", 60_000);
  await pass(fixture);
  const image = await fixture.read(IMAGE);
  fixture.clock.jumpWall(-1e10);
  expect(db.has("k1")).toBe(true);
  expect(db.getEntrySync("k1")?.expiresAtMs).toBe(fixture.clock.wallMs() + 59_000);
  await yieldToEventLoop();
  await fixture.write(IMAGE, image);
  expect(await scannedAfterKill(fixture, db)).toBe(200);
});

test.each([
  ["wait for a save that has copied much", 20, false, 2],
  ["abandon a save at its memory limit", 40, true, 17_002],
])("while an index image is being saved, writes %s", async (_, copiedMib, isAnswered, scanned) => {
  const fixture = new StoreFixture();
  const db = await fixture.open(OPTIONS);
  await putMany(db, 17_000, "old");
  const take = vi.spyOn(FrozenTables.prototype, "take");
  onTestFinished(() => take.mockRestore());
  const fault = { type: "delay", milliseconds: 1000 } as const;
  const delayNextWrite = () =>
    fixture.fileSystem.faults.add({ kind: "write", path: /image/, fault });
  delayNextWrite();
  await pass(fixture);
  (take.mock.contexts[0] as FrozenTables).copiedBytes = copiedMib * 2 ** 20;
  await db.put("first", "1");
  delayNextWrite();
  await pass(fixture);
  const second = db.put("second", "2").then(() => true);
  for (let turn = 0; turn < 30; turn++) await yieldToEventLoop();
  expect(await Promise.race([second, Promise.resolve(false)])).toBe(isAnswered);
  await Promise.all([second, pass(fixture)]);
  expect(fixture.names()).not.toContain(`${IMAGE}.tmp`);
  expect(await scannedAfterKill(fixture, db)).toBe(scanned);
});

test("an image that an interrupted repair leaves behind is not used", async () => {
  const options = { ...OPTIONS, autoMerge: false, dataFileMaxBytes: 1024 };
  const { fixture, db } = await saved(options);
  await db.put("k0", "damaged");
  for (let at = 0; at < 100; at++) await db.put("other", "1");
  await pass(fixture);
  fixture.kill();
  const image = await fixture.read(IMAGE);
  for (const name of fixture.names().filter((name) => name.endsWith(".data"))) {
    const bytes = await fixture.read(name);
    const at = bytes.indexOf("damaged");
    if (at >= 0) await fixture.write(name, bytes.fill(0, at, at + 7));
  }
  const { fileSystem, clock, machine } = fixture;
  await repair(DIRECTORY, {
    acceptLoss: true,
    ports: { fileSystem, clock, processes: machine.start(99) },
  });
  const repaired = await fixture.open({ ...options, readOnly: true });
  await fixture.write(IMAGE, image);
  assert.deepEqual(rowsOf(await fixture.open(options)), rowsOf(repaired));
});

test.each([3, 4])(
  "an image of version %i is not used, since it may have lost keys",
  async (version) => {
    const { fixture, db } = await saved(OPTIONS);
    const rows = rowsOf(db);
    fixture.kill();
    const image = await fixture.read(IMAGE);
    await fixture.write(IMAGE, sealHeader(image, image.subarray(0, 8), version));
    const reopened = await fixture.open(OPTIONS);
    expect(reopened.stats().open.ignoredHints).toMatchObject([
      { reason: "unsupported format version" },
    ]);
    assert.deepEqual(rowsOf(reopened), rows);
  },
);

const KEYS = Array.from({ length: 80 }, (_, at) => String(at).padEnd(at % 4 ? 4 : 30, "-"));

async function recovered(
  disk: MemoryDisk,
  options: InternalOptions,
  atMs: number,
  hasImage: boolean,
) {
  const fixture = new StoreFixture(disk);
  fixture.clock.advance(atMs);
  if (!hasImage) await fixture.fileSystem.unlink(fixture.path(IMAGE));
  await using db = await fixture.open({ ...options, readOnly: true });
  const { open, keys, files } = db.stats();
  assert.deepEqual(open.ignoredHints, []);
  const values = KEYS.map((key) => text(db.getSync(key)));
  return {
    open,
    usage: { keys, files },
    values,
    rows: options.ordered === false ? [] : rowsOf(db),
  };
}

test.each([
  ["plain", {}],
  ["expiring", {}],
  ["unordered", { ordered: false }],
])(
  `image and tail equal a full load after any kill: %s, TITAN_SEED=${SEED}`,
  async (name, more) => {
    const random = new SeededRandom(SEED);
    const options = { ...OPTIONS, ...more, dataFileMaxBytes: 1024, minSpareBytes: 0 };
    const fixture = new StoreFixture();
    const kills: [MemoryDisk, MemoryDisk, number][] = [];
    for (let life = 0; life < 4; life++) {
      const db = await fixture.open(options);
      const { fileSystem, clock } = fixture;
      fileSystem.onOperation = (operation) => {
        if (!isChange(operation) || random.nextInt(30) > 0 || !fixture.names().includes(IMAGE))
          return;
        kills.push([fileSystem.snapshot(), fileSystem.snapshot(), clock.monotonicMs()]);
      };
      let snapshot = db.snapshot();
      for (let step = 0; step < 200; step++) {
        const key = KEYS[random.nextInt(KEYS.length)] as string;
        const ttlMs = name === "expiring" && step % 3 === 0 ? 1 + random.nextInt(9000) : undefined;
        await (random.nextInt(3) === 0
          ? db.delete(key)
          : db.put(key, `${life}.${step}`, { ttlMs }));
        clock.advance(100);
        await yieldToEventLoop();
        if (random.nextInt(40) > 0) continue;
        snapshot.release();
        snapshot = db.snapshot();
      }
      fixture.kill();
    }
    let imagesUsed = 0;
    for (const [first, second, atMs] of kills) {
      const quick = await recovered(first, options, atMs, true);
      const full = await recovered(second, options, atMs, false);
      assert.deepEqual([quick.values, quick.rows], [full.values, full.rows]);
      // A full load also counts the expired keys that had been swept before the image.
      if (name !== "expiring") assert.deepEqual(quick.usage, full.usage);
      if (quick.open.hintEntriesLoaded !== full.open.hintEntriesLoaded) imagesUsed += 1;
    }
    expect(imagesUsed).toBeGreaterThan(kills.length / 2);
  },
);
