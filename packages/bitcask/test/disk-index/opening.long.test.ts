import { expect, test } from "vitest";
import type { BitcaskEvent } from "../../src/index.js";
import { Bitcask, IndexMemory } from "../../src/index.js";
import type { OpenProgress } from "../../src/model/stats.js";
import { collect, StoreFixture, text } from "../behaviour/store-fixture.js";
import { DISK, fill, idle, indexOf, keyOf, MIB, runsOf } from "./stores.js";

async function filled(options = {}, count = 2000): Promise<StoreFixture> {
  const fixture = new StoreFixture();
  await using db = await fixture.open({ ...DISK, ...options });
  await fill(db, count);
  await idle(fixture);
  return fixture;
}

test.each([
  [{ index: "lsm" }, '"memory" or "disk"'],
  [{ indexMemory: 8 * MIB }, "pass new IndexMemory"],
])(
  "the invalid index options %j are refused before anything is written",
  async (options: object, message) => {
    const fixture = new StoreFixture();
    await expect(fixture.open({ ...DISK, ...options })).rejects.toThrow(message);
    expect(fixture.names()).toEqual([]);
  },
);

test.each([128, Number.NaN, "64MB"])("an index memory of %s is refused", (bytes) => {
  expect(() => new IndexMemory(bytes as number)).toThrow("at least 4194304 bytes");
});

test.each([{ indexMemoryBytes: 8 * MIB }, { indexFilterBits: 11 }, { onIndexDamage: () => {} }])(
  "%o is refused as an unknown option",
  async (options: object) => {
    const opening = Bitcask.open(":memory:", options);
    await expect(opening).rejects.toThrow(`has no option "${Object.keys(options)[0]}"`);
  },
);

test("a store converts between memory and disk index with progress reports, and otherwise keeps its mode", async () => {
  const fixture = await filled({ index: "memory", dataFileMaxBytes: 16_384, minImagedKeys: 0 });
  let keys = 2000;
  for (const index of ["disk", "memory", "disk"] as const) {
    const shares: number[] = [];
    const onOpenProgress = (at: OpenProgress) => void shares.push(at.loadedBytes / at.totalBytes);
    const converted = await fixture.open({ index, onOpenProgress, autoMerge: false });
    expect(await converted.delete(keyOf(--keys))).toBe(true);
    await converted.close();
    expect(shares.length).toBeGreaterThan(3);
    expect(shares).toEqual([...shares.slice(0, -1).sort((a, b) => a - b), 1]);
    await using db = await fixture.open({ autoMerge: false });
    const isOnDisk = index === "disk";
    expect(["index" in db.stats(), runsOf(fixture).length > 0]).toEqual([isOnDisk, isOnDisk]);
    expect(text(await fixture.read("manifest"))).toContain(`TITAN-BITCASK ${isOnDisk ? 2 : 1} `);
    expect(db.stats().open.indexRebuilt).toBeUndefined();
    expect(await collect(db.keys())).toHaveLength(keys);
  }
});

test.each([
  [10_000, 1],
  [100, 100],
])("a crash after %i keys written %i times replays two memtables at most", async (keys, times) => {
  const fixture = new StoreFixture();
  const db = await fixture.open(DISK);
  for (let round = 1; round <= times; round++) await fill(db, keys, `${round}`);
  fixture.kill();
  await using again = await fixture.open();
  expect(again.stats().open.recordsScanned).toBeLessThanOrEqual(600);
  expect(again.stats()).toMatchObject({ keys, open: { hintEntriesLoaded: 0 } });
  expect(text(again.getSync(keyOf(99)))).toBe(`${times}`);
});

test("a damaged block fails reads and writes of its keys until reopening rebuilds it", async () => {
  const fixture = await filled();
  for (const name of runsOf(fixture)) fixture.fileSystem.flipBit(fixture.path(name), 20, 1);
  const events: BitcaskEvent[] = [];
  const db = await fixture.open({ onEvent: (event) => events.push(event) });
  const key = keyOf(0);
  const corrupt = { code: "BITCASK_CORRUPT" };
  const onDamage = () => undefined;
  expect(() => db.has(key)).toThrow(expect.objectContaining(corrupt));
  await expect(db.getMany([key], { onDamage })).rejects.toMatchObject(corrupt);
  await expect(collect(db.entries({ onDamage }))).rejects.toMatchObject(corrupt);
  for (const write of [
    () => db.put(key, "new"),
    () => db.delete(key),
    () => db.persist(key),
    () => db.deleteRange({ prefix: "" }),
  ]) {
    await expect(write()).rejects.toMatchObject({ ...corrupt, outcome: "not-applied" });
  }
  await db.put("other", "1");
  await expect(db.merge({ all: true })).rejects.toMatchObject(corrupt);
  expect(events.filter(({ type }) => type === "index-damaged")).toMatchObject([{ error: corrupt }]);
  expect(indexOf(db).isDamaged).toBe(true);
  fixture.cutPower();
  await using again = await fixture.open();
  expect([again.stats().keys, text(again.getSync(key))]).toEqual([2001, "v"]);
});

test("a writer rebuilds a missing index file, and a reader can use a memory index instead", async () => {
  const fixture = await filled();
  await fixture.fileSystem.unlink(fixture.path(runsOf(fixture)[0] as string));
  await expect(fixture.open({ readOnly: true })).rejects.toMatchObject({ code: "BITCASK_CORRUPT" });
  await using reader = await fixture.open({ readOnly: true, index: "memory" });
  await using db = await fixture.open();
  expect(db.stats().open.indexRebuilt).toContain("missing");
  expect([reader.stats().keys, [...db.keysSync()].length]).toEqual([2000, 2000]);
});

test("opening fails with advice if the keys exceed the memory limit", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open({ sync: "never" });
  for (let key = 0; key < 400; key++) await db.put(`${key}`.padEnd(40_000), "");
  await db.close();
  const small = { index: "disk", indexMemory: new IndexMemory(4 * MIB) } as const;
  await expect(fixture.open({ maxKeydirBytes: 4 * MIB })).rejects.toThrow('index: "disk"');
  await expect(fixture.open({ ...small, readOnly: true })).rejects.toThrow("open it for writing");
  await using converted = await fixture.open(small);
  expect(converted.has("7".padEnd(40_000))).toBe(true);
});

test("a read-only store keeps its snapshot while the writer replaces every file", async () => {
  const fixture = await filled();
  await using db = await fixture.open(DISK);
  await db.delete(keyOf(5));
  await using reader = await fixture.open({ readOnly: "snapshot", maxOpenFiles: 1 });
  await fill(db, 2000, "new");
  await db.merge({ all: true });
  expect((await collect(reader.values())).map(text)).toEqual(Array(1999).fill("v"));
});

test("a merge encrypts the disk index files, and re-encrypts them after a key rotation", async () => {
  const fixture = await filled();
  const showsKeys = (name: string) =>
    text(fixture.fileSystem.contents(fixture.path(name)))?.includes("key-00");
  expect(runsOf(fixture).some(showsKeys)).toBe(true);
  for (const keyId of [1, 2]) {
    const key = (id: number) => Buffer.alloc(32, id);
    const db = await fixture.open({ ...DISK, encryption: { keyId, key } });
    await db.merge();
    await db.close();
    expect(fixture.names().filter(showsKeys)).toEqual([]);
    await using reader = await fixture.open({
      readOnly: true,
      encryption: { keyId, key: key(keyId) },
    });
    expect(indexOf(reader).diskBytes).toBeGreaterThan(0);
    expect(await collect(reader.values())).toHaveLength(2000);
  }
});

test("the index files of an interrupted rebuild are not mistaken for those that it replaces", async () => {
  const fixture = await filled({ index: "memory" }, 100);
  await (await fixture.open(DISK)).close();
  await fixture.fileSystem.unlink(fixture.path(runsOf(fixture)[0] as string));
  const onOpenProgress = ({ loadedBytes, totalBytes }: OpenProgress) => {
    if (loadedBytes === totalBytes) fixture.kill();
  };
  await expect(fixture.open({ ...DISK, onOpenProgress })).rejects.toThrow();
  await using db = await fixture.open(DISK);
  expect(await collect(db.keys())).toHaveLength(100);
});
