/** Scans that are left half-way, as most programs leave them: without a word. */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import type { Bitcask } from "../../src/index.js";
import { BitcaskLevel } from "../../src/level/index.js";
import { collect, DIRECTORY, StoreFixture, text } from "./store-fixture.js";

/** More than may be open at once. */
const MANY = 4200;

test("repeatedly reading one entry from a limited scan leaks nothing", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open({ sync: "never" });
  await db.put("a", "1");
  await db.put("b", "2");
  const range = { reverse: true, limit: 1 };
  const steps = [
    async () => text((await db.keys(range).next()).value),
    async () => text((await db.values(range).next()).value),
    async () => text((await db.entries(range).next()).value?.key),
    async () => text(db.keysSync(range).next().value),
    async () => text(db.entriesSync(range).next().value?.key),
  ];
  const answers = await Promise.all(steps.map((step) => step()));
  expect(answers).toEqual(["b", "2", "b", "b", "b"]);
  // Nobody sees the old versions any more: the files that they lay in go with the merge.
  await db.put("a", "3");
  await db.merge();
  const files = fixture.names().filter((name) => name.endsWith(".data"));
  expect(files).toHaveLength(db.stats().files.length);
  await db.close();
});

test("scans that were abandoned midway never prevent new scans from starting", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open({ sync: "never" });
  await db.batch(["a", "b", "c"].map((key) => ({ type: "put", key, value: key })));
  const kept = db.snapshot();
  const forgotten: unknown[] = [];
  const slow = db.keysSync();
  expect(text(slow.next().value)).toBe("a");
  for (let count = 0; count < MANY; count++) {
    const scan = db.keys();
    expect(text((await scan.next()).value)).toBe("a");
    forgotten.push(scan);
  }
  // What was taken on purpose stays, and so does whatever is begun now.
  expect([...kept.keysSync()].map(text)).toEqual(["a", "b", "c"]);
  expect((await collect(db.keys())).map(text)).toEqual(["a", "b", "c"]);
  expect(() => slow.next()).toThrow(expect.objectContaining({ code: "BITCASK_SNAPSHOT_GONE" }));
  await db.close();
});

test("a burst of scans beyond the limit of open scans completes, and leaves none open", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open({ sync: "never" });
  await db.batch(["a", "b", "c"].map((key) => ({ type: "put", key, value: key })));
  const scan = async (at: number) =>
    (await collect(at % 2 ? db.keys() : db.values())).map(text).join();
  const burst = Promise.all(Array.from({ length: MANY }, (_, at) => scan(at)));
  await db.put("a", "new");
  expect(new Set(await burst)).toEqual(new Set(["a,b,c"]));
  expect(await scan(0)).toBe("new,b,c");
  await db.merge();
  expect(fixture.names().filter((name) => name.endsWith(".data"))).toHaveLength(
    db.stats().files.length,
  );
  await db.close();
});

test.each([
  ["scan", (db: Bitcask) => db.entries()],
  ["backup", (db: Bitcask) => db.backup()],
])("an abandoned %s releases its files when it is garbage-collected", async (_, begin) => {
  const fixture = new StoreFixture();
  const db = await fixture.open({ sync: "never", autoMerge: false });
  await db.put("a", "1");
  await db.put("b", "1");
  await (async () => void (await begin(db).next()))();
  await db.put("a", "2");
  await db.merge();
  const dataFiles = () => fixture.names().filter((name) => name.endsWith(".data")).length;
  expect(dataFiles()).toBeGreaterThan(db.stats().files.length);
  setFlagsFromString("--expose-gc");
  const collectGarbage = runInNewContext("gc") as () => void;
  for (let turn = 0; turn < 200 && dataFiles() > db.stats().files.length; turn++) {
    collectGarbage();
    await new Promise((resolve) => setImmediate(resolve));
  }
  expect(dataFiles()).toBe(db.stats().files.length);
  await db.close();
});

test("Level iterators that are never closed do not prevent new ones from starting", async () => {
  const fixture = new StoreFixture();
  const { fileSystem, clock } = fixture;
  const db = new BitcaskLevel(DIRECTORY, { sync: "never", ports: { fileSystem, clock } });
  await db.batch(["a", "b"].map((key) => ({ type: "put", key, value: key })));
  for (let count = 0; count < MANY; count++) await db.iterator().next();
  expect(await db.keys({ reverse: true, limit: 1 }).next()).toBe("b");
  expect(await db.keys().all()).toEqual(["a", "b"]);
  await db.close();
});
