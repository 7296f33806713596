/** Bursts of transactions. The clock moves only when a test moves it. */
import { AsyncLocalStorage } from "node:async_hooks";
import { setImmediate as tick } from "node:timers/promises";
import { RECORD_WRITE, type RecordWrite } from "@titan/kv-common";
import { expect, test } from "vitest";
import type { BitcaskOptions } from "../../src/index.js";
import { StoreFixture } from "../behaviour/store-fixture.js";

const times = <T>(length: number, run: (index: number) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length }, (_, index) => run(index)));
const never = () => new Promise<never>(() => {});
const NEVER_RAN = { outcome: "not-applied", message: expect.stringContaining("too many calls") };

async function open(options?: BitcaskOptions) {
  const fixture = new StoreFixture();
  const raw = await fixture.open(options);
  const { clock } = fixture;
  const sleep = (ms: number) => new Promise<void>((resolve) => clock.schedule(ms, resolve));
  /** Moves the clock until `work` has settled. */
  async function finish<T>(work: Promise<T>, stepMs = 10): Promise<T> {
    const state = { isDone: false };
    void work.catch(() => {}).then(() => (state.isDone = true));
    for (await tick(); !state.isDone; await tick()) clock.advance(stepMs);
    return work;
  }
  return { raw, db: raw.view<number>({ values: "json" }), clock, sleep, finish };
}

type Db = Awaited<ReturnType<typeof open>>["db"];

test.each([false, true])(
  "a burst of transactions may exceed the default timeout, and few run at once (readOnly: %s)",
  async (readOnly) => {
    const { db, clock, finish } = await open();
    const started: number[] = [];
    let [running, most] = [0, 0];
    const burst = times(2_000, (index) =>
      db.transaction(
        async (tx) => {
          started.push(index);
          most = Math.max(most, ++running);
          await tx.get("k");
          clock.advance(5);
          running -= 1;
        },
        { readOnly },
      ),
    );
    await finish(burst);
    expect(clock.monotonicMs()).toBeGreaterThanOrEqual(10_000);
    expect(started).toEqual(started.map((_, index) => index));
    expect(most).toBeLessThanOrEqual(128);
  },
);

test("time spent synchronously starting transactions does not count toward their timeouts", async () => {
  const { db, clock, finish } = await open();
  let nowMs = clock.monotonicMs();
  const real = clock.monotonicMs.bind(clock);
  // No timer fires during a loop that never yields.
  clock.monotonicMs = () => Math.max(nowMs, real());
  const burst = times(1_000, (index) => {
    nowMs += 10;
    return db.transaction(async (tx) => tx.put(`k${index}`, (await tx.get("k")) ?? 1));
  });
  await finish(burst, 100);
  expect(await db.get("k0")).toBe(1);
});

test.each([false, true])(
  "1,000 transactions that all wait for each other complete (readOnly: %s)",
  async (readOnly) => {
    const { db, finish } = await open();
    let arrived = 0;
    let release: () => void;
    const barrier = new Promise<void>((resolve) => (release = resolve));
    const meet = async (tx: { get(key: string): Promise<unknown> }) => {
      if (++arrived === 1_000) release();
      await barrier;
      await tx.get("k");
    };
    await finish(times(1_000, () => db.transaction(meet, { readOnly })));
    expect(arrived).toBe(1_000);
  },
);

test("hung transaction callbacks do not delay other transactions for long", async () => {
  const { db, clock, finish } = await open();
  const hung = times(300, () => db.transaction(never).catch(({ code }) => code));
  const startMs = clock.monotonicMs();
  await finish(db.transaction((tx) => tx.put("k", 1)));
  expect(clock.monotonicMs() - startMs).toBeLessThan(1_000);
  expect(new Set(await finish(hung, 100))).toEqual(new Set(["BITCASK_TIMEOUT"]));
});

test("400 transactions that share one slow resource complete without timing out", async () => {
  const { db, sleep, finish } = await open();
  let queue = Promise.resolve();
  const use = () => (queue = queue.then(() => sleep(30)));
  await finish(times(400, () => db.transaction(use)));
});

test("a transaction callback can await independent transactions without relying on a timer", async () => {
  const { db } = await open();
  const add = (index: number) =>
    db.transaction((tx) => tx.put(`k${index}`, 1), { independent: true });
  await times(500, (index) => db.transaction(() => add(index)));
  expect(db.stats().keys).toBe(500);
});

test("slow transactions on a hot key all commit", async () => {
  const { db, sleep, finish } = await open();
  const burst = times(200, () =>
    db.transaction(async (tx) => {
      const count = (await tx.get("hot")) ?? 0;
      await sleep(100);
      tx.put("hot", count + 1);
    }),
  );
  await finish(burst, 20);
  expect(await db.get("hot")).toBe(200);
});

test("read-only transactions wait when their snapshots reach the store's limit", async () => {
  const { raw, db, sleep, finish } = await open();
  const others = Array.from({ length: 4_090 }, () => raw.snapshot());
  await finish(
    times(30, () => db.transaction(() => sleep(2_000), { readOnly: true })),
    50,
  );
  for (const one of others) one.release();
});

test("transactions that have a snapshot continue while the other running ones wait for a snapshot", async () => {
  const { raw, db, sleep, finish } = await open();
  const others = Array.from({ length: 3_996 }, () => raw.snapshot());
  const read = () =>
    db.transaction((tx) => sleep(2_000).then(() => tx.get("k")), { readOnly: true });
  await finish(times(400, read), 50);
  for (const one of others) one.release();
});

test("3,000 sleeping transactions with a short timeoutMs all finish in time", async () => {
  const { db, sleep, finish } = await open();
  await finish(times(3_000, () => db.transaction(() => sleep(200), { timeoutMs: 500 })));
});

/** Runs steps as a collection does for one call on the record "r". */
async function writeRecord(db: Db, steps: (() => unknown)[], timeoutMs?: number) {
  const write: RecordWrite = { group: "g", keys: ["r"], bytes: 0, isOneStep: steps.length === 1 };
  try {
    for (const step of steps)
      await db.transaction(step, { timeoutMs, [RECORD_WRITE]: write } as object);
  } finally {
    write.turn?.end();
  }
}

test("a write survives one slow or hung write of its record, but times out behind several hung ones", async () => {
  const { db, clock, sleep, finish } = await open();
  const quick = () => writeRecord(db, [() => 1]);
  const hung = () => writeRecord(db, [never]).catch(({ message }) => message as string);
  await finish(
    Promise.all([writeRecord(db, [() => sleep(6_000)], 30_000), quick(), hung(), quick()]),
    100,
  );
  const startMs = clock.monotonicMs();
  expect((await finish(times(10, hung), 100)).at(-1)).toContain("earlier writes of its record");
  expect(clock.monotonicMs() - startMs).toBeLessThan(11_000);
});

test("writes that reach their own timeout do not fail the other queued writes of the record", async () => {
  const { db, sleep, finish } = await open();
  const slow = (index: number) =>
    index === 6 || index === 7
      ? writeRecord(db, [never], 1_000 * index + 500).catch(() => {})
      : writeRecord(db, [() => sleep(1_000)]);
  await finish(times(12, slow), 100);
});

test("600 transactions that share a pool of slow connections complete without timing out", async () => {
  const { db, sleep, finish } = await open();
  const pool = Array.from({ length: 10 }, () => Promise.resolve());
  const use = (at: number) => (pool[at] = pool[at]!.then(() => sleep(200)));
  await finish(times(600, (index) => db.transaction(() => use(index % 10))));
});

test("the later transactions of a bulk write do not queue behind the calls that wait for it", async () => {
  const { db } = await open();
  await Promise.all([writeRecord(db, [tick, tick]), times(300, () => writeRecord(db, [() => 1]))]);
});

test("timeoutMs and an abort signal end a queued transaction before its callback runs", async () => {
  const { db, finish } = await open();
  const hung = times(1_000, () => db.transaction(never).catch(() => {}));
  const stop = new AbortController();
  let runs = 0;
  const late = db.transaction(() => ++runs, { timeoutMs: 15 });
  const aborted = db.transaction(() => ++runs, { signal: stop.signal });
  stop.abort();
  await expect(aborted).rejects.toMatchObject({ code: "BITCASK_ABORTED", ...NEVER_RAN });
  await expect(finish(late)).rejects.toMatchObject({ code: "BITCASK_TIMEOUT", ...NEVER_RAN });
  await finish(hung, 100);
  expect(runs).toBe(0);
});

test("a write that is aborted in the queue fails at once, even behind a hung write of its record", async () => {
  const { db, finish } = await open();
  const hung = writeRecord(db, [never]).catch(() => {});
  const stop = new AbortController();
  const others = times(300, () => db.transaction(never, { signal: stop.signal }).catch(() => {}));
  const write: RecordWrite = { group: "g", keys: ["r"], bytes: 0, isOneStep: true };
  const outcomes: unknown[] = [];
  const options = { signal: stop.signal, [RECORD_WRITE]: write };
  void db.transaction(() => 1, options as object).catch(({ code }) => outcomes.push(code));
  // The end of the others admits the call, and the same signal ends it before it starts.
  stop.abort();
  await others;
  await tick();
  expect(outcomes).toEqual(["BITCASK_ABORTED"]);
  await finish(hung, 100);
});

test("a timeout after conflicts mentions overload only if many calls are in flight", async () => {
  const { db, clock, finish } = await open();
  const lose = () =>
    db
      .transaction(async (tx) => {
        const count = (await tx.get("hot")) ?? 0;
        await db.put("hot", count + 1);
        clock.advance(500);
        tx.put("hot", 0);
      })
      .then(String, ({ message }) => message as string);
  expect(await finish(lose())).toMatch(/with conflicts on "hot"\. /);
  const [message] = await finish(Promise.all([lose(), times(300, () => db.transaction(tick))]));
  expect(message).toContain('conflicts on "hot", and the program has too many calls in flight');
});

test("a call beyond the queue's limit is refused at once", async () => {
  const { db } = await open({ maxQueuedWrites: 100 });
  const burst = times(100, () => db.transaction(() => 1));
  await expect(db.transaction(() => 1)).rejects.toMatchObject({
    code: "BITCASK_OVERLOADED",
    ...NEVER_RAN,
  });
  await burst;
});

test("a queued transaction callback keeps its caller's async context, and close() waits for it", async () => {
  const { raw, db } = await open();
  const context = new AsyncLocalStorage<number>();
  const burst = times(300, (index) =>
    context.run(index, () => db.transaction(() => context.getStore())),
  );
  await raw.close();
  expect(await burst).toEqual(Array.from({ length: 300 }, (_, index) => index));
});

test("a transaction callback cannot await close(), and the store stays open", async () => {
  const { raw, db, finish } = await open();
  await expect(finish(db.transaction(async () => await raw.close()))).rejects.toMatchObject({
    code: "BITCASK_TRANSACTION_MISUSED",
    message: expect.stringContaining("close()"),
  });
  await db.put("k", 1);
});

test("close() started in a transaction callback takes effect after that transaction commits", async () => {
  const { raw, db, sleep, finish } = await open();
  let closing: Promise<void> | undefined;
  await finish(
    db.transaction(async (tx) => {
      closing = raw.close();
      await sleep(1_000);
      tx.put("k", 1);
    }),
  );
  await closing;
  await expect(db.get("k")).rejects.toMatchObject({ code: "BITCASK_CLOSED" });
});
