/** Indexes with `where`, which hold only the records that match. */
import { describe, expect, test } from "vitest";
import { z } from "zod";
import {
  type CheckedIndexes,
  type Collection,
  type GenericOptions,
  type IndexOptions,
  openCollection,
  type Page,
  REMOVE,
  type StandardSchema,
} from "../src/index.js";
import { BACKENDS } from "./backends.js";
import { openStore } from "./open-store.js";

const ids = async (page: Promise<Page<{ id?: unknown }>>) => (await page).items.map(({ id }) => id);

const DUPLICATE = { code: "COLLECTION_DUPLICATE", index: "email" };
const email = "ada@example.com";
const LIVING = { fields: ["email"], unique: true, where: { deletedAt: null } } as const;
const USERS = { key: "id", indexes: { email: LIVING } } as const;

describe.each(Object.keys(BACKENDS))("on a %s", (backend) => {
  test("a value is unique among the records that match, whichever program writes", async () => {
    const { db } = await openStore(backend);
    const users = await openCollection(db, "users", USERS);
    const other = await openCollection(db, "users", { key: "id" });
    await users.insert({ id: 1, email, deletedAt: null });
    await expect(other.insert({ id: 2, email })).rejects.toMatchObject(DUPLICATE);
    await other.insert({ id: 3, email, deletedAt: 0 });
    await Promise.all([other.patch(1, { deletedAt: 5 }), users.insert({ id: 2, email })]);
    await expect(users.patch(1, { deletedAt: REMOVE })).rejects.toMatchObject(DUPLICATE);
    await users.delete(3);
    expect(await users.by.email.get(email)).toEqual({ id: 2, email });
    expect(await users.by.email.count()).toBe(1);
    await db.transaction(async (tx) => {
      await users.in(tx).patch(2, { deletedAt: 6 });
      await users.in(tx).patch(1, { deletedAt: null });
    });
    expect(await ids(users.by.email.list())).toEqual([1]);
    await expect(users.by.email.deleteMany({})).rejects.toThrow("pass filter: () => true");
    expect(await users.by.email.deleteMany({ filter: () => true })).toBe(1);
    expect(await users.verify()).toMatchObject({ records: 1, entries: 0, problems: [] });
  });

  test("a live query follows records that begin and cease to match", async () => {
    const { db } = await openStore(backend);
    const users = await openCollection(db, "users", USERS);
    await users.insert({ id: 1, email });
    const view = users.by.email.live();
    const next = async () => ids((await view.next()).value);
    expect(await next()).toEqual([1]);
    await users.patch(1, { deletedAt: 5 });
    expect(await next()).toEqual([]);
    await users.patch(1, { deletedAt: null });
    expect(await next()).toEqual([1]);
    await view.return();
  });
});

const RECORDS = [
  { id: 1 },
  { id: 2, a: null, tags: [] },
  { id: 3, a: 1, b: true, tags: ["x", "y"] },
  { id: 4, a: "1", b: true, tags: null },
  { id: 5, a: false, tags: [null] },
  { id: 6, a: { b: "X" }, tags: ["y"] },
  { id: 7, a: {}, b: "" },
  { id: 8, a: "1970-01-01T00:00:00.000Z", b: 0 },
];

test.each<[IndexOptions["where"], number[]]>([
  [{ a: null }, [1, 2]],
  [{ a: 1 }, [3]],
  [{ a: [null, false, "1"] }, [1, 2, 4, 5]],
  [{ a: [1, false], b: true }, [3]],
  [{ b: ["", 0] }, [7, 8]],
  [{ a: new Date(0) }, [8]],
  [{ "a.b": "X" }, [6]],
  [{ "a.b": "x" }, []],
  [{ "tags[]": "x" }, [3]],
  [{ "tags[]": null }, [1, 2, 4, 5, 7, 8]],
  [{ constructor: null, a: 1 }, [3]],
])("where %j selects the records %j, in a build and in writes", async (where, expected) => {
  const { db } = await openStore();
  const index = { fields: ["id"], ignoreCase: true, where } as const;
  const early = await openCollection(db, "c", { key: "id", indexes: { early: index } });
  await early.putMany(RECORDS);
  const late = await openCollection(db, "c", { key: "id", indexes: { late: index } });
  expect(await ids(early.by.early.list())).toEqual(expected);
  expect(await ids(late.by.late.list())).toEqual(expected);
  expect(await late.verify()).toMatchObject({ entries: 2 * expected.length, problems: [] });
});

test.each<[IndexOptions["where"], object, string]>([
  [{ roles: "admin" }, { roles: ["admin"] }, 'write "roles[]"'],
  [{ roles: ["admin", null] }, { roles: [] }, 'write "roles[]"'],
  [{ "roles.name": "admin" }, { roles: [{ name: "admin" }] }, 'write "roles[].name"'],
  [{ "roles.name": null }, { roles: [{ name: "admin" }] }, 'write "roles[].name"'],
  [{ "roles[]": "admin" }, { roles: [["admin"]] }, 'write "roles[][]"'],
  [{ "roles[]": "admin" }, { roles: "admin" }, "requires an array"],
])("where %j refuses the record %j, but not a stored one", async (where, fields, advice) => {
  const { db } = await openStore();
  const indexes = { badge: { fields: ["badge"], unique: true, where } } as const;
  const staff = await openCollection(db, "c", { key: "id", indexes });
  const record = { id: 1, badge: 7, ...fields };
  await expect(staff.put(record)).rejects.toThrow(advice);
  await staff.put({ id: 2, badge: 8, roles: null });
  await expect(staff.patch(2, fields)).rejects.toThrow(advice);

  await db.put("c#r#n:a1", JSON.stringify(record));
  expect(await staff.get(1)).toEqual(record);
  expect((await staff.verify()).problems).toMatchObject([{ type: "invalid-record" }]);
  const late = openCollection(db, "c", { key: "id", indexes: { late: indexes.badge } });
  await expect(late).rejects.toThrow(advice);
  expect(await staff.delete(1)).toBe(true);
});

test("where accepts an array that cannot change its answer", async () => {
  const indexes = {
    clean: { fields: ["id"], where: { errors: null } },
    admins: { fields: ["id"], where: { errors: "none", kind: "user" } },
  } as const;
  const things = await openCollection((await openStore()).db, "c", { key: "id", indexes });
  await things.putMany([{ id: 1, errors: ["late"], kind: "job" }, { id: 2 }]);
  expect(await ids(things.by.clean.list())).toEqual([2]);
});

test("a record that does not match need not fit the index", async () => {
  const users = await openCollection((await openStore()).db, "users", USERS);
  await users.insert({ id: 1, email: { erased: true }, deletedAt: 5 });
  await expect(users.patch(1, { deletedAt: null })).rejects.toMatchObject({
    code: "COLLECTION_NOT_INDEXABLE",
  });
});

test.each<[unknown, string]>([
  [null, "plain object"],
  ["deletedAt IS NULL", "plain object"],
  [() => true, "plain object"],
  [["deletedAt"], "plain object"],
  [new Map([["deletedAt", null]]), "plain object"],
  [Object.create({ deletedAt: null }), "plain object"],
  [{ "a..b": 1 }, "takes up to 8 fields"],
  [{ [Symbol("or")]: 1 }, "takes up to 8 fields"],
  [Object.fromEntries(Array.from("abcdefghi", (name) => [name, 1])), "takes up to 8 fields"],
  [{ a: undefined }, "not undefined"],
  [{ a: { $ne: null } }, "there are no operators"],
  [{ a: /x/ }, "not an object"],
  [{ a: Number.NaN }, "not NaN"],
  [{ a: Uint8Array.of(1) }, "not bytes"],
  [{ a: new Date(Number.NaN) }, "not an invalid date"],
  [{ a: [[1]] }, "not an array"],
  [{ a: [] }, "1 to 1000 values, not 0"],
  [{ a: Array.from({ length: 1001 }, (_, at) => at) }, "1 to 1000 values, not 1001"],
])("wrong where %# is refused before anything is stored", async (where, reason) => {
  const { db, dump } = await openStore();
  const indexes = { email: { ...LIVING, where } };
  const opening = openCollection(db, "users", { key: "id", indexes } as never);
  await expect(opening).rejects.toThrow(TypeError);
  await expect(opening).rejects.toThrow(new RegExp(`where of index "email".*${reason}`));
  expect(await dump()).toEqual([]);
});

test("a change of where needs a new name, but its order and spelling do not count", async () => {
  const { db, json } = await openStore();
  const open = (where: IndexOptions["where"]) =>
    openCollection(db, "c", { key: "id", indexes: { some: { fields: ["id"], where } } });
  const where = { a: [1, 2], b: null };
  const first = await open(where);
  where.a.push(3);
  expect(await first.indexes()).toEqual([
    { name: "some", fields: ["id"], unique: false, where: { a: [1, 2], b: null }, state: "ready" },
  ]);
  await open({ b: [null], a: [2, 1, 2] });
  for (const changed of [undefined, {}, where, { a: [1, 2] }, { a: ["1", 2], b: null }])
    await expect(open(changed)).rejects.toMatchObject({ code: "COLLECTION_DEFINITION_CHANGED" });
  expect(await json("c#definition")).toMatchObject({ format: 4 });
  await first.dropIndex("some");
  await open({});
  await open(undefined);
  expect(await json("c#definition")).toMatchObject({ format: 1 });
  await expect(open(where)).rejects.toThrow("another name");
});

test("a build fails only for duplicates that match, and then restores the format", async () => {
  const { db, json } = await openStore();
  const plain = await openCollection(db, "users", { key: "id" });
  await plain.putMany([1, 2].map((id) => ({ id, email })));
  await expect(openCollection(db, "users", USERS)).rejects.toMatchObject(DUPLICATE);
  expect(await json("users#definition")).toMatchObject({ format: 1 });
  await plain.patch(1, { deletedAt: 5 });
  const users = await openCollection(db, "users", USERS);
  expect(await ids(users.by.email.list())).toEqual([2]);
});

test("verify finds and rebuild repairs the entries of directly changed records", async () => {
  const { db } = await openStore();
  const users = await openCollection(db, "users", USERS);
  await users.putMany([
    { id: 1, email },
    { id: 2, email: "b", deletedAt: 5 },
  ]);
  await db.put("users#r#n:a1", JSON.stringify({ id: 1, email, deletedAt: 5 }));
  await db.put("users#r#n:a2", JSON.stringify({ id: 2, email: "b" }));
  const { problems } = await users.verify();
  expect(problems.map(({ type }) => type)).toEqual(["stale-entry", "missing-entry"]);
  expect(await users.rebuild()).toMatchObject({ repaired: 2, problems: [] });
  expect(await ids(users.by.email.list())).toEqual([2]);
});

describe.each([true, false])("with build: %s", (build) => {
  const User = z.object({ id: z.number(), email: z.string() });
  const schema = User.extend({ status: z.string().default("active") });
  const indexes = {
    email: { fields: ["email"], unique: true, where: { status: "active" } },
    unset: { fields: ["email"], where: { status: null } },
  } as const;

  test.each([true, false])("a default decides what matches (old index: %s)", async (isOld) => {
    const { db } = await openStore();
    const older = await openCollection(db, "users", { key: "id", ...(isOld && { indexes }) });
    await older.insert({ id: 1, email });
    const users = await openCollection(db, "users", { schema, key: "id", indexes, build });
    if (!build && !isOld) await users.build();
    await expect(users.insert({ id: 9, email })).rejects.toMatchObject(DUPLICATE);
    expect(await users.by.unset.count()).toBe(0);
    await older.insert({ id: 2, email: "b" });
    await expect(users.insert({ id: 9, email: "b" })).rejects.toMatchObject(DUPLICATE);
    await older.insert({ id: 3, email: "c" });
    expect(await users.by.unset.count()).toBe(0);
    expect(await ids(users.by.email.list())).toEqual([1, 2, 3]);
    expect(await users.verify()).toMatchObject({ problems: [] });
  });
});

test("a build stores a default that only takes records out of the index", async () => {
  const { db } = await openStore();
  await (await openCollection(db, "c", { key: "id" })).insert({ id: 1 });
  const records = await openCollection(db, "c", {
    schema: z.object({ id: z.number(), owner: z.string().nullable().default("ada") }),
    key: "id",
    indexes: { unowned: { fields: ["id"], where: { owner: null } } },
  });
  await records.insert({ id: 2, owner: null });
  expect(await ids(records.by.unowned.list())).toEqual([2]);
});

test("values are converted by the field's codec, and derived fields are kept current", async () => {
  const { db } = await openStore();
  const schema = z
    .object({ id: z.number(), stock: z.number(), isSoldOut: z.boolean().optional() })
    .overwrite((item) => ({ ...item, isSoldOut: item.stock === 0 }));
  const items = await openCollection(db, "items", {
    schema,
    key: "id",
    indexes: { soldOut: { fields: ["id"], where: { isSoldOut: true } } },
  });
  await items.insert({ id: 1, stock: 1 });
  await items.patch(1, { stock: 0 });
  expect(await items.by.soldOut.count()).toBe(1);

  const flags = await openCollection(db, "flags", {
    schema: z.object({ id: z.number(), isOn: z.stringbool() }),
    key: "id",
    indexes: { on: { fields: ["id"], where: { isOn: true } } },
  });
  await flags.putMany([1, 2].map((id) => ({ id, isOn: id === 1 })));
  expect(await ids(flags.by.on.list())).toEqual([1]);
});

test("a migration moves records in and out, and does not begin if it would add a duplicate", async () => {
  const { db } = await openStore();
  const older = await openCollection(db, "users", USERS);
  await older.putMany([
    { id: 1, email, deletedAt: 5 },
    { id: 2, email },
    { id: 3, email: "c", deletedAt: 0 },
    { id: 4, email: "d", isBanned: true },
  ]);
  const open = (up: (user: Record<string, unknown>) => object) =>
    openCollection(db, "users", {
      ...USERS,
      migrations: [{ name: "deletions", up, olderVersions: "allow" }],
    });
  await expect(open((user) => ({ ...user, deletedAt: null }))).rejects.toThrow("has not begun");
  const users = await open((user) => ({
    ...user,
    deletedAt: user["isBanned"] ? 1 : user["deletedAt"] || null,
  }));
  await older.insert({ id: 5, email: "e", isBanned: true });
  expect(await ids(users.by.email.list())).toEqual([2, 3]);
  expect(await users.verify()).toMatchObject({ problems: [] });
});

test("the compiler checks the fields and values of where", async () => {
  const { db } = await openStore();
  const schema = z.object({
    id: z.number(),
    role: z.enum(["admin", "reader"]),
    tags: z.array(z.string()),
    deletion: z.object({ by: z.string() }).optional(),
  });
  const where = {
    role: ["admin", null],
    deletion: null,
    "deletion.by": "a",
    "tags[]": "b",
  } as const;
  const fields = ["id"] as const;
  await openCollection(db, "a", { schema, key: "id", indexes: { i: { fields, where } } });
  const wrongField = { i: { fields, where: { role: "admin", deleted: null } } } as const;
  // @ts-expect-error -- no such field
  const opening = openCollection(db, "b", { schema, key: "id", indexes: wrongField });
  await expect(opening).rejects.toThrow('"deleted", which the schema cannot have');
  const wrongValue = { i: { fields, where: { role: ["admin", "editor"] } } } as const;
  // @ts-expect-error -- no such role
  await openCollection(db, "c", { schema, key: "id", indexes: wrongValue });
  const wholeArray = { i: { fields, where: { tags: "b" } } } as const;
  // @ts-expect-error -- the path lacks "[]"
  await openCollection(db, "d", { schema, key: "id", indexes: wholeArray });

  const wrapped: Record<string, IndexOptions<"role">> = { i: { fields: ["role"], where } };
  await openCollection(db, "e", { schema, key: "id", indexes: wrapped });
  const openLiving = <T extends { id: number; deletion?: object | undefined }>(
    given: StandardSchema<T, T>,
  ): Promise<Collection<T, T>> =>
    openCollection(db, "f", {
      schema: given,
      key: "id",
      indexes: { i: { fields: ["id"], where: { deletion: null } } },
    });
  expect(await (await openLiving(schema)).indexes()).toMatchObject([{ where: { deletion: null } }]);
  const forward = <T, W, K extends string, F extends string, I extends CheckedIndexes<unknown, I>>(
    options: GenericOptions<T, W, K, F, I>,
  ) => openCollection(db, "g", options);
  await forward({ schema, key: "id", indexes: { i: { fields, where } } });
});
