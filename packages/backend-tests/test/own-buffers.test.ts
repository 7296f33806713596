/** The `buffer` of a returned key or value holds nothing else, so passing it on leaks nothing. */
import { Bitcask, type TitanStore } from "@titan/bitcask";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { BACKENDS } from "./backends.js";

type Db = TitanStore<unknown, Uint8Array>;
type Reads = Pick<Db, "get" | "getMany" | "entries" | "keys" | "values">;

const SIZES = [1, 100, 3_000, 20_000, 100_000];
const keys = SIZES.map((size) => `size/${size}`);
const fill = (db: Pick<Db, "putMany">) =>
  db.putMany(SIZES.map((size) => [`size/${size}`, new Uint8Array(size).fill(7)]));
const range = { prefix: "size/" };
const key = "size/100";

function bytesIn(result: unknown): Uint8Array[] {
  if (result instanceof Uint8Array) return [result];
  return typeof result === "object" && result !== null
    ? Object.values(result).flatMap(bytesIn)
    : [];
}

function expectOwnBuffers(result: unknown): void {
  const found = bytesIn(result);
  expect(found).not.toEqual([]);
  expect(found.map(({ buffer }) => buffer.byteLength)).toEqual(found.map(({ length }) => length));
}

const readsOf = (source: Reads) => [
  // The second get finds the value in the cache.
  ...[...keys, ...keys].map((one) => source.get(one)),
  source.get(key, { timeoutMs: 60_000 }),
  source.getMany(keys),
  Array.fromAsync(source.entries(range)),
  Array.fromAsync(source.keys(range)),
  Array.fromAsync(source.values(range)),
];

const CALLS: Record<string, (db: Db) => Promise<unknown>> = {
  reads: (db) => Promise.all([...readsOf(db), db.getEntry(key)]),
  async snapshot(db) {
    await using snapshot = await (
      db as Db & { snapshot(): Promise<Reads & AsyncDisposable> }
    ).snapshot();
    return await Promise.all(readsOf(snapshot));
  },
  transaction: (db) =>
    db.transaction(async (tx) => [
      await tx.getMany(keys),
      await Array.fromAsync(tx.entries(range)),
    ]),
  update: (db) => db.update(key, (old) => old),
  txn: (db) => db.txn({ then: [{ type: "get", key }] }),
  cas: (db) => db.cas(key, { expected: "absent", value: Uint8Array.of(1) }),
  take: (db) => db.take({ ...range, limit: 2, holdMs: 1 }),
  async watch(db) {
    for await (const event of db.watch({ key, initial: true })) return event;
    return undefined;
  },
  async onError(db) {
    const entries: unknown[] = [];
    const json = db.view({ values: "json" });
    await json.getMany(keys, { onError: (_error, entry) => entries.push(entry) });
    return entries;
  },
};

describe.each(Object.entries(BACKENDS))("on the %s", (_name, start) => {
  let db: Db;
  beforeAll(async () => {
    const backend = await start();
    db = backend.view("bytes").view({ keys: "bytes" });
    await fill(db);
    return backend.close;
  }, 120_000);

  test.each(Object.entries(CALLS))("%s", async (_call, call) => expectOwnBuffers(await call(db)));
});

describe("on a store of bytes", () => {
  let db: Bitcask;
  beforeAll(async () => fill((db = await Bitcask.open(":memory:")) as unknown as Db));
  afterAll(() => db.close());

  test.each(Object.entries(CALLS))("%s", async (_call, call) =>
    expectOwnBuffers(await call(db as unknown as Db)),
  );

  test("blocking reads", () => {
    using snapshot = db.snapshot();
    for (const source of [db, snapshot])
      expectOwnBuffers([keys.map((one) => source.getSync(one)), [...source.entriesSync(range)]]);
    expectOwnBuffers(db.getEntrySync(key));
  });

  test("pooledBuffers lets values share a buffer", async () => {
    await using pooled = await Bitcask.open(":memory:", { pooledBuffers: true });
    await fill(pooled);
    expect(pooled.getSync("size/1")?.buffer).toBe(pooled.getSync(key)?.buffer ?? null);
  });
});
