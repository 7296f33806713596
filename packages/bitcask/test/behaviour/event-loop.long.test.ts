import { describe, expect, test } from "vitest";
import type { Bitcask, BitcaskOptions, SyncMode } from "../../src/index.js";
import { MemoryFileSystem } from "../../src/testing/index.js";
import { StoreFixture } from "./store-fixture.js";

/** What `docs/internals/store.md#writes` grants to the disk between two turns. */
const MAX_BLOCKED_MS = 5;
const MAX_BLOCKED_GROUPS = 256;
const WRITE_MS = 1;
const MODES = ["always", "interval", "never"] as const;

/** A disk whose every write takes 1 ms, and an event loop that counts what it waits for. */
class BusyLoop {
  readonly fixture = new StoreFixture();
  nowMs = 0;
  turns = 0;
  mostBlockedMs = 0;
  #blockedMs = 0;
  #isOver = false;

  constructor(writeMs: number) {
    const { clock } = this.fixture;
    // The timers of this clock never fire: time passes without the event loop getting a turn.
    clock.monotonicMs = () => this.nowMs;
    this.fixture.fileSystem = new MemoryFileSystem({ clock, defer: yieldToEventLoop });
    this.fixture.fileSystem.onOperation = ({ kind }) => {
      if (kind !== "write") return;
      this.nowMs += writeMs;
      this.#blockedMs += writeMs;
      this.mostBlockedMs = Math.max(this.mostBlockedMs, this.#blockedMs);
    };
  }

  /** Runs `work` on a store, watching the loop. */
  async watch(
    sync: SyncMode,
    work: (db: Bitcask) => Promise<void>,
    options: BitcaskOptions = {},
  ): Promise<void> {
    const db = await this.fixture.open({ ...options, sync });
    this.#turn();
    this.mostBlockedMs = 0;
    await work(db);
    this.#isOver = true;
    await db.close();
  }

  #turn(): void {
    this.#blockedMs = 0;
    this.turns += 1;
    if (!this.#isOver) setImmediate(() => this.#turn());
  }
}

describe.each(MODES)("while writes never pause, with sync: %s,", (sync) => {
  test.each([
    ["small puts one by one", 1, 10],
    ["large puts one by one", 1, 200_000],
    ["many puts at once", 600, 10],
  ])(
    "the store yields to the event loop after 5 ms of disk I/O: %s",
    async (_, count, valueBytes) => {
      const loop = new BusyLoop(WRITE_MS);
      const value = new Uint8Array(valueBytes);
      await loop.watch(sync, async (db) => {
        for (let round = 0; round < 20; round++) {
          const puts = Array.from({ length: count }, (_, index) => db.put(`key-${index}`, value));
          await Promise.all(puts);
        }
      });
      expect(loop.mostBlockedMs).toBeLessThanOrEqual(MAX_BLOCKED_MS + WRITE_MS);
    },
  );

  test("the store yields to the event loop after several commit groups, not after every put", async () => {
    const loop = new BusyLoop(0);
    await loop.watch(sync, async (db) => {
      for (let round = 0; round < 5 * MAX_BLOCKED_GROUPS; round++) await db.put("key", "value");
    });
    expect(loop.turns).toBeGreaterThan(4);
    expect(loop.turns).toBeLessThan(40);
  });
});

test("an overdue interval sync happens with the next write, even if its timer has not fired", async () => {
  const loop = new BusyLoop(0);
  const db = await loop.fixture.open({ sync: "interval", syncIntervalMs: 100 });
  for (let round = 0; round < 35; round++) {
    await db.put("key", `value ${round}`);
    loop.nowMs += 10;
  }
  expect(db.stats().writes.syncs).toBe(3);
  await db.close();
});

test.each([
  ["plain", {}],
  ["encrypted", { encryption: { keyId: 1, key: new Uint8Array(32).fill(1) } }],
])(
  "the store yields to the event loop between the blocks of a hint file: %s",
  async (_, options) => {
    const loop = new BusyLoop(0);
    const turnsAt: number[] = [];
    loop.fixture.fileSystem.onOperation = ({ path }) => {
      if (path.endsWith(".hint.tmp")) turnsAt.push(loop.turns);
    };
    const work = async (db: Bitcask) => {
      await Promise.all(Array.from({ length: 60_000 }, (_, index) => db.put(`key-${index}`, "")));
      await db.merge({ all: true });
    };
    await loop.watch("never", work, options);
    // The entries take almost two megabytes, and their file a few writes once they are packed.
    expect(Math.max(...turnsAt) - Math.min(...turnsAt)).toBeGreaterThan(25);
  },
);

function yieldToEventLoop(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
