/** Compares a disk index with a map, and its counters with those of a memory index. */
import assert from "node:assert/strict";
import { test } from "vitest";
import type { Bitcask, Snapshot } from "../../src/index.js";
import { SeededRandom } from "../../src/testing/index.js";
import { StoreFixture, text } from "../behaviour/store-fixture.js";

const SEED = Number(process.env["TITAN_SEED"] ?? 1);
const STEPS = Number(process.env["TITAN_RUNS"] ?? 200);
const KEYS = 600;
const keyOf = (number: number): string =>
  `${String(number).padStart(3, "0")}${"k".repeat(number % 23)}`;

function compare(view: Bitcask | Snapshot, model: Map<string, string>, random: SeededRandom): void {
  const [gt, lte] = [keyOf(random.nextInt(KEYS / 2)), keyOf(KEYS - random.nextInt(KEYS / 2))];
  const reverse = random.nextInt(2) === 0;
  const keys = [...model.keys()].filter((key) => key > gt && key <= lte).sort();
  const rows = [...view.entriesSync({ gt, lte, reverse })];
  assert.deepEqual(
    rows.map(({ key, value }) => `${text(key)}=${text(value)}`),
    (reverse ? keys.reverse() : keys).map((key) => `${key}=${model.get(key)}`),
  );
  assert.equal(text(view.getSync(gt)), model.get(gt));
}

test.each([20, 300])(`memtables of %i entries, seed ${SEED}`, async (memtableEntries) => {
  const random = new SeededRandom(SEED + memtableEntries);
  const fixture = new StoreFixture();
  const options = { memtableEntries, dataFileMaxBytes: 16_384, sync: "never" } as const;
  let db = await fixture.open({ ...options, index: "disk" });
  const model = new Map<string, string>();
  const snapshots: [Snapshot, Map<string, string>][] = [];
  let merging: Promise<unknown> | undefined;
  for (let step = 0; step < STEPS; step++) {
    const choice = random.nextInt(100);
    const from = random.nextInt(KEYS);
    const count = choice % 3 === 0 ? random.nextInt(150) : 1;
    const keys = Array.from({ length: count }, (_, at) => keyOf(from + at));
    if (choice < 50) {
      await db.batch(keys.map((key) => ({ type: "put", key, value: `${step}` })));
      for (const key of keys) model.set(key, `${step}`);
    } else if (choice < 85) {
      const existed = await Promise.all(keys.map((key) => db.delete(key)));
      assert.deepEqual(
        existed,
        keys.map((key) => model.delete(key)),
      );
    } else if (choice < 92) {
      if (snapshots.push([db.snapshot(), new Map(model)]) > 2) snapshots.shift()?.[0].release();
    } else if (choice < 97) {
      merging = db.merge({ all: choice === 96 });
      // A power cut may end it. The last one is awaited.
      merging.catch(() => undefined);
    } else {
      await db.sync();
      merging = undefined;
      snapshots.length = 0;
      fixture.cutPower();
      db = await fixture.open(options);
      assert.equal(db.stats().open.indexRebuilt, undefined);
    }
    assert.equal(db.stats().keys, model.size);
    for (const [view, seen] of [[db, model] as const, ...snapshots]) compare(view, seen, random);
  }
  await merging;
  const { keys, liveBytes } = db.stats();
  await db.close();
  await using loaded = await fixture.open({ index: "memory" });
  assert.deepEqual([loaded.stats().keys, loaded.stats().liveBytes], [keys, liveBytes]);
  compare(loaded, model, random);
});

test("a merge does not move keys that were written or deleted after it copied them", async () => {
  const fixture = new StoreFixture();
  await using db = await fixture.open({
    index: "disk",
    memtableEntries: 20,
    dataFileMaxBytes: 4096,
    autoMerge: false,
  });
  for (let key = 0; key < 40; key++) await db.put(keyOf(key), "old");
  let writes: Promise<unknown> | undefined;
  fixture.fileSystem.onOperation = ({ path }) => {
    if (!path.endsWith(".data.tmp")) return;
    writes ??= Promise.all([db.put(keyOf(1), "new"), db.delete(keyOf(2))]);
  };
  await db.merge({ all: true });
  await writes;
  assert.deepEqual((await db.getMany([0, 1, 2].map(keyOf))).map(text), ["old", "new", undefined]);
  await using loaded = await fixture.open({ readOnly: true, index: "memory" });
  const liveBytes = (store: Bitcask) => store.stats().files.map((file) => file.liveBytes);
  assert.deepEqual(liveBytes(db), liveBytes(loaded));
});
