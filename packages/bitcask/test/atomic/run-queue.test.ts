import { setImmediate as tick } from "node:timers/promises";
import { expect, test } from "vitest";
import type { Transaction } from "../../src/index.js";
import { Bench } from "../behaviour/bench-store.js";

const times = <T>(length: number, run: (index: number) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length }, (_, index) => run(index)));

async function add(tx: Transaction<number>, key: string, delta = 1): Promise<number> {
  const value = ((await tx.get(key)) ?? 0) + delta;
  tx.put(key, value);
  return value;
}

/** A store that has seen a conflict. Its clock stands still, so no timer can end a wait. */
async function contended() {
  const db = (await new Bench().open()).view<number>({ values: "json" });
  await times(2, () => db.transaction((tx) => add(tx, "first")));
  return db;
}

test("transfers in any order of keys run once each, first come first served", async () => {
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

test("a transaction that waits for a later one does not hold it up", async () => {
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

test("callbacks that wait for I/O still overlap", async () => {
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

test("transactions that fail or are aborted while queued pass their place on", async () => {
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
