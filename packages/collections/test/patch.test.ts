/** `patch` sets the given fields, and leaves the others as they are stored. */
import { Bitcask, REMOVE as STORE_REMOVE } from "@titan/bitcask";
import { expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import { openCollection, REMOVE } from "../src/index.js";
import { allow } from "./migrations.js";

const schema = z.object({
  id: z.number(),
  name: z.string().toLowerCase(),
  role: z.enum(["user", "admin"]).catch("user"),
  unit: z.string().default("EUR"),
  home: z.object({ city: z.string() }).optional(),
});
const ADA = { id: 1, name: "Ada", role: "owner", home: { city: "Bern", zip: 3000 }, x: 1 };

async function open() {
  const db = await Bitcask.open(":memory:", { values: "json" });
  onTestFinished(() => db.close());
  const bare = await openCollection(db, "users", { key: "id" });
  await bare.put(ADA);
  return { db, bare, users: await openCollection(db, "users", { key: "id", schema }) };
}

test("an older program keeps an unknown `role` value in an update, but can replace it with a patch", async () => {
  const { bare, users } = await open();
  await users.update(1, (user) => user);
  expect(await bare.get(1)).toMatchObject({ role: "owner" });
  await users.patch(1, { role: "user" });
  expect(await bare.get(1)).toMatchObject({ role: "user" });
});

test.each([
  [{}, {}],
  [{ id: 1, name: "BOB" }, { name: "bob" }],
  [{ home: { city: "Chur" } }, { home: { city: "Chur" } }],
  [{ home: REMOVE }, { home: undefined }],
  [{ unit: REMOVE }, { unit: "EUR" }],
  [{ role: "guest" as never }, { role: "user" }],
])("a patch of %o changes only %o, and stores the default", async (fields, changes) => {
  const { bare, users } = await open();
  expect(await users.patch(1, fields)).toEqual(await users.get(1));
  expect(await bare.get(1)).toEqual({ ...ADA, unit: "EUR", ...changes });
});

test.each([
  [{ name: 1 }, "name: "],
  [{ name: REMOVE }, "name: "],
  [{ name: "Bob", home: undefined }, 'undefined for "home"; leave the field out'],
  [{ unit: undefined }, "pass REMOVE"],
  [{ "home.city": "Oslo" }, 'use update(), or patch "home" as a whole'],
  [{ x: 2 }, "x: patch() cannot set a field that the schema strips"],
  [{ id: 2 }, "patch() cannot change the primary key"],
  [{ "#version": 9 }, '"#version"'],
  [JSON.parse('{"__proto__":{}}'), '"__proto__"'],
  [() => ({}), "requires a plain object"],
  [new Map(), "requires a plain object of fields, not an instance of Map"],
  [new FormData(), "FormData; convert it with Object.fromEntries()"],
  [Promise.resolve({}), "not a promise; await it first"],
  [null, "requires a plain object"],
])("the invalid patch %o is refused", async (fields, message) => {
  const { bare, users } = await open();
  await expect(users.patch(1, fields as never)).rejects.toThrow(message);
  expect(await bare.getMany([1, 2])).toEqual([ADA, undefined]);
});

test("without a schema, undefined and dotted names are refused too, even for a missing record", async () => {
  const { bare } = await open();
  for (const id of [1, 2]) {
    await expect(bare.patch(id, { x: undefined })).rejects.toThrow(TypeError);
    await expect(bare.patch(id, { "home.city": "Oslo" })).rejects.toThrow(TypeError);
  }
  expect(await bare.get(1)).toEqual(ADA);
});

test("the store's REMOVE is that of collections", () => {
  expect(STORE_REMOVE).toBe(REMOVE);
});

test("a patch never creates a record, and is typed by the schema", async () => {
  const { users } = await open();
  expect(await users.patch(2, { name: "bob" })).toBeUndefined();
  expect(await users.count()).toBe(1);
  // @ts-expect-error The schema has no such field.
  await expect(users.patch(1, { nmae: "bob" })).rejects.toThrow(TypeError);
});

test("patches run in call order, and use their arguments as they were at call time", async () => {
  const { users } = await open();
  const home = { city: "Chur" };
  const calls = [
    users.put({ id: 2, name: "a", role: "user" }),
    users.patch(2, { name: "b", home }),
    users.patch(2, { name: "c" }),
  ];
  home.city = "Sion";
  await Promise.all(calls);
  expect(await users.get(2)).toMatchObject({ name: "c", home: { city: "Chur" } });
});

test("a patch is part of its transaction, with or without a schema", async () => {
  const { db, bare, users } = await open();
  const failing = db.transaction(async (tx) => {
    await users.in(tx).patch(1, { name: "bob" });
    throw new Error("undone");
  });
  await expect(failing).rejects.toThrow("undone");
  await db.transaction((tx) => bare.in(tx).patch(1, { x: REMOVE, y: 2 }));
  expect(await bare.get(1)).toEqual({ ...ADA, x: undefined, y: 2 });
});

test("a record is migrated once, whichever version patches it", async () => {
  const { db, users } = await open();
  const migrations = [allow("pad", (user) => ({ ...user, name: user.name.padEnd(4, "!") }))];
  const newer = await openCollection(db, "users", { key: "id", schema, migrations, build: false });
  await newer.patch(1, { unit: "CHF" });
  expect(await users.get(1)).toMatchObject({ name: "ada!", unit: "CHF" });
  await users.patch(1, { name: "b" });
  expect(await newer.get(1)).toMatchObject({ name: "b" });
});

test("a patch updates the index of a field that the schema derives from the patched field", async () => {
  const { db } = await open();
  const sized = schema.transform((user) => ({ ...user, size: user.name.length }));
  const indexes = { size: { fields: ["size"] } } as const;
  const users = await openCollection(db, "sized", { key: "id", schema: sized, indexes });
  await users.put({ id: 1, name: "a", role: "user" });
  await users.patch(1, { name: "abc" });
  expect(await users.by.size.count({ prefix: [3] })).toBe(1);
});

test("a patch is refused if another stored field would override it", async () => {
  const { db } = await open();
  const rename = (user: { x?: number }) => (user.x ? { ...user, name: String(user.x) } : user);
  const users = await openCollection(db, "users", {
    key: "id",
    schema: z.preprocess(rename, schema),
  });
  await expect(users.patch(1, { name: "bob" })).rejects.toThrow("would not read back");
});

test("a patch that repairs a record fails if the migration would overwrite it", async () => {
  const { db, bare } = await open();
  const up = (old: Record<string, unknown>) => ({ ...old, size: (old["name"] as string).length });
  const migrations = [{ name: "size", up, olderVersions: "allow" }] as const;
  const users = await openCollection(db, "users", { key: "id", migrations });
  await bare.put({ id: 2 });
  await expect(users.patch(2, { name: "Bob", size: 9 })).rejects.toThrow("size: a migration");
  expect(await bare.get(2)).toEqual({ id: 2 });
  expect(await users.patch(2, { name: "Bob" })).toEqual({ id: 2, name: "Bob", size: 3 });
});

test("REMOVE within a value is refused before a schema can coerce it", async () => {
  const { db } = await open();
  const Flags = z.object({ admin: z.coerce.boolean().optional() });
  const schema = Flags.extend({ id: z.number(), inner: Flags.optional() });
  const [users, values] = [
    await openCollection(db, "u", { key: "id", schema }),
    db.view({ values: Flags }),
  ];
  await Promise.all([users.put({ id: 1, admin: false }), values.put("k", { admin: false })]);
  const wrong = { admin: REMOVE } as never;
  await expect(users.update(1, () => ({ id: 1, admin: REMOVE }))).rejects.toThrow("REMOVE");
  await expect(users.patch(1, { inner: wrong })).rejects.toThrow("REMOVE");
  await expect(values.update("k", () => wrong)).rejects.toThrow("REMOVE");
  expect([await users.get(1), await values.get("k")]).toEqual([
    { id: 1, admin: false },
    { admin: false },
  ]);
});

test("patch() takes a name with a dot only if the schema declares that name", async () => {
  await using db = await Bitcask.open(":memory:");
  const page = z.looseObject({ id: z.number(), "og.title": z.string() });
  const pages = await openCollection(db, "pages", { key: "id", schema: page });
  await pages.put({ id: 1, "og.title": "old" });
  expect(await pages.patch(1, { "og.title": "new" })).toEqual({ id: 1, "og.title": "new" });
  await expect(pages.patch(1, { "og.url": "/" })).rejects.toThrow("has a dot");
});

test("patch() refuses an operator of MongoDB, and takes other names with a dollar sign", async () => {
  await using db = await Bitcask.open(":memory:");
  const users = await openCollection(db, "users", { key: "id" });
  await users.put({ id: 1, visits: 1 });
  for (const name of ["$set", "$inc", "$unset", "$push"])
    await expect(users.patch(1, { [name]: { visits: 2 } })).rejects.toThrow("use update()");
  expect(await users.patch(1, { $schema: "a" })).toEqual({ id: 1, visits: 1, $schema: "a" });
});
