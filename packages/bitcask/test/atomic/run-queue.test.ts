import { setImmediate as tick } from "node:timers/promises";
import { expect, test } from "vitest";
import type { Transaction } from "../../src/index.js";
import { StoreFixture } from "../behaviour/store-fixture.js";

const times = <T>(length: number, run: (index: number) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length }, (_, index) => run(index)));

async function add(tx: Transaction<number>, key: string, delta = 1): Promise<number> {
  const value = ((await tx.get(key)) ?? 0) + delta;
  tx.put(key, value);
  return value;
}

/** A store that has seen a conflict. Its clock stands still, so no timer can end a wait. */
async function contended() {
  const db = (await new StoreFixture().open()).view<number>({ values: "json" });
  await times(2, () => db.transaction((tx) => add(tx, "first")));
  return db;
}

test("transfer transactions each run once, in FIFO order, whatever order they access keys in", async () => {
  const db = await contended();
  const syncs = db.stats().writes.syncs;
  const order = await times(200, (index) =>
    db.transaction(
      async (tx) => {
        await Promise.all([add(tx, `a${index % 3}`, -1), add(tx, `a${(index % 4) + 3}`)]);
        for (let read = 0; read < 20; read++) await tx.get(`other${read}`);
        return add(tx, "count");
      },
      { maxAttempts: 1 },
    ),
  );
  expect(order).toEqual(order.map((_, index) => index + 1));
  expect([...db.entriesSync({ prefix: "a" })].reduce((sum, { value }) => sum + value, 0)).toBe(0);
  expect(db.stats().writes.syncs - syncs).toBeLessThan(5);
});

test("a transaction that awaits a later transaction does not block it", async () => {
  const db = await contended();
  let later: Promise<number> | undefined;
  const earlier = db.transaction(async (tx) => {
    await tx.get("a");
    await later;
    return add(tx, "b");
  });
  later = db.transaction((tx) => add(tx, "b"));
  expect(await Promise.all([earlier, later])).toEqual([2, 1]);
});

test("transaction callbacks that wait for I/O still run concurrently", async () => {
  const db = await contended();
  let started = 0;
  const seen = await times(50, (index) =>
    db.transaction(async (tx) => {
      await add(tx, `own${index}`);
      started += 1;
      await tick();
      return started;
    }),
  );
  expect(new Set(seen)).toEqual(new Set([50]));
});

test("transactions that fail or are aborted while queued do not block the rest of the queue", async () => {
  const db = await contended();
  const controller = new AbortController();
  const calls = Array.from({ length: 30 }, (_, index) =>
    db.transaction(
      async (tx) => {
        await add(tx, "n");
        if (index % 3 === 1) throw new Error("no");
      },
      { signal: index % 3 === 2 ? controller.signal : undefined },
    ),
  );
  controller.abort();
  const results = await Promise.allSettled(calls);
  expect(results.map(({ status }) => status === "fulfilled")).toEqual(
    calls.map((_, index) => index % 3 === 0),
  );
  expect(db.getSync("n")).toBe(10);
});

test("a transaction that keeps polling one key does not block later transactions", async () => {
  const db = await contended();
  let hasLaterRead = false;
  const earlier = db.transaction(async (tx) => {
    for (let polls = 0; polls < 1000; polls++) {
      await tx.get("a");
      if (hasLaterRead) return true;
    }
    return false;
  });
  const later = db.transaction(async (tx) => {
    await tx.get("b");
    hasLaterRead = true;
  });
  expect(await Promise.all([earlier, later])).toEqual([true, undefined]);
});

test("a callback that is aborted while queued does not get past its first read", async () => {
  const db = await contended();
  const controller = new AbortController();
  let hasContinued = false;
  const first = db.transaction((tx) => add(tx, "n"));
  const queued = db.transaction(
    async (tx) => {
      await tx.get("n");
      hasContinued = true;
    },
    { signal: controller.signal },
  );
  controller.abort();
  await expect(queued).rejects.toMatchObject({ code: "BITCASK_ABORTED" });
  await first;
  await tick();
  expect(hasContinued).toBe(false);
});
