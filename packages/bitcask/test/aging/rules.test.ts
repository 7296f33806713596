/** The rules that keep a store from growing with age, one situation at a time. */
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import type { Bitcask } from "../../src/index.js";
import type { InternalOptions } from "../../src/model/options.js";
import { INDEX_MODES } from "../crash/index-modes.js";
import { DIRECTORY } from "../crash/machine.js";
import { AgingMachine } from "./aging-machine.js";

const FILE_BYTES = 4096;
const MIB = 1024 * 1024;
const SMALL_FILES: InternalOptions = { sync: "never", dataFileMaxBytes: FILE_BYTES };
const DATA = /\.data$/;
const LASTING_KEYS = 120;

const numbers = (count: number): number[] => Array.from({ length: count }, (_, index) => index);

/** Fills about four files, and deletes one key in each ten, which makes no file due. */
async function writeLastingData(db: Bitcask): Promise<void> {
  for (const index of numbers(LASTING_KEYS)) await db.put(`lasting:${index}`, "x".repeat(100));
  for (const index of numbers(LASTING_KEYS / 10)) await db.delete(`lasting:${10 * index}`);
}

/** Creates and deletes keys, whose tombstones fill a third of a file. */
async function turnOver(db: Bitcask, round: number): Promise<void> {
  const keys = numbers(20).map((index) => `session:${round}:${index}`.padEnd(40, "-"));
  await db.batch(keys.map((key) => ({ type: "put", key, value: "" })));
  await db.batch(keys.map((key) => ({ type: "delete", key })));
}

async function expectOnlyLastingData(machine: AgingMachine): Promise<void> {
  const { contents } = await machine.readDataFiles();
  const kept = numbers(LASTING_KEYS).filter((index) => index % 10 !== 0);
  expect([...contents.keys()].sort()).toEqual(kept.map((index) => `lasting:${index}`).sort());
}

describe.each(INDEX_MODES)("with a %s index", (index) => {
  test("merge() drops all tombstones, although the live data takes several files", async () => {
    const machine = new AgingMachine({ ...SMALL_FILES, index, autoMerge: false });
    const db = await machine.start();
    await writeLastingData(db);
    for (const round of numbers(10)) await turnOver(db, round);
    await db.merge();
    expect(db.stats().deadBytes).toBe(0);
    await expectOnlyLastingData(machine);
    await db.close();
  });

  test("files without dead values keep no tombstones, and are not rewritten", async () => {
    const machine = new AgingMachine({ ...SMALL_FILES, index });
    const db = await machine.start();
    for (const index of numbers(LASTING_KEYS)) await db.put(`lasting:${index}`, "x".repeat(100));
    for (const round of numbers(30)) {
      await turnOver(db, round);
      await machine.pass(100);
    }
    expect(db.stats().files.slice(0, 3)).toMatchObject([{ id: 1 }, { id: 2 }, { id: 3 }]);
    expect(db.stats().deadBytes).toBeLessThan(2 * FILE_BYTES);
    await db.close();
  });

  test("a key that is deleted after a merge has copied it does not return", async () => {
    const machine = new AgingMachine({ ...SMALL_FILES, index, autoMerge: false });
    let db = await machine.start();
    await writeLastingData(db);
    let deletion: Promise<unknown> | undefined;
    machine.fileSystem.onOperation = ({ path }) => {
      if (path.endsWith(".data.tmp")) deletion ??= db.delete("lasting:1");
    };
    await db.merge();
    expect(await deletion).toBe(true);
    await db.close();
    // The tombstone's file is now merged without that of the value.
    db = await machine.start({ autoMerge: true });
    for (const round of numbers(2)) await turnOver(db, round);
    await machine.pass(2000);
    expect(db.stats().merge.completedSteps).toBeGreaterThan(0);
    expect((await machine.readDataFiles()).contents.has("lasting:1")).toBe(false);
    await db.close();
  });

  test("a pass comes to its end although each program is killed after one step", async () => {
    const machine = new AgingMachine({ ...SMALL_FILES, index, autoMerge: false });
    const db = await machine.start();
    await writeLastingData(db);
    for (const round of numbers(30)) await turnOver(db, round);
    const { liveBytes } = db.stats();
    await db.close();
    for (const run of numbers(8)) {
      // The oldest data keeps changing, so that its file is always part of the pass.
      const changing = await machine.start();
      await changing.put(`lasting:${1 + run}`, "changed");
      await changing.close();
      let hasMerged = false;
      let isKilled = false;
      const opening = machine.start({
        autoMerge: true,
        onEvent: ({ type }) => {
          isKilled ||= type === "merge-begun" && hasMerged;
          if (isKilled) machine.fileSystem.cutPower();
          hasMerged ||= type === "merge-ended";
        },
      });
      // The power may fail while opening waits for the merge.
      await opening.catch((error: unknown) => expect(isKilled, String(error)).toBe(true));
      await machine.pass(0);
    }
    await machine.start();
    expect(machine.bytes(DATA)).toBeLessThan(liveBytes + 2 * FILE_BYTES);
    await expectOnlyLastingData(machine);
  });

  test("beside a damaged file, merges come to an end and revive no key", async () => {
    const machine = new AgingMachine({ ...SMALL_FILES, index });
    const db = await machine.start();
    await writeLastingData(db);
    await machine.pass(0);
    const damage = (): void => machine.fileSystem.flipBit(`${DIRECTORY}/0000000001.data`, 150, 0);
    damage();
    for (const round of numbers(60)) {
      await turnOver(db, round);
      await machine.pass(100);
    }
    await machine.pass(2000);
    const { merge, deadBytes } = db.stats();
    expect(merge).toMatchObject({ failedSteps: 1, isRunning: false });
    // Only a hint, which a disk index lacks, tells which keys the damaged file has.
    if (index === "memory") expect(deadBytes).toBeLessThan(4 * FILE_BYTES);
    expect(machine.mergedBytes).toBeLessThan(4 * db.stats().writes.bytes);
    damage();
    await expectOnlyLastingData(machine);
    await db.close();
  });

  test("a snapshot keeps no later file unless it can see a version there", async () => {
    const machine = new AgingMachine({ ...SMALL_FILES, index });
    const db = await machine.start();
    for (const key of ["kept", "replaced"]) await db.put(key, "old");
    using snapshot = db.snapshot();
    for (const round of numbers(20)) {
      await db.put("hot", `${round}`.repeat(500));
      if (round === 10) await db.put("replaced", "new");
      await db.merge({ all: true });
    }
    await machine.pass(0);
    // The first file, the one in which the version was replaced, the last output and the active one.
    expect(machine.sizes(DATA)).toHaveLength(index === "memory" ? 4 : 3);
    const values = await snapshot.getMany(["kept", "replaced", "hot"]);
    expect(values.map((value) => value && Buffer.from(value).toString())).toEqual([
      "old",
      "old",
      undefined,
    ]);
    await db.close();
  });

  test("closing sweeps only if the program took the store past a multiple of 8 MiB", async () => {
    const machine = new AgingMachine({ sync: "never", index });
    const keysAfterRun = async (run: number): Promise<number> => {
      const db = await machine.start();
      const { keys } = db.stats();
      await db.put(`answer:${run}`, Buffer.alloc(3 * MIB), { ttlMs: 10 });
      machine.clock.stall(20);
      await db.close();
      return keys;
    };
    const counts: number[] = [];
    for (const run of numbers(4)) counts.push(await keysAfterRun(run));
    expect(counts).toEqual([0, 1, 2, 0]);
    expect(machine.bytes(DATA)).toBeLessThan(4 * MIB);
  });

  test("expired keys stay a fixed share of the index in a busy process", async () => {
    const machine = new AgingMachine({ sync: "never", index });
    const db = await machine.start();
    let mostKeys = 0;
    for (const turn of numbers(80)) {
      const keys = numbers(300).map((at) => `${turn}:${at}`);
      await db.batch(keys.map((key) => ({ type: "put", key, value: "", ttlMs: 500 })));
      await yieldToEventLoop();
      machine.clock.advance(250);
      mostKeys = Math.max(mostKeys, db.stats().keys);
    }
    // These are the keys of four seconds.
    expect(mostKeys).toBeLessThan(16 * 300);
    await db.close();
  });
});

test("closing after a sweep does not wait for the rest of a merge in the background", async () => {
  const options = { sync: "never", dataFileMaxBytes: 4 * MIB, mergeDeadFraction: 0.2 } as const;
  const machine = new AgingMachine({ ...options, autoMerge: false });
  const filling = await machine.start();
  const value = Buffer.alloc(MIB);
  for (const at of numbers(78)) await filling.put(at % 3 === 0 ? "hot" : `key:${at}`, value);
  await filling.close();
  const db = await machine.start({ autoMerge: true });
  await db.put("brief", Buffer.alloc(2 * MIB), { ttlMs: 10 });
  machine.clock.stall(20);
  await db.close();
  expect(machine.mergedBytes).toBeLessThan(16 * MIB);
});

test("once writes pause, an active file that is mostly garbage is merged", async () => {
  const machine = new AgingMachine({ sync: "never" });
  const db = await machine.start();
  for (const _ of numbers(3)) await db.put("key", Buffer.alloc(MIB));
  await machine.pass(0);
  expect(machine.bytes(DATA)).toBeGreaterThan(3 * MIB);
  for (const _ of numbers(10)) await machine.pass(500);
  expect(machine.bytes(DATA)).toBeLessThan(2 * MIB);
  await db.close();
});

test("the manifest forgets the files that earlier programs have merged", async () => {
  const machine = new AgingMachine(SMALL_FILES);
  for (const _ of numbers(20)) {
    const db = await machine.start();
    await db.put("key", "value");
    await db.merge({ all: true });
    await db.close();
  }
  expect(machine.listedFiles).toBeLessThan(6);
});
