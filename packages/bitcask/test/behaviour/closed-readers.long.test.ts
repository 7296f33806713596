/** What readers of a closed store may still do: let go, and nothing to its directory. */
import { expect, test } from "vitest";
import type { Bitcask } from "../../src/index.js";
import { IMAGE, keyOf, onOwnDisk, options, shown } from "./imaged-store.js";
import { StoreFixture, text } from "./store-fixture.js";

/** Some sealed files of garbage, and one that takes writes. */
async function fill(db: Bitcask): Promise<void> {
  for (let round = 0; round < 60; round++) await db.put(`key-${round % 10}`, `value ${round}`);
}

const READERS = [
  [
    "scan",
    async (db: Bitcask) => {
      const rows = db.entries();
      await rows.next();
      return async () => void (await rows.return?.());
    },
  ],
  [
    "snapshot",
    (db: Bitcask) => {
      const snapshot = db.snapshot();
      return Promise.resolve(() => Promise.resolve(snapshot.release()));
    },
  ],
] as const;

for (const [name, begin] of READERS) {
  test(`a ${name} that ends after its store was closed removes no file of a restored one`, async () => {
    const fixture = new StoreFixture();
    const db = await fixture.open({ dataFileMaxBytes: 600, autoMerge: false });
    await fill(db);
    const copy = new Map<string, Uint8Array>();
    for (const file of fixture.names()) {
      if (file.endsWith(".data")) copy.set(file, await fixture.read(file));
    }
    const end = await begin(db);
    await db.merge();
    await db.close();
    for (const [file, bytes] of copy) await fixture.write(file, bytes);
    await end();
    for (let turn = 0; turn < 20; turn++) await new Promise((resolve) => setImmediate(resolve));
    expect(fixture.names()).toEqual(expect.arrayContaining([...copy.keys()]));
  });
}

test("the index has no readers while it is sorted for its image", async () => {
  const { fixture, seen } = await onOwnDisk();
  const db = await fixture.open(options);
  await db.put(keyOf(1), "later 1");
  const snapshot = db.snapshot();
  const begun = db.keysSync();
  begun.next();
  const calls = [
    () => db.stats(),
    () => db.getSync(keyOf(1)),
    () => snapshot.getSync(keyOf(1)),
    () => snapshot.keysSync().next(),
  ];
  const store = { isClosed: false };
  const closing = db.close().then(() => {
    store.isClosed = true;
  });
  let turns = 0;
  for (; !store.isClosed; turns++) {
    for (const call of calls) {
      expect(call).toThrow(expect.objectContaining({ code: "BITCASK_CLOSED" }));
    }
    if (turns === 10) expect(() => begun.next()).toThrow(/closed/);
    if (turns === 20) snapshot.release();
    await new Promise((resolve) => setImmediate(resolve));
  }
  await closing;
  expect(turns).toBeGreaterThan(20);
  expect(fixture.names()).toContain(IMAGE);
  const again = await fixture.open(options);
  expect(again.stats().open).toMatchObject({ recordsScanned: 0, ignoredHints: [] });
  const { entries } = shown(again) as { entries: unknown };
  expect(entries).toEqual((seen as { entries: unknown }).entries);
  await again.close();
});

test("files that a reader still held when the store closed are removed at the next open", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open({ dataFileMaxBytes: 600, autoMerge: false });
  await fill(db);
  const merged = db.stats().files.filter(({ isActive }) => !isActive);
  const snapshot = db.snapshot();
  await db.merge();
  await db.close();
  const names = merged.map(({ id }) => `${String(id).padStart(10, "0")}.data`);
  expect(fixture.names()).toEqual(expect.arrayContaining(names));
  const again = await fixture.open();
  snapshot.release();
  expect(again.stats().open.removedFiles).toEqual(expect.arrayContaining(names));
  expect(fixture.names().filter((name) => names.includes(name))).toEqual([]);
  expect(text(again.getSync("key-9"))).toBe("value 59");
  await again.close();
});
