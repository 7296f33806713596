/** The compaction strategies against a map. `TITAN_RUNS` asks for more random changes of settings. */
import assert from "node:assert/strict";
import { describe, expect, it } from "vitest";
import { createLocation } from "../../src/index/key-index.js";
import { resolveOptions } from "../../src/model/options.js";
import { TUNING_NAMES, TUNINGS } from "../disk-index/tunings.js";
import { assertHolds, type Entries, nameOf, numbered, Rig, seed } from "./rig.js";

const CHANGES = Number(process.env["TITAN_RUNS"] ?? 16);
const KEYS = 120;

/** Flushes random puts and deletions, without waiting for compaction. */
async function write(rig: Rig, flushes: number, deletedPercent = 15): Promise<void> {
  const { random } = rig;
  for (let flush = 0; flush < flushes; flush++) {
    const entries: Entries = new Map();
    while (entries.size < rig.memtableEntries) {
      const location = { ...createLocation(), sequence: random.nextInt(2 ** 30) };
      const isDeleted = random.nextInt(100) < deletedPercent;
      entries.set(nameOf(random.nextInt(KEYS)), isDeleted ? undefined : location);
    }
    await rig.flush(entries);
  }
}

/** Compaction must end, with the right entries in a tree that obeys the settings. */
async function assertSettles(rig: Rig): Promise<void> {
  await rig.tree.compact();
  assert.deepEqual(rig.errors, []);
  assertHolds(rig.set, rig.model);
  const { levels, backlogBytes } = rig.tree.stats();
  const { tieredLevels, maxLevels, isSizeTiered } = rig.files.options.sizes;
  assert.deepEqual([backlogBytes, rig.tree.pressure], [0, 0]);
  assert.ok(levels.length <= maxLevels, `${levels.length} levels`);
  if (isSizeTiered) return;
  assert.equal(rig.tree.sizes.tieredLevels, tieredLevels);
  assert.ok(levels.slice(tieredLevels).every(({ tiers }) => tiers <= 1));
}

describe(`a change of settings, TITAN_SEED=${seed}`, () => {
  const pairs = TUNING_NAMES.flatMap((from) => TUNING_NAMES.map((to) => [from, to] as const));

  it.each(pairs)("from %s to %s takes effect and keeps all entries", async (from, to) => {
    const rig = await Rig.open({ tuning: TUNINGS[from] });
    await write(rig, 24);
    await assertSettles(rig);
    // The change is hardest while the deepest tiered level has several tiers.
    const hasTiers = () => (rig.layout[rig.tree.sizes.tieredLevels - 1]?.length ?? 0) > 1;
    for (let flush = 0; flush < 64 && !hasTiers(); flush++) await write(rig, 1);
    rig.tuning = TUNINGS[to];
    await rig.reopen();
    // Compaction would join the overlapping tiers of a levelled level, and might never end.
    const levelled = rig.set.levels.slice(rig.tree.sizes.tieredLevels);
    assert.ok(levelled.every((tiers) => tiers.length <= 1));
    await write(rig, 8);
    await assertSettles(rig);
  });

  it(
    "a change of compaction settings is correct after every commit, even after a failure and a power cut",
    async () => {
      const rig = await Rig.open();
      const { random } = rig;
      rig.onProgress = () => assertHolds(rig.set, rig.model);
      for (let change = 0; change < CHANGES; change++) {
        const fault = { type: "error", code: "ENOSPC" } as const;
        const merging = random.nextInt(6) === 0 ? rig.tree.compactAll() : rig.tree.compact();
        if (change % 2 === 0)
          rig.disk.faults.add({ skip: random.nextInt(200), times: Infinity, fault });
        const writing = write(rig, random.nextInt(24), random.nextInt(5) === 0 ? 90 : 10);
        for (const result of await Promise.allSettled([merging, writing])) {
          if (result.status === "rejected") rig.errors.push(result.reason);
        }
        if (change % 4 === 1) await assertSettles(rig);
        await rig.tree.close();
        for (const error of rig.errors.splice(0)) assert.match(String(error), /ENOSPC/);
        rig.disk.faults.clear();
        rig.disk = rig.disk.crash();
        rig.tuning = {
          indexCompactionStrategy: (["mixed", "levelled", "size-tiered"] as const)[
            random.nextInt(3)
          ],
          indexLevelGrowth: [2, 3, 100][random.nextInt(3)],
          indexMaxLevels: [2, 3, 4, 32, undefined][random.nextInt(5)],
        };
        await rig.reopen();
        assertHolds(rig.set, rig.model);
      }
    },
    60_000 + CHANGES * 1_000,
  );

  it("a change of compaction settings that shrinks the levels does not stall flushes", async () => {
    const rig = await Rig.open({ tuning: TUNINGS["steep levels"] });
    await rig.flush(numbered(400));
    await rig.tree.compactAll();
    rig.tuning = TUNINGS.levelled;
    await rig.reopen();
    expect(rig.tree.pressure).toBeLessThan(1);
    await assertSettles(rig);
  });

  it("flushes take priority while compaction drains a level that is over its new size limit", async () => {
    const rig = await Rig.open({ tuning: TUNINGS["steep levels"] });
    await rig.flush(numbered(600));
    await rig.tree.compactAll();
    await rig.flush(numbered(4));
    await rig.tree.close();
    const [newest = [], full = []] = rig.layout;
    rig.layout = [[], full, newest];
    rig.tuning = { ...TUNINGS.levelled, indexMaxLevels: 3 };
    await rig.reopen();
    expect(rig.tree.pressure).toBe(0);
    let entriesLeft = 0;
    await write(rig, 2);
    rig.onProgress = () => {
      const [first, second] = rig.tree.stats().levels;
      if (first?.tiers === 0) entriesLeft ||= second?.entries ?? 0;
    };
    await assertSettles(rig);
    expect(entriesLeft).toBeGreaterThan(300);
  });

  it("opening without a strategy or level setting triggers no compaction", async () => {
    const rig = await Rig.open({ tuning: TUNINGS.levelled });
    await rig.flush(numbered(4));
    await rig.tree.close();
    const layout = [[], [], [], [], ...rig.layout];
    rig.layout = layout;
    rig.tuning = resolveOptions();
    await rig.reopen();
    await assertSettles(rig);
    expect(rig.layout).toEqual(layout);
    rig.tuning = resolveOptions(TUNINGS.mixed);
    await rig.reopen();
    await assertSettles(rig);
    expect(rig.layout).toHaveLength(3);
  });

  it("compaction removes the levels that a higher growth factor makes unnecessary", async () => {
    const rig = await Rig.open({ tuning: TUNINGS.levelled });
    await write(rig, 40);
    await assertSettles(rig);
    expect(rig.layout.length).toBeGreaterThan(3);
    rig.tuning = TUNINGS["steep levels"];
    await rig.reopen();
    await assertSettles(rig);
    expect(rig.layout).toHaveLength(2);
  });

  it("compaction drops tombstones that end up in the last allowed level", async () => {
    const rig = await Rig.open();
    await rig.flush(numbered(2).set(nameOf(5), undefined));
    await rig.tree.close();
    rig.layout = [[], ...rig.layout];
    rig.tuning = TUNINGS["two levels"];
    await rig.reopen();
    rig.onProgress = () => assert.equal(rig.layout.length, 2);
    await assertSettles(rig);
    expect(rig.layout.flat(2)).toMatchObject([{ entries: 2, tombstones: 0 }]);
  });
});

it.each(TUNING_NAMES)("%s: overwrites take bounded space, and deletions free it", async (name) => {
  const rig = await Rig.open({ tuning: TUNINGS[name] });
  for (let flush = 0; flush < 127; flush++) {
    await rig.flush(numbered(4, flush % 4, 4));
    await rig.tree.compact();
  }
  const entries = rig.layout.flat(2).reduce((sum, run) => sum + run.entries, 0);
  expect(entries).toBeLessThan(2 * rig.model.size);
  await rig.flush(new Map([...rig.model.keys()].map((key) => [key, undefined])));
  await assertSettles(rig);
  expect(rig.layout).toEqual([]);
});

it("size-tiered compaction rewrites the fewest entries, and levelled compaction the most", async () => {
  const rewritten = async (indexCompactionStrategy: "mixed" | "levelled" | "size-tiered") => {
    const rig = await Rig.open({ tuning: { indexCompactionStrategy, indexLevelGrowth: 30 } });
    for (let flush = 0; flush < 64; flush++) {
      await rig.flush(numbered(4, (flush * 27) % 64, 64));
      await rig.tree.compact();
    }
    return rig.tree.stats().entriesRewritten;
  };
  const mixed = await rewritten("mixed");
  expect(await rewritten("size-tiered")).toBeLessThan(mixed);
  expect(await rewritten("levelled")).toBeGreaterThan(mixed);
});
