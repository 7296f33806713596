import assert from "node:assert/strict";
import type { Random } from "@titan/platform";
import { describe, expect, it } from "vitest";
import type { Location } from "../../src/index/key-index.js";
import { MAX_KEY_BYTES } from "../../src/index/keys/key-probe.js";
import { assertHolds, type Entries, get, live, nameOf, numbered, Rig, scan, seed } from "./rig.js";

const binary = (random: Random): string =>
  Array.from({ length: 1 + random.nextInt(9) }, () => "\0\0\0\xff"[random.nextInt(4)]).join("");
const LENGTHS = [0, 250, 250, 1020, 4060, MAX_KEY_BYTES - 9];

function randomLocation(random: Random): Location {
  const upTo = (bits: number): number => 2 ** random.nextInt(bits + 1) - 1;
  const place = { fileId: upTo(32), position: upTo(48), size: upTo(32), flags: upTo(6) };
  return { ...place, sequence: upTo(53), expiresAt: random.nextInt(2) * upTo(53), isNewest: false };
}

describe(`runs against a map, TITAN_SEED=${seed}`, () => {
  it.each<[string, number, Partial<Rig>, (random: Random, round: number) => string]>([
    ["binary keys", 150, {}, binary],
    [
      "a moving range, encrypted",
      80,
      { keyId: 1 },
      (random, round) => nameOf(3 * round + random.nextInt(30)),
    ],
    ["long keys", 12, {}, (random) => "k".repeat(LENGTHS[random.nextInt(6)] ?? 0) + binary(random)],
    ["full-size blocks", 18, { memtableEntries: 256 }, (random) => binary(random) + binary(random)],
  ])(
    "the disk index matches a reference model after every commit: %s",
    async (_, rounds, settings, drawKey) => {
      const rig = await Rig.open(settings);
      const { random, model } = rig;
      rig.onProgress = () => assertHolds(rig.set, model);
      let pinned = { set: rig.set.retain(), model: new Map(model) };
      for (let round = 0; round < rounds; round++) {
        const entries: Entries = new Map();
        for (let count = random.nextInt(2 * rig.memtableEntries); count > 0; count--) {
          entries.set(
            drawKey(random, round),
            random.nextInt(4) ? randomLocation(random) : undefined,
          );
        }
        await rig.flush(entries);
        const from = drawKey(random, round);
        const isInclusive = round % 2 === 0;
        const others = live(model).filter(([key]) => isInclusive || key !== from);
        assert.deepEqual(get(rig.set, from), model.get(from));
        assert.deepEqual(
          scan(rig.set, false, from, isInclusive),
          others.filter(([key]) => key >= from),
        );
        assert.deepEqual(
          scan(rig.set, true, from, isInclusive),
          others.filter(([key]) => key <= from).reverse(),
        );
        if (round % 8 !== 7) continue;
        if (random.nextInt(2) === 0) await rig.tree.compact();
        assertHolds(pinned.set, pinned.model);
        pinned.set.release();
        rig.cache.resize(random.nextInt(600_000));
        if (random.nextInt(2) === 0) await rig.reopen();
        pinned = { set: rig.set.retain(), model: new Map(model) };
      }
      pinned.set.release();
      await rig.tree.compactAll();
      await rig.tree.compact();
      await rig.set.verify();
      await rig.tree.close();
      const runs = rig.layout.flat(2);
      expect(rig.errors).toEqual([]);
      expect(runs.reduce((sum, run) => sum + run.entries, 0)).toBe(live(model).length);
      expect(rig.disk.paths().filter((path) => path.endsWith(".run"))).toHaveLength(runs.length);
      expect(rig.disk.openHandleCount).toBe(0);
    },
  );
});

describe("under disk faults, the sorted runs of a disk index", () => {
  async function load(rig: Rig): Promise<void> {
    for (let round = 0; round < 8; round++) {
      await rig.flush(numbered(4, round, 5).set(nameOf(round + 1), undefined));
      await rig.tree.compact();
    }
  }

  it("lose no data if the disk fails at any operation and a power cut follows", async () => {
    const whole = await Rig.open();
    await load(whole);
    for (let skip = 0; skip < whole.disk.operationCount; skip++) {
      const rig = await Rig.open();
      rig.disk.faults.add({ skip, times: Infinity, fault: { type: "error", code: "ENOSPC" } });
      await load(rig).catch((error: unknown) => assert.match(String(error), /ENOSPC/));
      rig.disk.faults.clear();
      assertHolds(rig.set, rig.model);
      rig.disk = rig.disk.crash();
      await rig.reopen();
      rig.errors.length = 0;
      await rig.tree.compact();
      assertHolds(rig.set, rig.model);
      assert.deepEqual(rig.errors, []);
    }
  });

  it.each([0, 1])("report a flipped bit in any byte, with encryption key %i", async (keyId) => {
    const rig = await Rig.open({ keyId });
    await rig.flush(numbered(8));
    const path = rig.files.pathOf(1);
    const damage = { code: "BITCASK_CORRUPT", file: path };
    for (const offset of rig.disk.contents(path).keys()) {
      rig.disk.flipBit(path, offset, offset % 8);
      await rig.reopen();
      assert.throws(() => assertHolds(rig.set, rig.model), damage);
      await assert.rejects(rig.set.verify(), damage);
      rig.disk.flipBit(path, offset, offset % 8);
    }
  });
});
