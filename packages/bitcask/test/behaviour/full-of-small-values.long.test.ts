/** A disk that the store has filled with values so small that their deletions need more than is kept. */
import { yieldToEventLoop } from "@titan/platform";
import { expect, test } from "vitest";
import type { Bitcask } from "../../src/index.js";
import { KeyvBitcask } from "../../src/keyv/index.js";
import { StoreFixture } from "./store-fixture.js";

const ORDERS = {
  "in the order of their writing": (n: number) => n,
  "all over the files": (n: number) => (n * 7919) % 100_003,
};

async function isDone(write: Promise<unknown>): Promise<boolean> {
  try {
    await write;
    return true;
  } catch (error) {
    expect(error).toMatchObject({ code: "BITCASK_DISK_FULL", outcome: "not-applied" });
    return false;
  }
}

async function filled(
  fixture: StoreFixture,
  place: (n: number) => number,
  index?: "memory" | "disk",
): Promise<Bitcask> {
  fixture.fileSystem.capacityBytes = 4 * 1024 * 1024;
  const db = await fixture.open({ sync: "never", index });
  let count = 0;
  const put = () => {
    const key = `${place(count++)}`.padStart(1000, "0");
    return { type: "put" as const, key, value: "x".repeat(2000) };
  };
  while (await isDone(db.batch(Array.from({ length: 3 }, put))));
  return db;
}

test.each(Object.entries(ORDERS))(
  "on a full disk, clear() removes keys that are located %s",
  async (_, place) => {
    const fixture = new StoreFixture();
    const db = await filled(fixture, place);
    await Object.assign(new KeyvBitcask(db), { ownsAllKeys: true }).clear();
    await db.put("new", new Uint8Array(3 * 1024 * 1024));
    await db.close();
    const again = await fixture.open();
    expect(again.stats().keys).toBe(1);
    await again.close();
  },
);

test.each(Object.entries(ORDERS))(
  "on a full disk, deleting keys %s leaves enough space for the merge that further deletions need",
  async (_, place) => {
    const db = await filled(new StoreFixture(), place);
    for (const key of db.keysSync()) {
      if (await isDone(db.delete(key))) continue;
      await db.merge();
      await db.delete(key);
    }
    expect(db.stats().keys).toBe(0);
    await db.close();
  },
);

test("puts during a merge do not use up the reserved disk space that the merge has borrowed", async () => {
  const fixture = new StoreFixture();
  const db = await filled(fixture, ORDERS["all over the files"]);
  const spareBytes = () => fixture.fileSystem.contents(fixture.path("spare")).length;
  const before = spareBytes();
  for (const key of db.keysSync({ limit: 3 })) await db.delete(key);
  const merge = { hasEnded: false };
  const merged = db.merge().finally(() => {
    merge.hasEnded = true;
  });
  for (let n = 0; !merge.hasEnded; n += 1) {
    await isDone(db.put(`more-${n}`, new Uint8Array(20_000)));
    if (n % 50 === 0) await yieldToEventLoop();
  }
  await merged;
  expect(spareBytes()).toBeGreaterThan(0.9 * before);
  await db.close();
});

const CLEARS = {
  deleteRange: (db: Bitcask) => db.deleteRange({ prefix: "0" }),
  "clear()": (db: Bitcask) => Object.assign(new KeyvBitcask(db), { ownsAllKeys: true }).clear(),
};

test.each([
  ["deleteRange", "memory", false],
  ["deleteRange", "disk", false],
  ["deleteRange", "memory", true],
  ["clear()", "memory", true],
] as const)(
  "%s empties a full disk with a %s index; puts continue: %s",
  async (how, index, hasWriter) => {
    const db = await filled(new StoreFixture(), ORDERS["all over the files"], index);
    const state = { isWriting: hasWriter };
    const writer = (async () => {
      for (let count = 0, alone = 0; state.isWriting; count++) {
        const put = isDone(db.put(`log-${count}`, new Uint8Array(5000)));
        alone = db.stats().writes.queuedWrites > 1 ? 0 : alone + 1;
        await put;
        // The simulated disk refuses a write without an iteration of the event loop, which merges
        // need.
        if (alone > 3) await yieldToEventLoop();
      }
    })();
    await CLEARS[how](db).finally(() => {
      state.isWriting = false;
    });
    await writer;
    expect([...db.keysSync({ prefix: "0" })]).toEqual([]);
    await db.deleteRange({ prefix: "log" });
    await db.merge();
    await db.put("new", new Uint8Array(2 * 1024 * 1024));
    await db.close();
  },
);
