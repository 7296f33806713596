/** `timeoutMs` and `signal` in an embedded store, and the outcomes that they report. */
import { expect, onTestFinished, test } from "vitest";
import { queueOf } from "../../src/api/bitcask.js";
import type { TypedBitcask } from "../../src/index.js";
import type { CallOptions } from "../../src/shared/index.js";
import { collect, StoreFixture } from "./store-fixture.js";

type Calls = Record<string, (db: TypedBitcask, limits: CallOptions) => Promise<unknown>>;

/** Each changes the entry of "k". */
const WRITES: Calls = {
  put: (db, limits) => db.put("k", "2", limits),
  putMany: (db, limits) => db.putMany([["k", "2"]], limits),
  delete: (db, limits) => db.delete("k", limits),
  batch: (db, limits) => db.batch([{ type: "delete", key: "k" }], limits),
  cas: (db, limits) => db.cas("k", { expected: "present", value: "2" }, limits),
  increment: (db, limits) => db.increment("k", 1, limits),
  expire: (db, limits) => db.expire("k", 60_000, limits),
  take: (db, limits) => db.take({ prefix: "k", ...limits }),
  deleteRange: (db, limits) => db.deleteRange({ prefix: "k", ...limits }),
};
const OTHERS: Calls = {
  get: (db, limits) => db.get("k", limits),
  getEntry: (db, limits) => db.getEntry("k", limits),
  getMany: (db, limits) => db.getMany([], limits),
  has: (db, limits) => db.has("k", limits),
  keys: async (db, limits) => collect(db.keys({ limit: 0, ...limits })),
  snapshot: (db, limits) => db.snapshot().get("k", limits),
  sync: (db, limits) => db.sync(limits),
  merge: (db, limits) => db.merge(limits),
  checkpoint: (db, limits) => db.checkpoint("/data/copy", limits),
  backup: async (db, limits) => collect(db.backup(limits)),
};
const UNCHANGED = { key: "k", value: "1" };

async function open() {
  const fixture = new StoreFixture();
  const raw = await fixture.open({ maxQueuedBytes: 500 });
  onTestFinished(() => raw.close());
  await raw.put("k", "1");
  /** Keeps the log busy. @returns what ends that */
  const stall = () =>
    new Promise<() => void>((stalled) => {
      void queueOf(raw)?.exclusively(() => new Promise<void>((resume) => stalled(resume)));
    });
  return { db: raw.view(), clock: fixture.clock, stall };
}

test.each(Object.entries({ ...WRITES, ...OTHERS }))(
  "%s honours an aborted signal and accepts a valid timeoutMs",
  async (_, call) => {
    const { db } = await open();
    const aborted = call(db, { signal: AbortSignal.abort("why") });
    await expect(aborted).rejects.toMatchObject({ code: "BITCASK_ABORTED", cause: "why" });
    await expect(call(db, { timeoutMs: 0 })).rejects.toThrow(RangeError);
    expect(await db.getEntry("k")).toEqual(UNCHANGED);
    await call(db, { timeoutMs: 10, signal: new AbortController().signal });
  },
);

test.each(Object.entries(WRITES))(
  "%s is not applied if it times out or is aborted while waiting for a full queue",
  async (_, call) => {
    const { db, clock, stall } = await open();
    const resume = await stall();
    const others = ["a", "b"].map((key) => db.put(key, "v".repeat(400)));
    const stop = new AbortController();
    const ended = Promise.allSettled([
      call(db, { timeoutMs: 10 }),
      call(db, { signal: stop.signal }),
    ]);
    others.push(db.put("later", "v"));
    stop.abort();
    clock.advance(10);
    const results = await ended.finally(resume);
    expect(results).toMatchObject([
      { reason: { code: "BITCASK_TIMEOUT", outcome: "not-applied" } },
      { reason: { code: "BITCASK_ABORTED", outcome: "not-applied" } },
    ]);
    await Promise.all(others);
    expect(await db.getEntry("k")).toEqual(UNCHANGED);
  },
);

test.each(Object.entries(WRITES))(
  "a %s that times out after entering the write queue has an unknown outcome",
  async (_, call) => {
    const { db, clock, stall } = await open();
    const resume = await stall();
    const stop = new AbortController();
    const write = call(db, { timeoutMs: 10, signal: stop.signal }).finally(resume);
    stop.abort();
    clock.advance(10);
    await expect(write).rejects.toMatchObject({ code: "BITCASK_TIMEOUT", outcome: "unknown" });
    await db.sync();
    expect(await db.getEntry("k")).not.toEqual(UNCHANGED);
  },
);

test("a scan stops when its signal aborts, and its timeout excludes time spent in the consumer", async () => {
  const { db, clock } = await open();
  await db.put("l", "2");
  const stop = new AbortController();
  const scan = db.values({ timeoutMs: 10, signal: stop.signal });
  await scan.next();
  clock.advance(20);
  expect((await scan.next()).value).toBe("2");
  stop.abort();
  await expect(scan.next()).rejects.toMatchObject({ code: "BITCASK_ABORTED" });
});

test("a read refuses wrong options, as a write does", async () => {
  const { db } = await open();
  using snapshot = db.snapshot();
  const calls: ((options: never) => unknown)[] = [
    (options) => db.get("k", options),
    (options) => db.raw.get("k", options),
    (options) => db.getEntry("k", options),
    (options) => db.has("k", options),
    (options) => db.sync(options),
    (options) => db.backup(options),
    (options) => snapshot.get("k", options),
    (options) => snapshot.has("k", options),
  ];
  for (const call of calls) {
    const attempt = async (options: unknown): Promise<unknown> => call(options as never);
    await expect(attempt({ timeout: 1 })).rejects.toThrow("use timeoutMs");
    await expect(attempt("utf8")).rejects.toThrow(TypeError);
    await expect(attempt({ signal: {} })).rejects.toThrow(TypeError);
    await expect(attempt({ signal: null })).rejects.toThrow(TypeError);
    await expect(attempt({ timeoutMs: 0 })).rejects.toThrow(RangeError);
  }
});

test("a read of one key allows the index that map passes, and null", async () => {
  const { db } = await open();
  using snapshot = db.snapshot();
  for (const extra of [0, 1, null]) {
    expect(await db.get("k", extra as never)).toBe("1");
    expect(await db.has("k", extra as never)).toBe(true);
    expect(await snapshot.get("k", extra as never)).toBe("1");
    expect(await snapshot.has("k", extra as never)).toBe(true);
    expect(await db.getEntry("k", extra as never)).toMatchObject({ value: "1" });
  }
});

test.each(Object.entries(WRITES))("%s takes null as no limit", async (_, call) => {
  const { db } = await open();
  await call(db, null as never);
  await call(db, { timeoutMs: null } as never);
  expect(await db.getEntry("k")).not.toEqual(UNCHANGED);
});
