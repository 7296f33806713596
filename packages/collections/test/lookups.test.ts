/** Lookups of values that no record can have, or that the schema would change. */
import { Bitcask } from "@titan/bitcask";
import { createTestServer } from "@titan/client/testing";
import { type } from "arktype";
import * as v from "valibot";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { openCollection } from "../src/index.js";
import type { Db } from "./backends.js";
import { openStore } from "./open-store.js";

const OPTIONS = { key: "id", indexes: { name: { fields: ["name"], unique: true } } } as const;
const KEY_CHANGED = { code: "COLLECTION_KEY_CHANGED" };
const NOT_INDEXABLE = { code: "COLLECTION_NOT_INDEXABLE" };

async function openLimited(backend: string): Promise<Db> {
  if (backend === "store") {
    const db = await Bitcask.open(":memory:", { maxKeyBytes: 100 });
    onTestFinished(() => db.close());
    return db.view<unknown>({ values: "json" });
  }
  const server = createTestServer({ maxKeyBytes: 100 });
  const client = server.client();
  onTestFinished(() => client.close().then(() => server.close()));
  return client as Db;
}

describe.each(["store", "server"])("on a %s", (backend) => {
  test("watch() refuses a key that is undefined, and a deletion an unknown name that is", async () => {
    const users = await openCollection(await openLimited(backend), "users", OPTIONS);
    await users.put({ id: 1, name: "Ada" });
    expect(() => users.watch({ key: undefined })).toThrow("key is undefined");
    const query = { prefix: ["Ada"], age: undefined } as const;
    await expect(users.by.name.deleteMany(query)).rejects.toThrow('has no option "age"');
    await expect(users.clear({ prefix: undefined } as {})).rejects.toThrow('no option "prefix"');
    expect(await users.by.name.count(query)).toBe(1);
  });

  test("dropIndex() allows an unknown option that is undefined, although it deletes a range", async () => {
    const db = await openLimited(backend);
    await (await openCollection(db, "users", OPTIONS)).put({ id: 1, name: "Ada" });
    const users = await openCollection(db, "users", { key: "id" });
    const options = { timeoutMs: 120_000, label: undefined };
    expect(await users.dropIndex("name", options)).toBe(true);
  });

  test.each([200, 1025, 100_000])(
    "a lookup by a string of %i characters finds no record",
    async (length) => {
      const db = await openLimited(backend);
      const schema = z.object({ id: z.string().toLowerCase(), name: z.string().toLowerCase() });
      const users = await openCollection(db, "users", { ...OPTIONS, schema });
      const records = ["%", "m", "z"].map((id) => ({ id, name: id }));
      await users.putMany(records);
      const text = "m".padEnd(length, "M");
      const lookUp = async (view: ReturnType<typeof users.in>): Promise<void> => {
        expect(await view.get(text)).toBeUndefined();
        expect(await view.getMany([text, "m"])).toEqual([undefined, records[1]]);
        expect(await view.delete(text)).toBe(false);
        expect(await view.update(text, (old) => old)).toBeUndefined();
        expect(await view.by.name.get(text)).toBeUndefined();
        for (const index of [view, view.by.name]) {
          expect((await index.list({ prefix: [text] })).items).toEqual([]);
          expect(await index.count({ startsWith: text })).toBe(0);
          expect(await index.deleteMany({ prefix: [text] })).toBe(0);
          expect([await index.count({ lte: text }), await index.count({ gt: text })]).toEqual([
            2, 1,
          ]);
        }
        await view.put({ id: "z", name: "zed" });
      };
      await db.transaction((tx) => lookUp(users.in(tx)));
      await lookUp(users);
      const id = text.toLowerCase();
      const watch = users.watch({ key: id });
      expect((await watch.next()).value).toMatchObject({ type: "progress" });
      await watch.return?.();
      await expect(users.update(id, () => ({ id, name: "new" }))).rejects.toThrow(/limit|at most/);
      expect(await users.verify()).toMatchObject({ records: 3, problems: [] });
    },
  );
});

test("concurrent reads and writes of a long primary key run in call order within a transaction", async () => {
  const { db } = await openStore();
  const users = await openCollection(db, "users", { key: "id" });
  const [a, b] = ["a".repeat(200), "b".repeat(300)];
  const results = await db.transaction((tx) => {
    const own = users.in(tx);
    return Promise.all([own.get(a), own.put({ id: a }), own.delete(b), own.put({ id: b })]);
  });
  expect(results).toEqual([undefined, { id: a }, false, { id: b }]);
  expect(await users.getMany([a, "\ud800", b])).toEqual([{ id: a }, undefined, { id: b }]);
});

test.each([
  [false, "a"],
  [false, "😀"],
  [true, "ﬃ"],
])(
  "an oversized range bound sorts after the longest indexed value (ignoreCase %s, letter %s)",
  async (ignoreCase, letter) => {
    const indexes = { name: { fields: ["name"], ignoreCase } } as const;
    const users = await openCollection((await openStore()).db, "users", { key: "id", indexes });
    await users.put({ id: 1, name: "".padEnd(1024, letter) });
    const bounds = ["lt", "lte", "gt", "gte", "startsWith"];
    const counts = bounds.map((bound) => users.by.name.count({ [bound]: letter.repeat(5000) }));
    expect(await Promise.all(counts)).toEqual([1, 1, 0, 0, 0]);
  },
);

test.each([
  [new Date(5), { gt: 0 }, z.coerce.date()],
  ["1", { gte: 0 }, z.string()],
  [1, { lt: "5" }, z.number()],
  [true, { lte: "true" }, z.boolean()],
])(
  'a bound of another type does not mean "no bound", and is refused: %o, %o',
  async (name, query, type) => {
    const { db } = await openStore();
    const schema = z.object({ id: z.number(), name: type });
    const plain = await openCollection(db, "c", OPTIONS);
    await plain.put({ id: 1, name });
    const typed = await openCollection(db, "c", { ...OPTIONS, schema });
    for (const { by } of [plain, typed]) {
      await expect(by.name.count(query)).rejects.toMatchObject(NOT_INDEXABLE);
      await expect(by.name.deleteMany(query)).rejects.toMatchObject(NOT_INDEXABLE);
    }
  },
);

test("a bound of a type that the schema does not allow is refused", async () => {
  const schema = z.object({ id: z.number(), name: z.string() });
  const { by } = await openCollection((await openStore()).db, "c", { ...OPTIONS, schema });
  await expect(by.name.count({ gte: 0 as never })).rejects.toMatchObject(NOT_INDEXABLE);
});

test.each([
  ["Valibot", v.object({ id: v.pipe(v.string(), v.toLowerCase()), name: v.string() })],
  ["ArkType", type({ id: "string.lower", name: "string" })],
])("get() converts a key by its field's schema of %s", async (_, schema) => {
  const users = await openCollection((await openStore()).db, "c", { key: "id", schema });
  const ada = await users.put({ id: "Ada", name: "Ada" });
  expect(await users.getMany(["ADA", "Bob"])).toEqual([ada, undefined]);
});

describe.each(["plain", "transformed"])("with a %s object schema", (kind) => {
  type User = { id: string; name: string };
  function open(db: Db, shape: z.ZodRawShape) {
    const object = z.object(shape);
    const whole: unknown = kind === "plain" ? object : object.transform((record) => record);
    return openCollection(db, "users", { ...OPTIONS, schema: whole as z.ZodType<User, User> });
  }

  test.each([
    z.string().toLowerCase().min(4).catch("home"),
    z.coerce.string().toLowerCase().min(4).catch("home"),
  ])(
    "a lookup by an invalid key does not find the record with the fallback key: %#",
    async (slug) => {
      const users = await open((await openStore()).db, { id: slug, name: slug });
      const home = await users.put({ id: "home", name: "home" });
      expect(await users.getMany(["abc", "HOME"])).toEqual([undefined, home]);
      expect(await users.by.name.get("abc")).toBeUndefined();
      expect(await users.by.name.count({ prefix: ["abc"] })).toBe(0);
      expect(await users.delete("abc")).toBe(false);
    },
  );

  test("a lookup normalizes its key, even if the empty string normalizes to the same key", async () => {
    const path = z.string().transform((text) => `/${text.split("/").filter(Boolean).join("/")}`);
    const pages = await open((await openStore()).db, { id: path, name: path });
    const root = await pages.put({ id: "/", name: "/" });
    expect([await pages.get("//"), await pages.by.name.get("//")]).toEqual([root, root]);
  });

  test("get() accepts a key that the schema transforms, but delete, update, list and watch reject it", async () => {
    const { db } = await openStore();
    const text = z.string().transform((given) => given.replaceAll("-", ""));
    const users = await open(db, { id: text, name: text });
    const user = await users.put({ id: "a-b", name: "a-b" });
    const lookUp = async (view: ReturnType<typeof users.in>): Promise<void> => {
      expect([await view.get("a-b"), await view.by.name.get("a-b")]).toEqual([user, user]);
      expect(await view.getMany(["a-b"])).toEqual([user]);
      await expect(view.delete("a-b")).rejects.toMatchObject(KEY_CHANGED);
      await expect(view.update("a-b", (old) => old)).rejects.toMatchObject(KEY_CHANGED);
      await expect(view.update("a-b", () => user)).rejects.toMatchObject(KEY_CHANGED);
      await expect(view.list({ prefix: ["a-b"] })).rejects.toMatchObject(NOT_INDEXABLE);
    };
    await lookUp(users);
    await db.transaction((tx) => lookUp(users.in(tx)));
    await expect(users.watch({ key: "a-b" }).next()).rejects.toMatchObject(KEY_CHANGED);
  });

  test("lookups that find nothing avoid calling the schema's default function", async () => {
    const { db } = await openStore();
    await (await openCollection(db, "users", OPTIONS)).put({ id: "a", name: "a" });
    const next = vi.fn<() => number>(() => 1);
    const text = z.string().toLowerCase();
    const users = await open(db, { id: text, name: text, ticket: z.number().default(next) });
    next.mockClear();
    await users.getMany(["b", "C"]);
    await users.by.name.get("B");
    await users.by.name.count({ prefix: ["B"] });
    expect(next).not.toHaveBeenCalled();
  });

  test("a lookup gives its field's schema nothing but the key", async () => {
    const lower = vi.fn((text: string) => text.toLowerCase());
    const name = z.string().transform((text) => lower(text));
    const users = await open((await openStore()).db, { id: z.string(), name });
    await users.put({ id: "a", name: "a" });
    lower.mockClear();
    expect(await users.by.name.get("B")).toBeUndefined();
    expect(lower.mock.calls).toEqual([["B"]]);
  });
});

test("watch() rejects a key that the schema would coerce, unless a record is stored under that exact key", async () => {
  const { db } = await openStore();
  const schema = z.object({ id: z.coerce.number() });
  const users = await openCollection(db, "users", { key: "id", schema });
  const key = "7" as never;
  await expect(users.watch({ key }).next()).rejects.toMatchObject({ ...KEY_CHANGED, key: 7 });
  await (await openCollection(db, "users", { key: "id" })).put({ id: "7" });
  const watch = users.watch({ key });
  await watch.next();
  await users.delete(key);
  expect((await watch.next()).value).toEqual({ type: "delete", key });
  await watch.return?.();
});

test.each(["u_7", 7 as never])(
  "collection methods accept a primary key in its decoded or its stored form: %o",
  async (key) => {
    const id = z.codec(z.number(), z.string(), {
      decode: (stored) => `u_${stored}`,
      encode: (text) => Number(text.slice(2)),
    });
    const schema = z.object({ id, n: z.number() });
    const users = await openCollection((await openStore()).db, "users", { key: "id", schema });
    await using watch = users.watch({ key });
    await watch.next();
    const record = await users.insert({ id: "u_7", n: 1 });
    expect((await watch.next()).value).toEqual({ type: "put", key: "u_7", record });
    expect(await users.get(key)).toEqual(record);
    expect(await users.getMany([key, "x_7", "u_8"])).toEqual([record, undefined, undefined]);
    expect(await users.update(key, (old) => old && { ...old, n: 2 })).toEqual({ id: "u_7", n: 2 });
    expect(await users.patch(key, { n: 3 })).toEqual({ id: "u_7", n: 3 });
    expect([await users.delete(key), await users.delete(key)]).toEqual([true, false]);
  },
);
