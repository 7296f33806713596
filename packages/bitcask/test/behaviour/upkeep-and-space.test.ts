/** Upkeep starts only if it fits on the disk, and never makes a write fail. */
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import type { CallOptions } from "@titan/kv-common";
import { describe, expect, test } from "vitest";
import { changesOf } from "../../src/api/bitcask.js";
import type { Bitcask, BitcaskEvent } from "../../src/index.js";
import type { InternalOptions } from "../../src/model/options.js";
import { INDEX_MODES } from "../crash/index-modes.js";
import { StoreFixture, text } from "./store-fixture.js";

const MIB = 1024 * 1024;

/** A closed store whose first file is due, and has 4 MiB of live values. */
async function storeWithDueFile(options: InternalOptions): Promise<StoreFixture> {
  const fixture = new StoreFixture();
  const db = await fixture.open({ ...options, autoMerge: false });
  for (let at = 0; at < 100; at++) await db.put(`key:${at}`, Buffer.alloc(MIB / 16));
  await db.merge({ all: true });
  for (let at = 64; at < 100; at++) await db.delete(`key:${at}`);
  await db.close();
  return fixture;
}

function leaveFree({ fileSystem }: StoreFixture, bytes: number): void {
  fileSystem.capacityBytes = fileSystem.snapshot().usedBytes() + bytes;
}

describe.each(INDEX_MODES)("with a %s index", (index) => {
  const options = { index, sync: "never", mergeDeadFraction: 0.3 } as const;

  test("a merge that cannot fit writes nothing, reports that, and runs once there is room", async () => {
    const fixture = await storeWithDueFile(options);
    leaveFree(fixture, 2 * MIB);
    const outputs: string[] = [];
    fixture.fileSystem.onOperation = ({ path }) => {
      if (path.endsWith(".data.tmp")) outputs.push(path);
    };
    const events: BitcaskEvent[] = [];
    await using db = await fixture.open({ ...options, onEvent: (event) => events.push(event) });
    while (events.length < 2) await yieldToEventLoop();
    expect(events).toMatchObject([
      { type: "merge-begun" },
      { type: "merge-failed", error: { code: "BITCASK_DISK_FULL" } },
    ]);
    expect(outputs).toEqual([]);
    leaveFree(fixture, 1024 * MIB);
    while (db.stats().merge.completedSteps === 0) await fixture.clock.advanceAsync(1000);
    expect(db.stats().merge.bytesReclaimed).toBeGreaterThan(2 * MIB);
  });

  test("a merge runs on a file system that always reports no free space", async () => {
    const fixture = await storeWithDueFile(options);
    fixture.fileSystem.freeBytes = async () => 0;
    await using db = await fixture.open(options);
    const merge = () => db.stats().merge;
    while (merge().completedSteps + merge().failedSteps === 0)
      await fixture.clock.advanceAsync(100);
    expect(merge().failedSteps).toBe(0);
    expect(merge().bytesReclaimed).toBeGreaterThan(2 * MIB);
  });

  describe("beside slow upkeep", () => {
    const full = { code: "BITCASK_DISK_FULL", outcome: "not-applied" };
    const large = Buffer.alloc(MIB);

    async function fillDuringUpkeep() {
      const fixture = await storeWithDueFile(options);
      const db = await fixture.open({ ...options, autoMerge: false });
      const { queue } = changesOf(db).store;
      let end!: () => void;
      void queue.upkeep.track(new Promise<void>((resolve) => (end = resolve)));
      const endUpkeep = (freedBytes: number): void => {
        leaveFree(fixture, freedBytes);
        end();
      };
      leaveFree(fixture, 0);
      /** Lets the disk work before each step of the clock. */
      const pass = async (ms: number): Promise<void> => {
        for (let step = 0; step < ms; step++) {
          await yieldToEventLoop();
          await fixture.clock.advanceAsync(1);
        }
      };
      return { db, pass, endUpkeep };
    }

    test("a write's timeout ends only its own wait, with an unknown outcome", async () => {
      const { db, pass, endUpkeep } = await fillDuringUpkeep();
      const limited = db.put("new", large, { timeoutMs: 200 }).catch((error: unknown) => error);
      const patient = db.put("other", large);
      await pass(300);
      expect(await limited).toMatchObject({ code: "BITCASK_TIMEOUT", outcome: "unknown" });
      expect(db.stats().writes.queuedWrites).toBe(2);
      endUpkeep(16 * MIB);
      await patient;
      expect([db.has("new"), db.has("other")]).toEqual([true, true]);
    });

    test("a call that gives up behind a waiting write is not applied, and ends no wait", async () => {
      const { db, pass, endUpkeep } = await fillDuringUpkeep();
      const put = db.put("new", large);
      await pass(200);
      const stop = new AbortController();
      const calls = Promise.allSettled([
        db.delete("key:1", { timeoutMs: 100 }),
        db.delete("key:2", { signal: stop.signal }),
      ]);
      await pass(200);
      stop.abort();
      expect(await calls).toMatchObject([
        { reason: { code: "BITCASK_TIMEOUT", outcome: "not-applied" } },
        { reason: { code: "BITCASK_ABORTED", outcome: "not-applied" } },
      ]);
      endUpkeep(16 * MIB);
      await put;
      expect([db.has("new"), db.has("key:1"), db.has("key:2")]).toEqual([true, true, true]);
    });

    test.each<[string, (db: Bitcask, limits: CallOptions) => Promise<unknown>]>([
      ["put", (db, limits) => db.put("new", large, limits)],
      ["update", (db, limits) => db.update("new", () => large, limits)],
      ["transaction", (db, limits) => db.transaction((tx) => tx.put("new", large), limits)],
      ["get", (db, limits) => Promise.all([db.put("new", large), db.get("key:1", limits)])],
    ])("limits of %s that are not reached make no write fail", async (_, write) => {
      const { db, pass, endUpkeep } = await fillDuringUpkeep();
      const writing = write(db, { timeoutMs: 400, signal: new AbortController().signal });
      await pass(300);
      expect(db.stats().writes.queuedWrites).toBe(1);
      endUpkeep(16 * MIB);
      await writing;
      expect(db.getSync("new")).toHaveLength(MIB);
    });

    test("a write is refused if the upkeep has freed too little", async () => {
      const { db, pass, endUpkeep } = await fillDuringUpkeep();
      const put = db.put("new", large).catch((error: unknown) => error);
      await pass(200);
      expect(db.stats().writes.queuedWrites).toBe(1);
      endUpkeep(0);
      expect(await put).toMatchObject(full);
    });
  });

  describe.each([
    ["succeeds", 4 * MIB, 1],
    ["fails", 0, 0],
  ])("if a merge has taken the free space and then %s", (_, regainedBytes, completedSteps) => {
    /** Resolves when a write has found the disk full. */
    let hasFailed: Promise<void>;

    async function fillDuringMerge() {
      const fixture = await storeWithDueFile(options);
      const { fileSystem } = fixture;
      const db = await fixture.open(options);
      const output = () => fileSystem.paths().find((path) => path.endsWith(".data.tmp"));
      while (output() === undefined) await fixture.clock.advanceAsync(1);
      leaveFree(fixture, 0);
      // Undoing the write truncates the active file. Another program may then free some space.
      hasFailed = new Promise((resolve) => {
        fileSystem.onOperation = ({ kind }) => {
          if (kind !== "truncate") return;
          fileSystem.onOperation = undefined;
          fileSystem.capacityBytes += regainedBytes;
          resolve();
        };
      });
      return db;
    }

    test("writes wait for it, and are stored in their order", async () => {
      await using db = await fillDuringMerge();
      await Promise.all([db.put("new", "x".repeat(100_000)), db.sync(), db.put("new", "last")]);
      expect(text(db.getSync("new"))).toBe("last");
      expect(db.stats().merge.completedSteps).toBe(completedSteps);
    });

    test("a deletion does not wait for it", async () => {
      await using db = await fillDuringMerge();
      expect(await db.delete("key:1")).toBe(true);
      expect(db.stats().merge).toMatchObject({
        isRunning: true,
        completedSteps: 0,
        failedSteps: 0,
      });
    });

    test("a write that cannot fit is refused, but not those made while it waited", async () => {
      await using db = await fillDuringMerge();
      const calls = [db.put("huge", Buffer.alloc(20 * MIB)), db.put("behind", "value")];
      const refusals = Promise.allSettled(calls);
      await hasFailed;
      await yieldToEventLoop();
      expect(db.stats().writes.queuedWrites).toBe(2);
      const later = [db.put("small", "value"), db.delete("key:1"), db.increment("huge")];
      expect(await Promise.all(later)).toEqual([undefined, true, { value: 1 }]);
      const reason = { code: "BITCASK_DISK_FULL", outcome: "not-applied" };
      expect(await refusals).toMatchObject([{ reason }, { reason }]);
    });
  });
});
