/** Unusual queries, changing schemas and mistakes, whose handling does not depend on the backend. */
import { Bitcask, type BitcaskOptions } from "@titan/bitcask";
import { MemoryFileSystem } from "@titan/bitcask/testing";
import { createTestServer } from "@titan/client/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { openCollection } from "../src/index.js";

const range = (length: number) => Array.from({ length }, (_, at) => at);
const code = (name: string, text = "") => ({
  code: `COLLECTION_${name}`,
  message: expect.stringContaining(text),
});
const BARE = { key: "id" } as const;
const BY_A = { key: "id", indexes: { a: { fields: ["a"] } } } as const;
const UNIQUE_A = { key: "id", indexes: { a: { fields: ["a"], unique: true } } } as const;
const EACH_A = { key: "id", indexes: { a: { fields: ["a[]"] } } } as const;

async function openStore(options?: BitcaskOptions, fileSystem = new MemoryFileSystem()) {
  const db = await Bitcask.open("/db", { ...options, ports: { fileSystem } });
  onTestFinished(() => db.close());
  return db;
}

async function connect() {
  const server = createTestServer({ maxKeyBytes: 100 });
  const client = server.client();
  onTestFinished(() => client.close().then(() => server.close()));
  return client;
}

test("startsWith works with an equal gte bound, and infinite bounds select all numbers", async () => {
  const things = await openCollection(await openStore(), "things", BY_A);
  await things.putMany([true, -1e300, 1e300, "Bern", "Chur"].map((a, id) => ({ id, a })));
  expect(await things.by.a.count({ startsWith: "Ber", gte: "Ber" })).toBe(1);
  expect(await things.by.a.count({ gt: -Infinity, lte: Infinity })).toBe(2);
});

test("pages of an array index take few scans, and the last one has no cursor", async () => {
  const db = await openStore();
  const things = await openCollection(db, "things", EACH_A);
  await things.putMany(range(3).map((id) => ({ id, a: range(900).map((at) => id * 1000 + at) })));
  let scans = 0;
  const pages = await db.transaction(async (tx) => {
    const view = tx.view({ values: "string" });
    const entries: typeof view.entries = (bounds) => (scans++, view.entries(bounds));
    const { a } = things.in({ ...tx, view: () => ({ ...view, entries }) }).by;
    const first = await a.list({ limit: 1 });
    return [first, await a.list({ limit: 2, cursor: first.cursor })];
  });
  expect(pages).toMatchObject([
    { items: [{ id: 0 }] },
    { items: [{ id: 1 }, { id: 2 }], cursor: undefined },
  ]);
  expect(scans).toBeLessThan(20);
});

test("iterate yields each record once, even if the loop increases the indexed value", async () => {
  const things = await openCollection(await openStore(), "things", BY_A);
  await things.putMany(range(120).map((id) => ({ id, a: id })));
  const met: unknown[] = [];
  for await (const thing of things.by.a.iterate({ limit: 500 })) {
    met.push(thing["id"]);
    await things.put({ ...thing, a: 1000 + met.length });
  }
  expect(met).toEqual(range(120));
});

test("the cursor of a replaced index is refused", async () => {
  const db = await openStore();
  const old = await openCollection(db, "things", BY_A);
  await old.putMany(range(2).map((id) => ({ id, a: id, b: id })));
  const { cursor } = await old.by.a.list({ limit: 1 });
  await old.dropIndex("a");
  const things = await openCollection(db, "things", { ...BARE, indexes: { a: { fields: ["b"] } } });
  await expect(things.by.a.list({ cursor })).rejects.toMatchObject(code("WRONG_CURSOR"));
});

test("an index build stores a field's default, and verify reports a default that is not stored", async () => {
  const db = await openStore();
  const schema = z.object({ id: z.number(), a: z.string().default("new") });
  const old = await openCollection(db, "things", BARE);
  await old.put({ id: 1 });
  const things = await openCollection(db, "things", { ...BY_A, schema, build: false });
  await things.build();
  expect(await things.by.a.count({ prefix: ["new"] })).toBe(1);
  await db.put("things#r#n:a2", '{"id":2}');
  expect((await things.verify()).problems).toMatchObject([{ storedKey: "things#r#n:a2" }]);
});

test("update drops a field that the schema has renamed, and keeps unknown ones", async () => {
  const db = await openStore();
  const old = await openCollection(db, "things", BARE);
  await old.put({ id: 1, name: "old", unknown: 1 });
  const schema = z.preprocess(
    (thing: { name?: string }) => ({ ...thing, ...(thing.name && { title: thing.name }) }),
    z.object({ id: z.number(), title: z.string() }),
  );
  const things = await openCollection(db, "things", { ...BARE, schema });
  await things.update(1, (thing) => ({ ...thing!, title: "new" }));
  expect(await old.get(1)).toEqual({ id: 1, title: "new", unknown: 1 });
});

test("a put is refused if an index path crosses an array without []", async () => {
  const indexes = { name: { fields: ["a.name"] } } as const;
  const things = await openCollection(await openStore(), "things", { ...BARE, indexes });
  await expect(things.put({ id: 1, a: [{ name: "x" }] })).rejects.toMatchObject(
    code("NOT_INDEXABLE", "[]"),
  );
});

test("an index entry over the key size limit fails a put without changes, and fails a build", async () => {
  const db = await openStore({ maxKeyBytes: 100 });
  const things = await openCollection(db, "things", BY_A);
  const long = { id: 1, a: "x".repeat(100) };
  await things.put({ id: 1, a: "short" });
  await db.transaction((tx) => expect(things.in(tx).put(long)).rejects.toThrow("100 bytes"));
  expect((await things.by.a.list()).items).toEqual([{ id: 1, a: "short" }]);
  await things.dropIndex("a");
  await things.putMany([{ id: 0, a: "short" }, long]);
  await expect(things.build()).rejects.toMatchObject(code("NOT_INDEXABLE", "things#r#n:a1"));
  expect(await things.indexes()).toEqual([]);
});

test("build() fails if another program's build of the index has failed", async () => {
  const db = await openStore();
  await (await openCollection(db, "things", BARE)).putMany([1, 2].map((id) => ({ id, a: 1 })));
  const open = () => openCollection(db, "things", { ...UNIQUE_A, build: false });
  for (const things of [await open(), await open()]) {
    await expect(things.build()).rejects.toMatchObject(code("DUPLICATE"));
  }
});

test("a read-only program can open a collection during an index build", async () => {
  const fileSystem = new MemoryFileSystem();
  const db = await openStore({}, fileSystem);
  await (await openCollection(db, "things", { ...BY_A, build: false })).put({ id: 1, a: 1 });
  await db.close();
  const things = await openCollection(
    await openStore({ readOnly: true }, fileSystem),
    "things",
    BY_A,
  );
  expect(await things.count()).toBe(1);
  await expect(things.by.a.count()).rejects.toMatchObject(code("INDEX_NOT_READY"));
});

test("an independent call can run inside an update function", async () => {
  const things = await openCollection(await openStore(), "things", BARE);
  const options = { independent: true };
  await things.put({ id: 1 });
  const change = async () => ({
    ...(await things.get(1, options)),
    a: await things.count(options),
  });
  expect(await things.update(1, change)).toEqual({ id: 1, a: 1 });
});

test("a stale unique index entry of a directly deleted record does not block an insert", async () => {
  const db = await openStore();
  const things = await openCollection(db, "things", UNIQUE_A);
  await things.put({ id: 1, a: 1 });
  await db.delete("things#r#n:a1");
  await things.insert({ id: 2, a: 1 });
  expect(await things.by.a.get(1)).toEqual({ id: 2, a: 1 });
});

test("a new index ignores leftover keys of a partly deleted collection", async () => {
  const db = await openStore();
  await (await openCollection(db, "things", BY_A)).put({ id: 1, a: 1 });
  await db.delete("things#definition");
  await db.delete("things#r#n:a1");
  const things = await openCollection(db, "things", BY_A);
  expect(await things.by.a.count()).toBe(0);
  expect(await things.verify()).toMatchObject({ entries: 0 });
});

test("putMany includes duplicate keys in its count of written records", async () => {
  const things = await openCollection(await openStore(), "things", UNIQUE_A);
  const records = [...range(500).map(() => ({ id: 1, a: 1 })), { id: 2, a: 1 }];
  await expect(things.putMany(records)).rejects.toMatchObject({ written: 500 });
});

test("a store without key order is refused before anything is written", async () => {
  const db = await openStore({ ordered: false });
  await expect(openCollection(db, "things", BY_A)).rejects.toMatchObject(code("UNSUPPORTED"));
  expect(db.has("things#definition")).toBe(false);
});

test("list accepts Number.MAX_SAFE_INTEGER as its limit", async () => {
  const things = await openCollection(await openStore(), "things", BARE);
  await things.put({ id: 1 });
  expect((await things.list({ limit: Number.MAX_SAFE_INTEGER })).items).toEqual([{ id: 1 }]);
});

test("an abort ends an iteration within a page", async () => {
  const things = await openCollection(await openStore(), "things", BARE);
  await things.putMany(range(3).map((id) => ({ id })));
  const controller = new AbortController();
  const records = things.iterate({ signal: controller.signal });
  await records.next();
  controller.abort();
  await expect(records.next()).rejects.toMatchObject({ code: "BITCASK_ABORTED" });
});

test("update drops an array that the schema has renamed", async () => {
  const db = await openStore();
  const old = await openCollection(db, "things", BARE);
  await old.put({ id: 1, labels: ["a"], unknown: ["x"] });
  const schema = z.preprocess(
    (thing: { labels?: string[] }) => ({ ...thing, ...(thing.labels && { tags: thing.labels }) }),
    z.object({ id: z.number(), tags: z.array(z.string()) }),
  );
  const things = await openCollection(db, "things", { ...BARE, schema });
  await things.update(1, (thing) => ({ ...thing!, tags: ["b"] }));
  expect(await old.get(1)).toEqual({ id: 1, tags: ["b"], unknown: ["x"] });
});

test("a failed index build stores record values from its error only in a key that expires", async () => {
  const db = await openStore();
  const things = await openCollection(db, "things", BARE);
  await things.putMany([1, 2].map((id) => ({ id, a: "private" })));
  await expect(openCollection(db, "things", UNIQUE_A)).rejects.toThrow("private");
  for (const id of [1, 2]) await things.delete(id);
  expect(await things.rebuild()).toMatchObject({ repaired: 0, problems: [] });
  for await (const { value, ttlMs } of db.view({ values: "string" }).entries()) {
    expect(value.includes("private")).toBe(ttlMs !== undefined);
  }
});

test("putMany returns to large batches after a few large records", async () => {
  const db = await openStore({ maxBatchBytes: 100_000, maxValueBytes: 70_000 });
  const view = db.view({ values: "string" });
  const transactions = vi.spyOn(view, "transaction");
  const things = await openCollection({ view: () => view }, "things", BARE);
  await things.putMany(range(1000).map((id) => ({ id, a: "x".repeat(id < 2 ? 60_000 : 0) })));
  expect(await things.count()).toBe(1000);
  expect(transactions.mock.calls.length).toBeLessThan(50);
});

test("a record is not deleted if its index entry exceeds a key limit that was since lowered", async () => {
  const fileSystem = new MemoryFileSystem();
  const db = await openStore({}, fileSystem);
  await (await openCollection(db, "things", BY_A)).put({ id: 1, a: "x".repeat(100) });
  await db.close();
  const lowered = await openStore({ maxKeyBytes: 100 }, fileSystem);
  const things = await openCollection(lowered, "things", BY_A);
  await expect(things.delete(1)).rejects.toThrow("100 bytes");
  expect(await things.count()).toBe(1);
});

test.each([
  ["store", () => openStore({ maxKeyBytes: 100 })],
  ["server", connect],
])(
  "a record whose index entry exceeds the key size limit of a %s can be corrected",
  async (_, open) => {
    const db = await open();
    const old = await openCollection(db, "things", BARE);
    await old.putMany([1, 2].map((id) => ({ id, a: "é".repeat(50) })));
    const indexes = { ...BY_A.indexes, unique: UNIQUE_A.indexes.a };
    const things = await openCollection(db, "things", { ...BARE, indexes, build: false });
    await things.put({ id: 1, a: "short" });
    await things.delete(2);
    await things.build();
    expect(await things.verify()).toMatchObject({ records: 1, entries: 2, problems: [] });
  },
);
