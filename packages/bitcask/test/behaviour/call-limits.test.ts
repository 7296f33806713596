/** `timeoutMs` and `signal` in an embedded store, and the outcomes that they report. */
import { expect, onTestFinished, test, vi } from "vitest";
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
  backup: (db, limits) => collect(db.backup(limits)),
};
/** These were released without options. */
const LENIENT = ["get", "getEntry", "has", "snapshot", "sync", "backup"];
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
  async (name, call) => {
    const { db } = await open();
    const aborted = call(db, { signal: AbortSignal.abort("why") });
    await expect(aborted).rejects.toMatchObject({ code: "BITCASK_ABORTED", cause: "why" });
    if (!LENIENT.includes(name))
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

test("get still works with the arguments that it used to ignore", async () => {
  const { db } = await open();
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
  onTestFinished(() => warn.mockRestore());
  for (const extra of [0, null, { timeout: 1 }])
    expect(await db.get("k", extra as never)).toBe("1");
  expect(warn.mock.calls).toEqual([
    [expect.stringContaining("use timeoutMs"), "TitanOptionWarning"],
  ]);
});

test.each(Object.entries(WRITES))("%s takes null as no limit", async (_, call) => {
  const { db } = await open();
  await call(db, null as never);
  await call(db, { timeoutMs: null } as never);
  expect(await db.getEntry("k")).not.toEqual(UNCHANGED);
});

test.each(LENIENT)(
  "%s ignores an invalid timeoutMs or signal, and still applies a valid one",
  async (name) => {
    const { db } = await open();
    const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
    onTestFinished(() => warn.mockRestore());
    for (const limits of [{ timeoutMs: 0 }, { timeoutMs: "1" }, { signal: null }, { signal: "x" }])
      await OTHERS[name]?.(db, limits as never);
    const aborted = OTHERS[name]?.(db, { timeoutMs: 0, signal: AbortSignal.abort() });
    await expect(aborted).rejects.toMatchObject({ code: "BITCASK_ABORTED" });
    // An earlier test has had the one warning of get().
    if (name !== "get" && name !== "snapshot") expect(warn).toHaveBeenCalledOnce();
  },
);

test("methods that were released without an options parameter still type-check as callbacks", async () => {
  const { db } = await open();
  const { raw } = db;
  using snapshot = db.snapshot();
  using bytes = raw.snapshot();
  const keys = ["k"];
  const found = await Promise.all([
    ...(keys.map(db.get, db) satisfies Promise<string | undefined>[]),
    ...keys.map(db.has, db),
    ...keys.map(db.getEntry.bind(db)),
    ...keys.map(raw.get.bind(raw)),
    ...keys.map(raw.getEntry.bind(raw)),
    ...keys.map(snapshot.get.bind(snapshot)),
    ...keys.map(snapshot.has.bind(snapshot)),
    ...keys.map(bytes.get.bind(bytes)),
  ]);
  expect(found.filter(Boolean)).toHaveLength(8);
  await db.delete("k").then(db.sync.bind(db)).then(raw.sync.bind(raw));
});
