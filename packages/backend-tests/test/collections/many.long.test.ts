/** Bounds, filters, bulk calls and the size of their steps. */
import { Readable } from "node:stream";
import { Bitcask } from "@titan/bitcask";
import { MemoryFileSystem } from "@titan/bitcask/testing";
import { createTestServer } from "@titan/client/testing";
import { type CollectionError, openCollection, unchecked } from "@titan/collections";
import { beforeAll, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import { BACKENDS, type Db } from "../backends.js";

type Item = { id: number; at: number; text?: string };

const MIB = 2 ** 20;
const range = (length: number) => Array.from({ length }, (_, at) => at);
const items = (length: number): Item[] => range(length).map((id) => ({ id, at: id }));
const ids = (found: readonly { id: unknown }[]) => found.map(({ id }) => id);
const code = (name: string) => ({ code: `COLLECTION_${name}` });
const failureOf = (call: Promise<unknown>) =>
  call.catch((error) => error) as Promise<CollectionError>;
const indexes = { at: { fields: ["at"] } } as const;
const open = (db: Pick<Db, "view">) =>
  openCollection(db, "items", { schema: unchecked<Item>(), key: "id", indexes });

async function all<T>(found: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = [];
  for await (const item of found) list.push(item);
  return list;
}

async function openStore(): Promise<Db> {
  const db = await Bitcask.open("/db", { ports: { fileSystem: new MemoryFileSystem() } });
  onTestFinished(() => db.close());
  return db.view<unknown>({ values: "json" });
}

describe.each(Object.entries(BACKENDS))("on the %s", (_, start) => {
  let db: Db;
  beforeAll(async () => {
    const backend = await start();
    db = backend.view("string");
    return backend.close;
  });
  beforeEach(async () => void (await db.deleteRange({ prefix: "" })));

  test("a bound of a type that the index does not hold is refused", async () => {
    const things = await open(db);
    const { at } = things.by;
    const date = new Date() as never;
    expect(await at.count({ lt: date })).toBe(0);
    await things.putMany(items(3));
    for (const call of [
      () => at.list({ lt: date }),
      () => at.list({ gte: date }),
      () => at.count({ gt: 0, lt: date }),
      () => all(at.iterate({ lt: date })),
      () => at.deleteMany({ lt: date }),
      () => things.deleteMany({ lte: "1" as never }),
      () => db.transaction((tx) => things.in(tx).by.at.deleteMany({ lt: date })),
    ])
      await expect(call()).rejects.toMatchObject(code("NOT_INDEXABLE"));
    expect([await at.count({ gt: 7 }), await things.count()]).toEqual([0, 3]);
    await things.put({ id: 9, at: "9999" as never });
    expect(await at.count({ lt: date })).toBe(0);
  });

  test("a read finds a record by a key that the schema coerces, and a write refuses that key", async () => {
    const schema = z.object({ id: z.coerce.number(), mail: z.string().toLowerCase() });
    const indexes = { mail: { fields: ["mail"], unique: true } } as const;
    const reopen = () => openCollection(db, "users", { schema, key: "id", indexes });
    const [users, seven] = [await reopen(), "7" as never];
    expect(await users.get(seven)).toBeUndefined();
    const stored = await (await reopen()).put({ id: "7", mail: "Ada" });
    expect(await users.getMany([seven, 8, "x" as never])).toEqual([stored, undefined, undefined]);
    expect([await users.get(seven), await users.by.mail.get("ADA")]).toEqual([stored, stored]);
    const refusal = { ...code("KEY_CHANGED"), key: 7 };
    await expect(users.update(seven, (old) => old)).rejects.toMatchObject(refusal);
    await expect(users.delete(seven)).rejects.toMatchObject(refusal);
    expect([await users.delete("8" as never), await users.count()]).toEqual([false, 1]);
  });

  test("a filtered page ends only at its limit, and its cursor continues", async () => {
    const things = await open(db);
    await things.putMany(items(1100));
    const filter = ({ id }: Item) => id % 1050 < 2;
    const first = await things.by.at.list({ filter, cursor: null, limit: 3 });
    expect([ids(first.items), typeof first.cursor]).toEqual([[0, 1, 1050], "string"]);
    const second = await things.by.at.list({ filter, cursor: first.cursor });
    expect([ids(second.items), second.cursor]).toEqual([[1051], undefined]);
    expect(ids((await things.list({ filter, limit: 1, cursor: "" })).items)).toEqual([0]);
    expect(ids(await all(things.iterate({ filter, limit: 3 })))).toEqual([0, 1, 1050]);
    expect(await things.by.at.count({ filter })).toBe(4);
    await expect(things.deleteMany({ filter: async () => false })).rejects.toThrow("asynchronous");

    expect(await things.by.at.deleteMany({ gte: 1, filter: (one) => !filter(one) })).toBe(1096);
    expect(await things.verify()).toMatchObject({ records: 4, entries: 4, problems: [] });
    expect([await things.clear(), await things.by.at.count()]).toEqual([4, 0]);
  });

  test("onError skips the records that do not match the schema", async () => {
    await (await open(db)).putMany(items(5));
    const schema = z.object({ id: z.number().refine((id) => id !== 1) });
    const things = await openCollection(db, "items", { schema, key: "id" });
    const skipped: unknown[] = [];
    const onError = (error: Error) => skipped.push((error as CollectionError).key);
    await expect(things.list({ filter: () => true })).rejects.toMatchObject(code("DECODE_FAILED"));
    expect(ids((await things.list({ onError, limit: 2 })).items)).toEqual([0, 2]);
    expect(ids(await all(things.iterate({ onError })))).toEqual([0, 2, 3, 4]);
    expect([await things.count({ onError }), await things.deleteMany({ lt: 3, onError })]).toEqual([
      4, 2,
    ]);
    expect([skipped, await things.clear()]).toEqual([[1, 1, 1, 1], 3]);
  });

  test("bulk calls join a transaction, and follow writes that were not awaited", async () => {
    const things = await open(db);
    const counts = await db.transaction(async (tx) => {
      await things.in(tx).insertMany(items(4));
      await expect(things.in(tx).insertMany(items(6))).rejects.toMatchObject(code("DUPLICATE"));
      return [await things.in(tx).by.at.deleteMany({ gte: 1 }), await things.in(tx).count()];
    });
    expect(counts).toEqual([3, 1]);
    const writes = [things.put({ id: 9, at: 9 }), things.putMany(items(3))];
    expect(await things.clear()).toBe(4);
    await Promise.all(writes);
  });

  test("a deletion precedes the writes that are called after it", async () => {
    const [things, other] = [await open(db), await open(db)];
    for (const length of [3, 1100]) {
      await things.putMany(items(length));
      const last = length - 1;
      const [deleted, , , updated] = await Promise.all([
        length === 3 ? things.by.at.deleteMany({ gte: 0 }) : things.clear(),
        things.insert({ id: last, at: last }),
        other.putMany([0, 5000].map((id) => ({ id, at: id }))),
        things.update(last - 1, (old) => old && { ...old, text: "survivor" }),
        things.update(last, (old) => old && { ...old, text: "new" }),
      ]);
      expect([deleted, updated, (await things.get(last))?.text]).toEqual([
        length,
        undefined,
        "new",
      ]);
      expect(ids((await things.list()).items)).toEqual([0, last, 5000]);
      expect(await things.clear()).toBe(3);
    }
    await things.putMany(items(2));
    await db.transaction((tx) =>
      Promise.all([things.in(tx).clear(), things.in(tx).put({ id: 1, at: 7 })]),
    );
    expect((await things.list()).items).toEqual([{ id: 1, at: 7 }]);
  });
});

test("writes need not wait for clear() to finish, and only committed ones survive it", async () => {
  const db = await openStore();
  const things = await open(db);
  await things.putMany(items(2100));
  const cleared = things.clear();
  await things.put({ id: 2099, at: 0 });
  expect(await things.get(2098)).toBeDefined();
  const put = (id: number, isAborted: boolean) =>
    db.transaction(async (tx) => {
      await things.in(tx).put({ id, at: 0 });
      if (isAborted) throw new Error("aborted");
    });
  await Promise.allSettled([put(2097, false), put(2096, true), cleared]);
  expect(ids((await things.list()).items)).toEqual([2097, 2099]);
});

test("a date index refuses a string bound that is not in ISO format", async () => {
  const db = await openStore();
  const schema = z.object({ id: z.number(), at: z.coerce.date() });
  const dated = await openCollection(db, "items", { schema, key: "id", indexes });
  await dated.put({ id: 1, at: new Date("2030-01-05") });
  const text = String(new Date(0)) as never;
  for (const call of [
    () => dated.by.at.count({ lt: text }),
    () => dated.by.at.list({ gt: text }),
    async () => (await open(db)).by.at.deleteMany({ lt: text }),
  ])
    await expect(call()).rejects.toThrow("holds dates");
  for (const lt of ["2031", "2030-02", "2030-01-05~", "2030-01-06T10:00:00+02:00"])
    expect(await dated.by.at.count({ lt: lt as never })).toBe(1);
});

test.each([undefined, z.string(), z.iso.datetime()])(
  "a date in a different format never matches a query by accident (case %#)",
  async (at) => {
    const schema = (at && z.object({ id: z.number(), at })) as never;
    const dated = await openCollection(await openStore(), "items", {
      key: "id",
      indexes,
      ...(at && { schema }),
    });
    await dated.putMany(range(5).map((id) => ({ id, at: `2030-01-05T1${id}:00:00.000Z` })));
    const wrong = [new Date(0).toUTCString(), "2030-01-05T18:00:00+09:00", "2030-01-05T10:00:00Z"];
    for (const lt of wrong) await expect(dated.by.at.count({ lt })).rejects.toThrow("holds dates");
    for (const lt of [...wrong, "31.12.2020", "2030-1", "2031-01-01T00:00:00Z"])
      await expect(dated.by.at.deleteMany({ lt })).rejects.toThrow("holds dates");
    expect(await dated.by.at.count({ lte: "2030-01-05T11:00:00Z" })).toBe(2);
    expect(await dated.by.at.deleteMany({ lt: "2030-01-05T11" })).toBe(1);
    expect(await dated.by.at.deleteMany({ lte: "2030-01-05T11:00:00.000Z" })).toBe(1);
    expect(await dated.by.at.deleteMany({ lt: "2030-02" })).toBe(3);
    await dated.put({ id: 1, at: "2030-01-05T10:00:00Z" });
    await expect(dated.by.at.deleteMany({ gt: new Date("2030-01-05T10:00Z") })).rejects.toThrow(
      "holds dates",
    );
    expect(await dated.by.at.deleteMany({ lte: "2030-01-05T10:00:00Z" })).toBe(1);
  },
);

test("a query accepts a value of any type that the indexed field may hold", async () => {
  const db = await openStore();
  const at = z.union([z.number().transform(Math.round), z.string()]);
  const schema = z.object({ id: z.number(), at });
  const mixed = await openCollection(db, "items", { schema, key: "id", indexes });
  await mixed.put({ id: 1, at: 7 });
  expect(await mixed.by.at.count({ lt: "" })).toBe(0);
  expect(await mixed.by.at.count({ prefix: [6.5] })).toBe(0);
  expect(await (await open(db)).by.at.count({ prefix: ["007" as never] })).toBe(0);
  expect(await mixed.by.at.deleteMany({ lt: new Date(0).toJSON() })).toBe(0);
});

test("deleteMany refuses gte: null as its only condition", async () => {
  const indexes = { at: { fields: ["at"], includeMissing: true } } as const;
  const things = await openCollection(await openStore(), "items", { key: "id", indexes });
  await things.putMany([{ id: 1 }, { id: 2, at: 2 }]);
  await expect(things.by.at.deleteMany({ gte: null })).rejects.toThrow("requires a condition");
  expect(await things.by.at.deleteMany({ gt: null })).toBe(1);
});

test("if a newer schema converts a stored key to a number, get and delete refuse the number", async () => {
  const db = await openStore();
  await (await openCollection(db, "items", { key: "id" })).put({ id: "7" });
  const schema = z.object({ id: z.coerce.number() });
  const typed = await openCollection(db, "items", { schema, key: "id" });
  await expect(typed.get(7)).rejects.toMatchObject({ ...code("DECODE_FAILED"), key: "7" });
  expect(await typed.get(8)).toBeUndefined();
  await expect(typed.delete(7)).rejects.toMatchObject({ ...code("KEY_CHANGED"), key: "7" });
});

test("a prefix that the schema would convert is refused only if the query would miss records", async () => {
  const db = await openStore();
  const schema = z.object({
    id: z.number(),
    at: z.coerce.number(),
    tags: z.array(z.string().toLowerCase()),
  });
  const both = { ...indexes, tag: { fields: ["tags[]"] } } as const;
  const typed = await openCollection(db, "items", { schema, key: "id", indexes: both });
  await typed.put({ id: 1, at: "3", tags: ["Tea"] });
  await expect(typed.by.tag.list({ prefix: ["Tea"] })).rejects.toThrow('as ["tea"]');
  expect(await typed.by.tag.count({ prefix: ["Milk"] })).toBe(0);
  for (const { at } of [typed.by, (await open(db)).by]) {
    await expect(at.count({ prefix: ["3" as never] })).rejects.toThrow("as [3]");
    await expect(at.deleteMany({ prefix: ["3" as never] })).rejects.toThrow("as [3]");
    expect(await at.count({ prefix: ["4" as never] })).toBe(0);
  }
});

test("a field that may hold strings can be queried before it has any", async () => {
  const db = await openStore();
  const schema = z.object({ id: z.number(), at: z.union([z.number(), z.string()]) });
  const mixed = await openCollection(db, "items", { schema, key: "id", indexes });
  await mixed.put({ id: 1, at: 5 });
  for (const query of [{ startsWith: "A" }, { gte: "1", lt: "9" }, { prefix: ["5"] }])
    expect(await mixed.by.at.count(query as never)).toBe(0);
  const untyped = await openCollection(db, "items", { key: "id" });
  expect(await untyped.count({ startsWith: "draft-" })).toBe(0);
  expect(await untyped.count({ gte: "draft-", lt: "draft." })).toBe(0);
  await expect(untyped.count({ gte: "1" })).rejects.toMatchObject(code("NOT_INDEXABLE"));
});

test("count reports errors before it has read all records", async () => {
  const db = await openStore();
  const plain = await open(db);
  await plain.putMany(items(1700));
  const schema = z.object({ id: z.number().refine((id) => id % 100 === 0) });
  const things = await openCollection(db, "items", { schema, key: "id" });
  let errors = 0;
  const onError = async () => ++errors === 1 && (await plain.put({ id: 1700, at: 0 }));
  expect([await things.count({ onError }), errors]).toEqual([18, 1683]);
});

test("a page that would exhaust the heap is refused", async () => {
  const view = (await openStore()).view({ values: "string" });
  const things = await open({ view: () => view });
  const value = "x".repeat(16 * MIB);
  async function* entries() {
    for (const id of range(1000)) yield { key: `items#r#s:${id}`, value };
  }
  view.transaction = ((work: (tx: unknown) => unknown) => work({ entries })) as never;
  await expect(things.list({ limit: 1e9 })).rejects.toThrow("exceeds 1 GiB after 64 records");
});

test("records from a generator are validated before the first write, and none is lost", async () => {
  const things = await open(await openStore());
  function* source(invalid?: number) {
    for (const item of items(700)) yield item.id === invalid ? { ...item, at: Number.NaN } : item;
  }
  const invalid = await failureOf(things.putMany(source(650)));
  expect([invalid.name, invalid.remaining?.length, await things.count()]).toEqual([
    "TypeError",
    651,
    0,
  ]);
  await things.put({ id: 300, at: -1 });
  const first = await failureOf(things.insertMany(source()));
  expect([first.code, first.remaining]).toEqual(["COLLECTION_DUPLICATE", items(700)]);
  const later = await failureOf(things.insertMany(items(900).reverse()));
  for (const { message } of [first, later]) {
    expect(message).toMatch(/Correct the cause.*insertMany\(error\.remaining\)$/);
    expect(message).not.toContain("putMany");
  }
  await things.insertMany((later.remaining as Item[]).filter(({ id }) => id !== 300));
  expect([await things.count(), await things.get(300)]).toEqual([900, { id: 300, at: -1 }]);
});

test("a key that the schema derives from other fields finds no other record", async () => {
  const schema = z
    .object({ id: z.string(), name: z.string() })
    .transform((one) => ({ ...one, id: one.name }));
  const users = await openCollection(await openStore(), "users", { schema, key: "id" });
  await users.put({ id: "", name: "ada" });
  expect([await users.get("bob"), await users.delete("bob")]).toEqual([undefined, false]);
});

test("a cursor keeps the format of release 0.3.0, and is refused with different bounds", async () => {
  const things = await open(await openStore());
  await things.putMany(items(8));
  // Release 0.3.0 gave this cursor after the second record.
  const cursor = "85e12f22I246YTIjbjphMg";
  expect(ids((await things.by.at.list({ gte: 1, lt: 5, cursor })).items)).toEqual([3, 4]);
  expect((await things.by.at.list({ gte: 1, lt: 5, limit: 2 })).cursor).toBe(cursor);
  const moved = things.by.at.list({ gte: 1, lt: 6, cursor });
  await expect(moved).rejects.toMatchObject(code("WRONG_CURSOR"));
});

test("deleteMany requires a condition, skips a record that has changed, and can be repeated", async () => {
  const db = await openStore();
  const things = await open(db);
  await things.putMany(items(600));
  for (const query of [
    undefined,
    {},
    { prefix: [] },
    { startsWith: "" },
    { gte: "" },
    { limit: 1000, reverse: true },
    { lt: undefined },
    { gt: 1, filter: undefined },
    [1],
  ])
    await expect(things.deleteMany(query as never)).rejects.toThrow(TypeError);
  const view = db.view({ values: "string" });
  const transaction = view.transaction.bind(view);
  let steps = 0;
  view.transaction = (async (...args: Parameters<typeof transaction>) => {
    if (++steps === 1) await things.put({ id: 3, at: 1000 });
    if (steps === 2) throw new Error("the disk is gone");
    return transaction(...args);
  }) as never;
  const purging = await open({ view: () => view });
  expect(steps).toBe(0);
  const error = await failureOf(purging.by.at.deleteMany({ lt: 600 }));
  expect(error).toMatchObject({ ...code("PARTLY_WRITTEN"), written: 499 });
  expect(error.message).toContain("Repeat the call");
  expect(await purging.by.at.deleteMany({ lt: 600 })).toBe(100);
  expect(ids((await things.list()).items)).toEqual([3]);
});

test("insertMany returns generated keys, and a failed import resumes without duplicates", async () => {
  const server = createTestServer();
  onTestFinished(() => server.close());
  let last = 0;
  const schema = z.object({ id: z.number().default(() => ++last), row: z.number() });
  const view = (server.client() as Db).view({ values: "string" });
  const rows = await openCollection({ view: () => view }, "rows", { schema, key: "id" });
  expect(await rows.insertMany([{ row: -1 }])).toEqual([{ id: 1, row: -1 }]);
  await expect(rows.insertMany([5, 5].map((id) => ({ id, row: 0 })))).rejects.toMatchObject(
    code("DUPLICATE"),
  );
  const transaction = view.transaction.bind(view);
  let steps = 0;
  view.transaction = (async (...args: Parameters<typeof transaction>) => {
    const result = await transaction(...args);
    if (++steps === 2) throw new Error("the answer was lost");
    return result;
  }) as never;
  const error = await failureOf(rows.insertMany(range(1020).map((row) => ({ row }))));
  expect(error.message).toMatch(/leave out those that getMany\(\) finds.*insertMany\(error/);
  expect([error.written, error.stored?.length, error.remaining?.length]).toEqual([500, 500, 520]);
  await rows.putMany(error.remaining as never[]);
  expect(await rows.count()).toBe(1021);
});

test("a bulk write reads its iterator one batch ahead, and closes it after a failure", async () => {
  const things = await open(await openStore());
  let isClosed = false;
  async function* source() {
    try {
      for (const item of items(2000)) {
        if (item.id === 1001) expect(await things.count()).toBe(1000);
        yield item.id === 1100 ? { ...item, at: Number.NaN } : item;
      }
    } finally {
      isClosed = true;
    }
  }
  const generator = source();
  const error = await failureOf(things.putMany(generator));
  await expect(things.putMany(generator)).rejects.toThrow("a failed call has closed");
  expect(error.message).toMatch(
    /records\[1100\].*putMany\(error\.remaining\).*create it again.*follows its first 1101 records/,
  );
  expect([isClosed, await things.count()]).toEqual([true, 1000]);
  await things.putMany((error.remaining as Item[]).filter(({ id }) => id !== 1100));
  await things.putMany(items(2000).slice(1101));
  expect(await things.count()).toBe(1999);
  const dirty = new Map(items(600).map((item) => [item.id, { ...item, at: -1 }]));
  const flushed = things.putMany(dirty.values());
  dirty.clear();
  await flushed;
  expect(await things.by.at.count({ prefix: [-1] })).toBe(600);
});

test.each(["putMany", "insertMany"] as const)(
  "%s starts writing after 32 MiB of a generator",
  async (method) => {
    const things = await open(await openStore());
    function* source() {
      for (const item of items(40)) yield { ...item, text: "x".repeat(MIB) };
      throw new Error("the source has failed");
    }
    const error = await failureOf(things[method](source()));
    expect(error).toMatchObject({ ...code("PARTLY_WRITTEN"), written: 31 });
    expect([error.remaining?.length, await things.count()]).toEqual([9, 31]);
  },
);

test("bulk operations read a bounded number of bytes in each transaction", async () => {
  const db = await openStore();
  const view = db.view({ values: "string" });
  const transaction = view.transaction.bind(view);
  let [most, total] = [0, 0];
  // With its own `transaction`, a store is read only through that.
  view.transaction = ((work: (tx: unknown) => unknown, options: never) => {
    const sizes = new Map<unknown, number>();
    const note = (key: unknown, value: unknown) => {
      sizes.set(key, (value as string | undefined)?.length ?? 0);
      total += sizes.get(key)!;
      most = Math.max(
        most,
        [...sizes.values()].reduce((sum, size) => sum + size),
      );
    };
    type Tx = Parameters<Parameters<typeof transaction>[0]>[0];
    const metered = (tx: Tx): unknown => ({
      ...tx,
      view: (values: never) => metered(tx.view(values) as never),
      put: (key: string, value: string) => (note(key, value), tx.put(key, value)),
      getMany: async (keys: string[]) =>
        (await tx.getMany(keys)).map((value, at) => (note(keys[at], value), value)),
      async *entries(bounds: never) {
        for await (const entry of tx.entries(bounds)) yield (note(entry.key, entry.value), entry);
      },
    });
    return transaction((tx) => work(metered(tx)), options);
  }) as never;
  const plain = await openCollection({ view: () => view }, "items", { key: "id" });
  function* large() {
    for (const item of items(200)) yield { ...item, text: "x".repeat(MIB / 4) };
  }
  await plain.insertMany(large());
  await plain.putMany(Readable.from(large()));
  const things = await open({ view: () => view });
  expect(await things.verify()).toMatchObject({ records: 200, entries: 200, problems: [] });
  expect(await things.rebuild()).toMatchObject({ records: 200, repaired: 0 });
  for (const index of [things, things.by.at]) expect(await all(index.iterate())).toHaveLength(200);
  total = 0;
  expect([await things.count(), total]).toEqual([200, 0]);
  expect([await things.by.at.deleteMany({ lt: 100 }), await things.clear()]).toEqual([100, 100]);
  expect(most).toBeLessThan(21 * MIB);
});
