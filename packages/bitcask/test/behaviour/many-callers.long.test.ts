import { describe, expect, test } from "vitest";
import { type Bitcask, isBitcaskError } from "../../src/index.js";
import { type MemoryDisk, MemoryFileSystem } from "../../src/testing/index.js";
import { StoreFixture } from "./store-fixture.js";

/** Enough for groups that are written and synced while others are answered. */
const CALLERS = 1300;
const ROUNDS = 4;
/** Long enough for groups that write no zeros ahead: a fault shall hit records. */
const VALUE = "x".repeat(200);

/** Callers who each put a fresh key, wait for the answer, and put the next. */
class Crowd {
  readonly fixture = new StoreFixture();
  /** Calls in their order; the key is the number. */
  calls = 0;
  readonly answered: number[] = [];
  readonly refused: number[] = [];
  readonly outcomes = new Set<string>();
  /** Told when an operation that the event loop went on beside is about to take effect. */
  onDeferred: (() => void) | undefined;

  constructor() {
    const defer = async () => {
      await new Promise<void>((resolve) => setImmediate(resolve));
      this.onDeferred?.();
    };
    this.fixture.fileSystem = new MemoryFileSystem({ clock: this.fixture.clock, defer });
  }

  async run(db: Bitcask, callers = CALLERS): Promise<void> {
    await Promise.all(Array.from({ length: callers }, () => this.#caller(db)));
  }

  async #caller(db: Bitcask): Promise<void> {
    for (let round = 0; round < ROUNDS; round++) {
      const call = this.calls++;
      try {
        await db.put(`${call}`, VALUE);
        this.answered.push(call);
      } catch (error) {
        this.refused.push(call);
        this.outcomes.add(isBitcaskError(error) ? `${error.outcome}` : "another error");
        return;
      }
    }
  }
}

/** What a store holds, which must be what the first calls wrote. @returns how many */
function prefixLength(db: Bitcask): number {
  const { keys } = db.stats();
  const lengths = Array.from({ length: keys }, (_, call) => db.getSync(`${call}`)?.length);
  expect(lengths.findIndex((length) => length !== VALUE.length)).toBe(-1);
  return keys;
}

test("with many concurrent callers, some writes are acknowledged while others are still being written", async () => {
  const crowd = new Crowd();
  const db = await crowd.fixture.open();
  const answeredBefore: number[] = [];
  crowd.fixture.fileSystem.onOperation = ({ kind }) => {
    if (kind === "write") answeredBefore.push(crowd.answered.length);
  };
  await crowd.run(db);
  expect(prefixLength(db)).toBe(CALLERS * ROUNDS);
  // Without that, each write but the first finds more callers answered than the one before.
  expect(new Set(answeredBefore).size).toBeLessThan(answeredBefore.length);
  await db.close();
});

test("concurrent writes share one sync if splitting them would give very small groups", async () => {
  const crowd = new Crowd();
  const db = await crowd.fixture.open();
  await crowd.run(db, 600);
  expect(db.stats().writes).toMatchObject({ records: 600 * ROUNDS, syncs: ROUNDS });
  await db.close();
});

test("a power cut undoes nothing that concurrent callers have seen", async () => {
  const crowd = new Crowd();
  const { fixture } = crowd;
  const { fileSystem, clock } = fixture;
  const db = await fixture.open();
  const moments: { seen: number; disk: MemoryDisk }[] = [];
  const record = () => {
    moments.push({ seen: db.stats().keys, disk: fileSystem.snapshot() });
  };
  fileSystem.onOperation = record;
  crowd.onDeferred = record;
  await crowd.run(db);
  fileSystem.onOperation = undefined;
  crowd.onDeferred = undefined;
  await db.close();
  for (const { seen, disk } of moments) {
    fixture.fileSystem = new MemoryFileSystem({ clock }, disk);
    fixture.cutPower();
    const again = await fixture.open();
    expect(prefixLength(again)).toBeGreaterThanOrEqual(seen);
    await again.close();
  }
  expect(moments.length).toBeGreaterThan(2 * ROUNDS);
});

test("data files are rotated and merged under continuous writes from many callers", async () => {
  const crowd = new Crowd();
  const db = await crowd.fixture.open({ dataFileMaxBytes: 200_000, autoMerge: false });
  const writing = crowd.run(db);
  while (crowd.answered.length < CALLERS) await new Promise((resolve) => setImmediate(resolve));
  const merge = await db.merge({ all: true });
  expect(merge.filesMerged).toBeGreaterThan(0);
  await writing;
  crowd.fixture.cutPower();
  const again = await crowd.fixture.open();
  expect(prefixLength(again)).toBe(CALLERS * ROUNDS);
  await again.close();
});

describe.each([
  ["write", "ENOSPC", "not-applied"],
  ["write", "EIO", "unknown"],
  ["sync", "EIO", "unknown"],
] as const)("a %s that fails with %s", (kind, code, outcome) => {
  test.each([0, 1, 2, 3, 4, 5])(
    "after %i successful calls loses no acknowledged write of concurrent callers",
    async (skip) => {
      const crowd = new Crowd();
      const db = await crowd.fixture.open();
      crowd.fixture.fileSystem.faults.add({ kind, skip, fault: { type: "error", code } });
      await crowd.run(db);
      expect(crowd.outcomes).toContain(outcome);
      const isStopped = outcome === "unknown";
      if (!isStopped) expect(prefixLength(db)).toBe(crowd.answered.length);
      await db.close().catch(() => undefined);
      crowd.fixture.cutPower();
      const again = await crowd.fixture.open();
      const kept = prefixLength(again);
      // Whoever was answered called before everyone who was refused.
      expect(Math.max(...crowd.answered, -1)).toBeLessThan(Math.min(...crowd.refused));
      expect(kept).toBeGreaterThanOrEqual(crowd.answered.length);
      if (!isStopped) expect(kept).toBe(crowd.answered.length);
      await again.close();
    },
  );
});
