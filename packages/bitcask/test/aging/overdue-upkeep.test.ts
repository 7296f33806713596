/** Opening a store whose upkeep earlier programs have left unfinished. */
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import type { CallOptions } from "@titan/kv-common";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { MergeStep } from "../../src/engine/merge/merge-step.js";
import { Bitcask, type BitcaskEvent } from "../../src/index.js";
import type { InternalOptions } from "../../src/model/options.js";
import { StoreFixture, text } from "../behaviour/store-fixture.js";
import { INDEX_MODES } from "../crash/index-modes.js";
import { newDirectory, open as openShared } from "../shared/rig.js";
import { AgingMachine } from "./aging-machine.js";

const FILE_BYTES = 4096;
const MIB = 1024 * 1024;
const SMALL_FILES = { sync: "never", dataFileMaxBytes: FILE_BYTES } as const;
const WITHOUT_MERGES = { ...SMALL_FILES, autoMerge: false } as const;

async function fillWithGarbage(db: Bitcask): Promise<void> {
  for (let round = 0; round < 40; round++) await db.put("key", `${round % 10}`.repeat(1000));
  await db.close();
}

/** Stalls the next step of a merge. @returns a function that lets it go on */
function stallMerge(): () => void {
  let resume = (): void => undefined;
  const stall = new Promise<void>((resolve) => {
    resume = resolve;
  });
  const spy = vi.spyOn(MergeStep.prototype, "run");
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementationOnce(async function (this: MergeStep) {
    await stall;
    return this.run();
  });
  return resume;
}

function failMerge(code: string): void {
  const spy = vi.spyOn(MergeStep.prototype, "run");
  onTestFinished(() => spy.mockRestore());
  spy.mockRejectedValueOnce(Object.assign(new Error(code), { code }));
}

describe.each(INDEX_MODES)("with a %s index", (index) => {
  async function overdueStore(): Promise<StoreFixture> {
    const fixture = new StoreFixture();
    await fillWithGarbage(await fixture.open({ ...WITHOUT_MERGES, index }));
    return fixture;
  }

  test("opening for writing first does the merge that is overdue", async () => {
    const machine = new AgingMachine({ ...WITHOUT_MERGES, index });
    await fillWithGarbage(await machine.start());
    await using db = await machine.start({ autoMerge: true });
    expect(machine.bytes(/\.data$/)).toBeLessThan(2 * FILE_BYTES);
    expect(text(db.getSync("key"))).toBe("9".repeat(1000));
  });

  test.each<InternalOptions>([
    { readOnly: true },
    { mergesBeforeWrites: false },
    { autoMerge: false },
  ])("opening with %o does not wait for it", async (options) => {
    const fixture = await overdueStore();
    const resumeMerge = stallMerge();
    await using db = await fixture.open({ ...SMALL_FILES, ...options });
    if (options.readOnly !== true) await db.put("other", "value");
    expect(db.stats().merge.completedSteps).toBe(0);
    resumeMerge();
  });

  test.each([undefined, { signal: new AbortController().signal }, { timeoutMs: 1 }])(
    "a first write with the limits %o gets the space that the merge has freed",
    async (limits) => {
      const fixture = await overdueStore();
      fixture.fileSystem.capacityBytes = fixture.fileSystem.snapshot().usedBytes() + 8000;
      await using db = await fixture.open({ ...SMALL_FILES, minSpareBytes: 0 });
      await db.put("large", "x".repeat(20_000), limits);
      expect(db.getSync("large")).toHaveLength(20_000);
    },
  );

  test("a store opens although its overdue merge finds no room", async () => {
    const fixture = await overdueStore();
    failMerge("ENOSPC");
    const types: string[] = [];
    await using db = await fixture.open({ ...SMALL_FILES, onEvent: (one) => types.push(one.type) });
    expect(types).toContain("merge-failed");
    expect(db.getSync("key")).toHaveLength(1000);
  });

  test("opening fails and releases the store if the merge's write fails", async () => {
    const fixture = await overdueStore();
    failMerge("EIO");
    await expect(fixture.open(SMALL_FILES)).rejects.toMatchObject({ code: "BITCASK_WRITE_FAILED" });
    expect(fixture.clock.timerCount).toBe(0);
    await using db = await fixture.open(SMALL_FILES);
    expect(db.getSync("key")).toHaveLength(1000);
  });
});

test("on a full disk, a write waits for a merge no longer than the store's maxWaitMs", async () => {
  const fixture = new StoreFixture();
  await fillWithGarbage(await fixture.open(WITHOUT_MERGES));
  const resumeMerge = stallMerge();
  const options = { ...SMALL_FILES, mergesBeforeWrites: false, minSpareBytes: 0, maxWaitMs: 100 };
  const db = await fixture.open(options);
  const pass = async (ms: number) => {
    for (let step = 0; step < ms; step++) {
      await yieldToEventLoop();
      fixture.clock.advance(1);
    }
  };
  await pass(10_000);
  expect(db.stats().merge.isRunning).toBe(true);
  fixture.fileSystem.capacityBytes = fixture.fileSystem.snapshot().usedBytes();
  const onFailure = vi.fn();
  db.put("large", "x".repeat(20_000)).catch(onFailure);

  await pass(50);
  expect(onFailure).not.toHaveBeenCalled();
  await pass(500);

  expect(onFailure.mock.calls).toMatchObject([
    [{ code: "BITCASK_DISK_FULL", outcome: "not-applied" }],
  ]);
  expect(db.stats().merge).toMatchObject({ isRunning: true, completedSteps: 0 });
  fixture.fileSystem.capacityBytes = Number.POSITIVE_INFINITY;
  resumeMerge();
  await db.close();
  expect(fixture.clock.timerCount).toBe(0);
});

test("opening a large store waits for only a part of a pass", async () => {
  const machine = new AgingMachine({ sync: "never", dataFileMaxBytes: 8 * MIB, autoMerge: false });
  const filling = await machine.start();
  const value = Buffer.alloc(MIB);
  for (let round = 0; round < 80; round++) await filling.put("key", value);
  await filling.close();
  await using db = await machine.start({ autoMerge: true });
  expect(db.stats().merge.bytesReclaimed).toBeGreaterThan(32 * MIB);
  expect(db.stats().merge.bytesReclaimed).toBeLessThanOrEqual(64 * MIB);
});

test("opening sweeps the keys that a program has left to expire without closing", async () => {
  const machine = new AgingMachine(SMALL_FILES);
  const crashing = await machine.start();
  await crashing.put("brief", "x".repeat(3000), { ttlMs: 10 });
  machine.clock.stall(20);
  await using db = await machine.start();
  expect(db.stats()).toMatchObject({ keys: 0, liveBytes: 0 });
});

describe.each<[string, CallOptions]>([
  ["a signal", { signal: new AbortController().signal }],
  ["a short timeout", { timeoutMs: 1 }],
])("programs that always pass %s and never close", (_, limits) => {
  test.each([
    [700, undefined],
    [700, 10],
    [2400, undefined],
  ])("keep the bound on disk space (%i bytes each, ttlMs: %s)", async (bytes, ttlMs) => {
    const machine = new AgingMachine(SMALL_FILES);
    for (let run = 0; run < 80; run++) {
      const db = await machine.start();
      await db.get("done", limits);
      await db.put(ttlMs ? `key${run}` : "key", "x".repeat(bytes), { ttlMs, ...limits });
      machine.clock.stall(20);
      expect(machine.bytes(/\.data$/)).toBeLessThan(4 * FILE_BYTES + 2 * (bytes + 50));
    }
  });
});

describe("a shared store", () => {
  async function overdueDirectory(): Promise<string> {
    const directory = newDirectory();
    await fillWithGarbage(await Bitcask.open(directory, WITHOUT_MERGES));
    return directory;
  }

  test("serves other members while its first owner waits for the merge", async () => {
    const directory = await overdueDirectory();
    const resumeMerge = stallMerge();
    const events: string[] = [];
    const onEvent = ({ type }: BitcaskEvent): number => events.push(type);
    const opening = openShared(directory, { ...SMALL_FILES, onEvent });
    void opening.then(() => events.push("opened"));
    while (events.length === 0) await yieldToEventLoop();
    const member = await openShared(directory, SMALL_FILES);
    await member.put("other", "value");
    expect(events).toEqual(["merge-begun"]);
    resumeMerge();
    expect(await (await opening).get("other")).toBe("value");
    expect(events.indexOf("opened")).toBeGreaterThan(events.indexOf("merge-ended"));
  });

  test("does not make a reader wait that becomes its owner", async () => {
    const directory = await overdueDirectory();
    const resumeMerge = stallMerge();
    const reader = await openShared(directory, { ...SMALL_FILES, readOnly: true });
    expect((await reader.stats()).merge.completedSteps).toBe(0);
    resumeMerge();
  });

  test("is taken over without a wait, and then merges", async () => {
    const directory = await overdueDirectory();
    const owner = await openShared(directory, WITHOUT_MERGES);
    const member = await openShared(directory, SMALL_FILES);
    await owner.close();
    const resumeMerge = stallMerge();
    await member.put("other", "value");
    expect((await member.stats()).merge.completedSteps).toBe(0);
    resumeMerge();
    while ((await member.stats()).merge.completedSteps === 0) await yieldToEventLoop();
  });
});
