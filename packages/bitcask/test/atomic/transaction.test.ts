import assert from "node:assert/strict";
import { AsyncResource } from "node:async_hooks";
import { setImmediate as tick } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { deflateCodec, type Transaction, type TransactionRange } from "../../src/index.js";
import type { InternalOptions } from "../../src/model/options.js";
import { SeededRandom } from "../../src/testing/index.js";
import { collect, StoreFixture, text } from "../behaviour/store-fixture.js";

type Tx = Transaction<number>;
const never = (): Promise<never> => new Promise(() => {});
const refusal = (code: string): object => ({ code: `BITCASK_${code}`, outcome: "not-applied" });
const times = <T>(length: number, run: (index: number) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length }, (_, index) => run(index)));

async function open(options: InternalOptions = {}) {
  const fixture = new StoreFixture();
  const raw = await fixture.open(options);
  return { fixture, raw, db: raw.view<number>({ values: "json" }) };
}

async function add(tx: Tx, key = "n", delta = 1): Promise<number> {
  const value = ((await tx.get(key)) ?? 0) + delta;
  tx.put(key, value);
  return value;
}

/** Runs the clock until `work` has settled. */
async function withTime<T>(fixture: StoreFixture, work: Promise<T>): Promise<T> {
  const done = Promise.allSettled([work]);
  while ((await Promise.race([done, tick()])) === undefined) fixture.clock.advance(1);
  return work;
}

describe.each<[string, InternalOptions]>([
  ["a memory index", {}],
  ["a disk index", { index: "disk" }],
  ["a full queue", { maxQueuedBytes: 100 }],
  [
    "encryption",
    { encryption: { keyId: 1, key: Buffer.alloc(32, 1) }, compression: { codec: deflateCodec() } },
  ],
])("with %s", (_, options) => {
  test("concurrent transfers preserve the total balance in every read, and after a power cut", async () => {
    const { fixture, db } = await open(options);
    const random = new SeededRandom(1);
    const total = async (tx: Tx): Promise<void> =>
      assert.equal(
        (await collect(tx.entries())).reduce((sum, { value }) => sum + value, 0),
        0,
      );
    const transfer = async (from: number, to: number): Promise<void> =>
      db.transaction(async (tx) => {
        await add(tx, `a${from}`, -7);
        if (from === 0) await tick();
        await add(tx, `a${to}`, 7);
      });
    const caller = async (): Promise<void> => {
      for (let round = 0; round < 5; round++) {
        await transfer(random.nextInt(6), random.nextInt(6));
        await db.transaction(total);
      }
    };
    await withTime(fixture, times(16, caller));
    const before = await collect(db.entries());
    fixture.cutPower();
    expect(await collect((await fixture.open(options)).view({ values: "json" }).entries())).toEqual(
      before,
    );
  });

  test("concurrent transactions that check a range's size before inserting never exceed their limit", async () => {
    const { fixture, db } = await open(options);
    const book = (index: number): Promise<void> =>
      db.transaction(async (tx) => {
        if ((await collect(tx.entries({ prefix: "seat/" }))).length < 3) tx.put(`seat/${index}`, 1);
      });
    await withTime(fixture, times(30, book));
    expect([...db.keysSync()]).toHaveLength(3);
  });

  test("a read-only retry reads a snapshot, which is validated if it writes after all", async () => {
    const { db } = await open(options);
    const read = async (tx: Tx): Promise<number> => {
      const first = await tx.get("n");
      if (tx.attempt < 3) await db.increment("n");
      const [entry] = await collect(tx.entries({ prefix: "n" }));
      assert.equal(entry?.value, first);
      return tx.attempt;
    };
    expect(await db.transaction(read)).toBe(2);
    expect(await db.transaction((tx) => read(tx).then(() => add(tx)))).toBe(5);
  });

  test("a range read in a transaction combines stored data, queued writes and its own writes", async () => {
    const { db } = await open(options);
    const random = new SeededRandom(2);
    const key = (): string => String(random.nextInt(200));
    for (let round = 0; round < 20; round++) {
      const queued = times(10, (value) => Promise.all([db.put(key(), value), db.delete(key())]));
      const bounds = [
        {},
        { prefix: "1" },
        { gt: key(), lte: key() },
        { gte: key() },
        { lt: key() },
      ];
      const range = { ...bounds[round % 5], reverse: round % 2 === 0, limit: random.nextInt(90) };
      const seen = await db.transaction((tx) => {
        for (let count = 0; count < 10; count++) {
          tx.put(key(), count);
          tx.delete(key());
        }
        return collect(tx.entries(range));
      });
      await queued;
      assert.deepEqual(seen, await collect(db.entries(range)));
    }
  });
});

test("100 concurrent transactions on one key need two attempts each, and share fsyncs", async () => {
  const { db } = await open();
  const before = db.stats().writes.syncs;
  const answers = await times(100, () => db.transaction((tx) => add(tx), { maxAttempts: 2 }));
  expect(new Set(answers).size).toBe(100);
  expect(db.getSync("n")).toBe(100);
  expect(db.stats().writes.syncs - before).toBeLessThan(10);
});

test.each<[TransactionRange, string, number]>([
  [{}, "a", 2],
  [{}, "b", 2],
  [{}, "c", 1],
  [{}, "d", 1],
  [{ reverse: true }, "e", 2],
  [{ reverse: true }, "d", 2],
  [{ reverse: true }, "c", 1],
  [{ prefix: "x" }, "x1", 2],
  [{ prefix: "x" }, "y", 1],
  [{ limit: 0 }, "a", 1],
])(
  "a transaction that reads the first entry of %j while %s is written takes %i attempts",
  async (range, key, attempts) => {
    const { db } = await open();
    await Promise.all([db.put("b", 0), db.put("d", 0)]);
    const result = db.transaction(async (tx) => {
      await tx.entries(range).next();
      if (tx.attempt === 1) await db.put(key, 1);
      return tx.attempt;
    });
    expect(await result).toBe(attempts);
  },
);

test("an exception discards the writes, and is rethrown only if the reads are still current", async () => {
  const { db } = await open();
  const result = db.transaction(async (tx) => {
    const value = await add(tx);
    if (tx.attempt === 1) await db.put("n", 5);
    throw new Error(`saw ${value}`);
  });
  await expect(result).rejects.toThrow("saw 6");
  expect(db.getSync("n")).toBe(5);
});

test("the expiry of a key that a transaction read is a conflict, and a TTL starts at commit time", async () => {
  const { fixture, db } = await open();
  await db.put("n", 1, { ttlMs: 10 });
  await db.transaction(async (tx) => {
    tx.put("count", (await collect(tx.entries())).length, { ttlMs: 30 });
    fixture.clock.advance(20);
  });
  expect(db.getEntrySync("count")).toEqual({ key: "count", value: 0, ttlMs: 30 });
});

test("a text key is not confused with the bytes of its Latin-1 form", async () => {
  const { db } = await open();
  await db.transaction(async (tx) => {
    await tx.get(Uint8Array.of(0xe9));
    await add(tx, "é");
  });
  expect([...db.keysSync()]).toEqual(["é"]);
});

test.each([0, 100])("a slow scan after %i others is not starved by inserts", async (others) => {
  const { db } = await open();
  const inserts: Promise<void>[] = [];
  const insert = AsyncResource.bind((key: string) =>
    inserts.push(db.transaction((other) => other.put(key, 1))),
  );
  const count = async (tx: Tx): Promise<number> => {
    await times(others, (index) => collect(tx.entries({ prefix: `empty${index}/` })));
    const { length } = await collect(tx.entries());
    setImmediate(() => insert(`k${length}`));
    await tick();
    tx.delete("report");
    return length;
  };
  expect(await db.transaction(count, { maxAttempts: 3 })).toBe(2);
  await Promise.all(inserts);
  expect(db.stats().keys).toBe(3);
});

test("a view of tx shares its reads and writes", async () => {
  const { db } = await open();
  await db.transaction(async (tx) => {
    const strings = tx.view({ values: "string" });
    await add(tx);
    strings.put("label", `n is ${await strings.get("n")}`);
    expect(await collect(strings.entries({ prefix: "n" }))).toEqual([{ key: "n", value: "1" }]);
  });
  expect(text(db.raw.getSync("label"))).toBe("n is 1");
});

test("readers of a key that was contended run concurrently again", async () => {
  const { db } = await open();
  let running = 0;
  const overlaps: number[] = [];
  const writers = times(4, () => db.transaction((tx) => add(tx).then(() => tick())));
  await times(8, async (index) => {
    for (let round = 0; round < 8; round++) {
      await db.transaction(async (tx) => {
        await tx.get("n");
        running += 1;
        if (round > 4) overlaps.push(running);
        for (let turn = 0; turn < 3; turn++) await tick();
        running -= 1;
        tx.put(`own${index}`, round);
      });
    }
  });
  await writers;
  expect(Math.max(...overlaps)).toBeGreaterThan(4);
});

test("a transaction with a short timeout commits although a hung one is ahead of it on the key", async () => {
  const { fixture, db } = await open();
  const first = db.transaction(add);
  const hung = db.transaction(async (tx) => (tx.attempt === 1 ? add(tx) : never()), {
    timeoutMs: 60,
  });
  await first;
  expect(await withTime(fixture, db.transaction(add, { timeoutMs: 30 }))).toBe(2);
  await expect(withTime(fixture, hung)).rejects.toMatchObject(refusal("TIMEOUT"));
});

test("reads that begin after the deadline cause no unhandled rejection", async () => {
  const { fixture, db } = await open();
  const late = db.transaction(async (tx) => {
    fixture.clock.advance(5000);
    const [a, b] = [tx.get("a"), tx.get("b")];
    return [await a, await b];
  });
  await expect(late).rejects.toMatchObject(refusal("TIMEOUT"));
  await tick();
});

test("a transaction copies buffers and values instead of sharing them with the caller", async () => {
  const { raw } = await open();
  await raw.put("stored", "old");
  await raw.transaction(async (tx) => {
    const bytes = Buffer.from("own");
    tx.put(bytes, bytes);
    bytes.fill(0);
    for (const value of await tx.getMany(["own", "stored"])) value?.fill(0);
    for await (const { key, value } of tx.entries()) for (const one of [key, value]) one.fill(0);
    expect((await tx.getMany(["own", "stored"])).map(text)).toEqual(["own", "old"]);
  });
  expect(text(raw.getSync("own"))).toBe("own");
});

test.each<[string, (tx: Tx) => Promise<unknown> | undefined]>([
  ["at once", () => undefined],
  ["after a read", (tx) => tx.get("n")],
  ["after a scan", (tx) => collect(tx.entries())],
  ["after other work", () => tick()],
])("a transaction nested %s is refused, unless it is on another store", async (_, before) => {
  const [{ db, raw }, other] = [await open(), await open()];
  const outer = db.transaction(async (tx) => {
    const wait = before(tx);
    if (wait) await wait;
    await Promise.all([other.db.transaction(add), raw.transaction((inner) => inner.put("n", "1"))]);
  });
  await expect(outer).rejects.toMatchObject(refusal("TRANSACTION_MISUSED"));
  expect([db.getSync("n"), await other.db.transaction(add)]).toEqual([undefined, 2]);
});

test("a nested transaction is refused even if the callback returns it", async () => {
  const { db } = await open();
  const outer = db.transaction((tx) => tx.get("a").then(() => db.transaction(add)));
  await expect(outer).rejects.toMatchObject(refusal("TRANSACTION_MISUSED"));
});

test("tx cannot be used after its transaction ends, and a transaction with an unawaited read commits nothing", async () => {
  const { db } = await open();
  const [kept, rows] = await db.transaction((tx) => [tx, tx.entries()] as const);
  expect(() => kept.put("n", 1)).toThrow("has ended");
  await expect(kept.get("n")).rejects.toMatchObject(refusal("TRANSACTION_MISUSED"));
  await expect(rows.next()).rejects.toMatchObject(refusal("TRANSACTION_MISUSED"));
  const half = db.transaction(async (tx) => {
    await add(tx, "a", -1);
    void add(tx, "b", 1);
  });
  await expect(half).rejects.toMatchObject(refusal("TRANSACTION_MISUSED"));
  expect([...db.keysSync()]).toEqual([]);
});

test("a callback that hangs on a retry delays other transactions briefly, and times out", async () => {
  const { fixture, db } = await open();
  const first = db.transaction(add);
  const hung = db.transaction(async (tx) => (tx.attempt === 1 ? add(tx) : never()), {
    timeoutMs: 200,
  });
  expect(await withTime(fixture, Promise.all([first, db.transaction(add)]))).toEqual([1, 2]);
  await expect(withTime(fixture, hung)).rejects.toMatchObject(refusal("TIMEOUT"));
});

test("writing through db instead of tx ends with an error that names the key", async () => {
  const { fixture, db } = await open();
  const wrong = async (tx: Tx): Promise<void> => db.put("n", await add(tx));
  await expect(db.transaction(wrong, { maxAttempts: 2 })).rejects.toMatchObject({
    ...refusal("CONFLICT"),
    reason: "CONFLICT",
  });
  await expect(withTime(fixture, db.transaction(wrong, { timeoutMs: 100 }))).rejects.toThrow(
    /"n".*only through tx/,
  );
});

test("an abort signal ends a transaction during its callback, or while its commit waits for the write queue", async () => {
  const { db } = await open({ maxQueuedBytes: 10 });
  await expect(db.transaction(never, { signal: AbortSignal.abort() })).rejects.toMatchObject(
    refusal("ABORTED"),
  );
  const controller = new AbortController();
  const puts = times(3, (index) => db.raw.put(`k${index}`, Buffer.alloc(1_100_000)));
  const calls = [never, add].map((run) => db.transaction(run, { signal: controller.signal }));
  for (let step = 0; step < 10; step++) await Promise.resolve();
  expect(db.stats().writes.queuedWrites).toBe(4);
  controller.abort();
  await Promise.all(calls.map((call) => expect(call).rejects.toMatchObject(refusal("ABORTED"))));
  await Promise.all([puts, db.sync()]);
  expect(db.getSync("n")).toBeUndefined();
});

test("exceeding a limit fails the transaction even if the callback catches the error", async () => {
  const { raw } = await open({ maxBatchBytes: 1000 });
  const large = raw.transaction((tx) => {
    tx.put("a", "1");
    expect(() => tx.put("b", "x".repeat(1000))).toThrow("1000 bytes");
  });
  await expect(large).rejects.toMatchObject(refusal("TRANSACTION_TOO_LARGE"));
  await expect(raw.transaction((tx) => tx.put("b", "x".repeat(990)))).rejects.toMatchObject(
    refusal("TRANSACTION_TOO_LARGE"),
  );
  expect(raw.stats().keys).toBe(0);
});

test("after a failed fsync no transaction is retried, and no result depends on the lost write", async () => {
  const { fixture, db } = await open({ blockingSyncs: false });
  fixture.fileSystem.faults.add({ fault: { type: "error", code: "EIO" }, kind: "sync" });
  let runs = 0;
  const writer = db.transaction((tx) => tx.put("n", ++runs));
  const reader = db.transaction((tx) => tx.get("n"));
  expect(await Promise.allSettled([writer, reader])).toMatchObject([
    { reason: { code: "BITCASK_SYNC_FAILED", outcome: "unknown" } },
    { reason: { code: "BITCASK_SYNC_FAILED" } },
  ]);
  expect(runs).toBe(1);
});

test("a transaction does not return a value whose write was refused by a full disk", async () => {
  const { fixture, db } = await open();
  fixture.fileSystem.faults.add({ fault: { type: "error", code: "ENOSPC" }, kind: "write" });
  const put = expect(db.put("n", 1)).rejects.toMatchObject(refusal("DISK_FULL"));
  const seen: unknown[] = [];
  await db.transaction(async (tx) => {
    seen.push(await tx.get("n"));
    await put;
  });
  expect(seen).toEqual([1, undefined]);
});

test("close() waits for running transactions, and a read-only store allows transactions that only read", async () => {
  const { fixture, raw, db } = await open();
  await Promise.all([
    times(5, () => db.transaction((tx) => tick().then(() => add(tx)))),
    raw.close(),
  ]);
  await expect(db.transaction(add)).rejects.toMatchObject(refusal("CLOSED"));
  const reader = (await fixture.open({ readOnly: true })).view<number>({ values: "json" });
  expect(await reader.transaction((tx) => collect(tx.entries()))).toEqual([{ key: "n", value: 5 }]);
  await expect(reader.transaction(add)).rejects.toMatchObject(refusal("READ_ONLY"));
});

test.each(["memory", "disk"] as const)(
  "a consistent getMany evaluates expiry at one instant (%s)",
  async (index) => {
    const { fixture, raw } = await open({ index });
    const keys = Array.from({ length: 30 }, (_, at) => `k${at}`);
    await raw.putMany(
      keys.map((key) => ({ key, value: key === "k0" ? "x".repeat(70_000) : "" })),
      { ttlMs: 10 },
    );
    let nowMs = fixture.clock.monotonicMs();
    fixture.clock.monotonicMs = () => nowMs++;
    expect(await raw.view().getMany(keys, { consistent: true })).not.toContain(undefined);
  },
);

test("keepTtl preserves the expiry time, also for a queued value and after a power cut", async () => {
  const { fixture, db } = await open();
  void db.put("n", 0, { ttlMs: 100 });
  for (let round = 1; round <= 3; round++) {
    await db.transaction(async (tx) => {
      const entry = await tx.getEntry("n");
      expect(entry).toEqual({ key: "n", value: round - 1, ttlMs: 120 - 20 * round });
      fixture.clock.advance(20);
      tx.put("n", round, { keepTtl: true });
    });
  }
  fixture.cutPower();
  const reopened = (await fixture.open()).view({ values: "json" });
  expect(reopened.getEntrySync("n")).toEqual({ key: "n", value: 3, ttlMs: 40 });
});

test("a value that expires at any step of the commit is never kept without its expiry", async () => {
  for (let ttlMs = 1; ttlMs < 16; ttlMs++) {
    const { fixture, db } = await open();
    await db.put("n", 1, { ttlMs });
    await db.transaction(async (tx) => {
      const value = await tx.get("n");
      if (tx.attempt === 1) {
        let nowMs = fixture.clock.monotonicMs();
        fixture.clock.monotonicMs = () => nowMs++;
      }
      if (value !== undefined) tx.put("n", value + 1, { keepTtl: true });
    });
    const entry = db.getEntrySync("n");
    assert.ok(entry === undefined || entry.ttlMs !== undefined, `revived with ${ttlMs} ms`);
  }
});

test("a key's expiry conflicts with a transaction's range read, although nothing was written", async () => {
  const { fixture, db } = await open();
  await db.put("a", 1, { ttlMs: 100 });
  const counts: number[] = [];
  await db.transaction(async (tx) => {
    counts.push((await collect(tx.entries())).length);
    fixture.clock.advance(100);
    tx.put("count", counts.at(-1) as number);
  });
  expect(counts).toEqual([1, 0]);
});
