/** The image that a store was opened from, while nothing is written and after that. */
import { expect, test } from "vitest";
import type { Bitcask } from "../../src/index.js";
import { IMAGE, keyOf, onOwnDisk, options, shown } from "./imaged-store.js";
import type { StoreFixture } from "./store-fixture.js";

test("a store without new writes keeps its index image, and opens from it", async () => {
  const { fixture, seen } = await onOwnDisk();
  const before = await fixture.read(IMAGE);
  const written: number[] = [];
  fixture.fileSystem.onOperation = ({ kind, path, length }) => {
    if (kind === "write" && path.includes(IMAGE)) written.push(length ?? 0);
  };
  for (let life = 0; life < 3; life += 1) {
    const db = await fixture.open(options);
    expect(db.stats().open).toMatchObject({ recordsScanned: 0, ignoredHints: [] });
    expect(shown(db)).toEqual(seen);
    await db.close();
  }
  expect(written).toEqual([]);
  expect((await fixture.read(IMAGE)).equals(before)).toBe(true);
});

test("any change invalidates the previous index image", async () => {
  const changes: ((db: Bitcask, fixture: StoreFixture) => Promise<unknown>)[] = [
    (db) => db.put(keyOf(1), "another value"),
    (db) => db.delete(keyOf(1)),
    (db) => db.merge({ all: true }),
    async (db, fixture) => {
      // The first to expire does so now; that it was seen is recorded.
      fixture.clock.advance(1200);
      for (const index of [0, 11, 22, 33, 44]) db.has(keyOf(index));
    },
  ];
  for (const change of changes) {
    const { fixture } = await onOwnDisk();
    const db = await fixture.open(options);
    await change(db, fixture);
    const seen = shown(db);
    await db.close();
    const again = await fixture.open(options);
    expect(again.stats().open).toMatchObject({ recordsScanned: 0, ignoredHints: [] });
    expect(shown(again)).toEqual(seen);
    await again.close();
  }
});

test("a removed or corrupt index image is rewritten, or only slows the next open", async () => {
  const { fixture, seen } = await onOwnDisk();
  const db = await fixture.open(options);
  await fixture.fileSystem.unlink(fixture.path(IMAGE));
  await db.close();
  expect(fixture.names()).toContain(IMAGE);
  const second = await fixture.open(options);
  await fixture.write(IMAGE, Buffer.from("spoilt"));
  await second.close();
  const third = await fixture.open(options);
  expect(third.stats().open).toMatchObject({ recordsScanned: 0, ignoredHints: [] });
  expect(shown(third)).toEqual(seen);
  fixture.fileSystem.faults.add({
    kind: "write",
    path: /image$/,
    fault: { type: "error", code: "EIO" },
  });
  await third.close();
  const fourth = await fixture.open(options);
  expect(shown(fourth)).toEqual(seen);
  await fourth.close();
  expect(fixture.fileSystem.openHandleCount).toBe(0);
});
