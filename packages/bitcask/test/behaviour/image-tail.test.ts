/** An image of the index stays while few records follow it, and opening replays those. */
import { expect, test } from "vitest";
import type { Bitcask } from "../../src/index.js";
import type { InternalOptions } from "../../src/model/options.js";
import { StoreFixture, text } from "./store-fixture.js";

const IMAGE = "keydir.image";
const OPTIONS: InternalOptions = { minImagedKeys: 0, autoMerge: false };

function shown(db: Bitcask): unknown {
  const { keys, files } = db.stats();
  const rows = [...db.entriesSync()].map((row) => [
    text(row.key),
    text(row.value),
    row.expiresAtMs,
  ]);
  return { keys, files, rows };
}

function putMany(db: Bitcask, count: number, value: string): Promise<unknown> {
  return Promise.all(Array.from({ length: count }, (_, index) => db.put(`k${index}`, value)));
}

/** An open store with an image of 100 keys, and six records after it. */
async function withTail(options = OPTIONS) {
  const fixture = new StoreFixture();
  const first = await fixture.open(options);
  await putMany(first, 100, "old");
  await first.close();
  const image = await fixture.read(IMAGE);
  const db = await fixture.open(options);
  await db.batch([
    { type: "put", key: "k1", value: "batched" },
    { type: "delete", key: "k2" },
  ]);
  await db.delete("k1");
  await db.put("k2", "x".repeat(2000));
  await db.put("fresh", "1", { ttlMs: 60_000 });
  await db.put("k3", "new");
  return { fixture, db, image, seen: shown(db) };
}

test.each([
  ["plain", {}],
  ["in several files", { dataFileMaxBytes: 1024 }],
  ["encrypted", { encryption: { keyId: 1, key: () => Buffer.alloc(32, 1) } }],
])(
  "writes made after the index image are replayed after a close, a kill or a power cut: %s",
  async (_, more) => {
    for (const end of ["close", "kill", "cutPower"] as const) {
      const options = { ...OPTIONS, ...more };
      const { fixture, db, image, seen } = await withTail(options);
      if (end === "close") await db.close();
      else fixture[end]();
      // An image is not synced. This is the power cut that it survives.
      if (end === "cutPower") await fixture.write(IMAGE, image);
      for (const readOnly of [true, false, false]) {
        await using again = await fixture.open({ ...options, readOnly });
        expect(again.stats().open).toMatchObject({ recordsScanned: 6, hintEntriesLoaded: 100 });
        expect(shown(again)).toEqual(seen);
      }
      expect((await fixture.read(IMAGE)).equals(image)).toBe(true);
    }
  },
);

test("replayed writes accumulate across reopenings until the index image is rewritten", async () => {
  const { fixture, db } = await withTail();
  await db.close();
  for (const replayed of [6, 36, 0, 30]) {
    await using again = await fixture.open(OPTIONS);
    expect(again.stats().open.recordsScanned).toBe(replayed);
    await putMany(again, 30, "newer");
  }
});

test.each([
  ["a merge", (db: Bitcask) => db.merge(), false],
  ["many records", (db: Bitcask) => putMany(db, 100, "newer"), true],
  ["many bytes", (db: Bitcask) => db.put("large", "x".repeat(1024 * 1024)), true],
])(
  "after %s, an index image is used only if one of its data files still exists",
  async (_, change, isUsed) => {
    const { fixture, db, image } = await withTail();
    await change(db);
    const seen = shown(db);
    fixture.kill();
    await fixture.write(IMAGE, image);
    await using again = await fixture.open(OPTIONS);
    expect(shown(again)).toEqual(seen);
    expect(fixture.names().includes(IMAGE)).toBe(isUsed);
  },
);

test("a store opens with all its data if reading the index image fails during replay", async () => {
  const { fixture, db, seen } = await withTail();
  await db.close();
  const fault = { type: "error", code: "EIO" } as const;
  await using again = await fixture.open({
    ...OPTIONS,
    onOpenProgress: () =>
      void fixture.fileSystem.faults.add({ kind: "read", path: /image$/, fault }),
  });
  expect(again.stats().open.ignoredHints[0]?.reason).toMatch(/second time/);
  expect(shown(again)).toEqual(seen);
});
