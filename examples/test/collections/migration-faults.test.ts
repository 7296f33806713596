/** Migrations that fail or cannot be repeated, and older records that do not fit them. */
import { type Migration, openCollection } from "@titan/collections";
import { expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { BACKENDS } from "../backends.js";

const range = (length: number) => Array.from({ length }, (_, at) => at);
const BARE = { key: "id" } as const;
const addLogin: Migration = (user) => ({ ...user, login: user.email.toLowerCase() });
const LOGINS = {
  key: "id",
  migrations: [addLogin],
  indexes: { login: { fields: ["login"], unique: true } },
} as const;
const toCents: Migration = (item) => ({ ...item, price: item.price * 100 });

async function openStore(backend = "store") {
  const { view, close } = await BACKENDS[backend]!();
  onTestFinished(async () => void (await close()));
  const db = view("string");
  const dump = async (prefix = "c#") => {
    const rows: unknown[] = [];
    for await (const { key, value } of db.entries({ prefix })) rows.push([key, value]);
    return rows;
  };
  return { db, dump, old: await openCollection(db, "c", BARE) };
}

test.each([0, 1])("own writes show that a migration is unrepeatable: %i zeros", async (count) => {
  const { db, old } = await openStore();
  await old.putMany(range(count).map((id) => ({ id, price: 0 })));
  const items = await openCollection(db, "c", { ...BARE, migrations: [toCents] });
  await items.put({ id: 1, price: 500 });
  await expect(old.put({ id: 1, price: 500 })).rejects.toThrow("with its migrations");
  const repair = await openCollection(db, "c", { ...BARE, migrations: [toCents], build: false });
  await repair.update(1, (item) => ({ ...item, fixed: true }));
  expect(await items.get(1)).toEqual({ id: 1, price: 500, fixed: true });
});

test.each([
  ["DECODE_FAILED", null],
  ["DECODE_FAILED", "x".repeat(2000)],
  ["DUPLICATE", "U0"],
])("a migration that fails on a late record changes nothing: %s", async (code, email) => {
  const { db, dump, old } = await openStore();
  await old.putMany(range(520).map((id) => ({ id, email: id === 510 ? email : `u${id}` })));
  const before = await dump();
  const onProgress = vi.fn();
  await expect(openCollection(db, "c", { ...LOGINS, onProgress })).rejects.toMatchObject({
    code: `COLLECTION_${code}`,
    message: expect.stringContaining("record 510"),
  });
  expect(onProgress).toHaveBeenCalledWith({ index: "(check)", done: 500, total: 520 });
  expect(await dump()).toEqual(before);
  await expect(openCollection(db, "c", { ...LOGINS, build: false })).rejects.toThrow("not begun");
  expect(await dump()).toEqual(before);
});

test("an older record that cannot be migrated stops no query", async () => {
  const { db, old } = await openStore();
  const users = await openCollection(db, "c", LOGINS);
  await old.putMany([{ id: -1 }, ...range(60).map((id) => ({ id, email: `U${id}` }))]);
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  expect(await users.by.login.get("u1")).toMatchObject({ id: 1 });
  expect(await users.by.login.count()).toBe(60);
  expect(warn.mock.calls).toEqual([[expect.stringContaining("record -1"), expect.any(String)]]);
  const [onError, found] = [vi.fn(), [] as unknown[]];
  for await (const user of users.by.login.iterate({ onError })) found.push(user);
  expect(found).toHaveLength(60);
  expect(onError.mock.calls).toMatchObject([[{ code: "COLLECTION_DECODE_FAILED", key: -1 }]]);
  expect((await users.verify()).problems).toMatchObject([{ type: "invalid-record" }]);
});

test.each(["store", "test server"])("an older record keeps its unique value: %s", async (name) => {
  const { db, dump, old } = await openStore(name);
  const users = await openCollection(db, "c", LOGINS);
  await old.putMany(range(130).map((id) => ({ id, email: `U${id}` })));
  const user = (login: string) => ({ id: 500, email: login, login });
  const duplicate = { code: "COLLECTION_DUPLICATE", key: 129 };
  await expect(users.insert(user("u129"))).rejects.toMatchObject(duplicate);
  await expect(db.transaction((tx) => users.in(tx).put(user("u129")))).rejects.toMatchObject(
    duplicate,
  );
  await users.insert(user("free"));
  expect(await dump("c#marker")).toHaveLength(30);
  await users.put({ ...user("u129"), id: 129 });
  expect(await users.by.login.count()).toBe(131);
  expect(await users.verify()).toMatchObject({ problems: [] });
});

test("a transaction reads large marked records in steps, and refuses only what it would miss", async () => {
  const { db, old } = await openStore();
  const users = await openCollection(db, "c", LOGINS);
  await users.put({ id: -1, email: "a", login: "a" });
  for (const id of range(10)) await old.put({ id, email: `U${id}`, text: "x".repeat(600_000) });
  const count = (login: string, readOnly: boolean) =>
    db.transaction((tx) => users.in(tx).by.login.count({ prefix: [login] }), { readOnly });
  expect(await count("a", true)).toBe(1);
  await expect(count("u9", true)).rejects.toMatchObject({ code: "COLLECTION_INDEX_NOT_READY" });
  expect(await count("u9", false)).toBe(1);
});

test("a new default is stored although the first records have a value, and only once", async () => {
  const { db } = await openStore();
  const indexes = { state: { fields: ["state"] }, city: { fields: ["at.city"] } } as const;
  const old = await openCollection(db, "c", { ...BARE, indexes });
  await old.putMany(range(10).map((id) => ({ id, state: "done" })));
  await old.putMany([
    { id: 10, at: { city: "Bern" } },
    { id: 11, at: {} },
  ]);
  const schema = z.object({
    id: z.number(),
    state: z.string().default("open"),
    at: z.object({ city: z.string().default("none") }).optional(),
  });
  const tasks = await openCollection(db, "c", { ...BARE, indexes, schema });
  await old.put({ id: 12 });
  expect(await tasks.by.state.count({ prefix: ["open"] })).toBe(3);
  expect(await tasks.by.city.count({ prefix: ["none"] })).toBe(1);
  const onProgress = vi.fn();
  await openCollection(db, "c", { ...BARE, indexes, schema, onProgress });
  expect(onProgress).not.toHaveBeenCalled();
});

test("a migration that moves unique values is refused whole, and runs once the index is dropped", async () => {
  const { db, dump, old } = await openStore();
  const options = { ...BARE, indexes: { no: { fields: ["no"], unique: true } } } as const;
  await (await openCollection(db, "c", options)).putMany(range(502).map((id) => ({ id, no: id })));
  const before = await dump();
  const migrations: Migration[] = [(one) => ({ ...one, no: one.no < 499 ? -one.no : one.no + 1 })];
  const open = () => openCollection(db, "c", { ...options, migrations });
  await expect(open()).rejects.toThrow("drop their index first");
  expect(await dump()).toEqual(before);
  await old.dropIndex("no");
  expect(await (await open()).by.no.get(502)).toEqual({ id: 501, no: 502 });
});

test("update without a schema corrects a record on which a migration fails", async () => {
  const { db, old } = await openStore();
  const users = await openCollection(db, "c", LOGINS);
  await old.put({ id: 1 });
  const repair = await openCollection(db, "c", { ...BARE, migrations: [addLogin], build: false });
  await expect(repair.update(1, (user) => ({ ...user, n: 1 }))).rejects.toThrow("migration 1");
  await expect(repair.update(1, () => undefined)).rejects.toThrow("migration 1");
  await repair.update(1, (user) => ({ ...user, email: "A" }));
  expect(await users.by.login.get("a")).toEqual({ id: 1, email: "A", login: "a" });
  expect(await users.verify()).toMatchObject({ problems: [] });
});

test("a new index stores a nested default, but a transform needs a migration", async () => {
  const { db, old } = await openStore();
  await old.putMany([{ id: 1 }, { id: 2, at: { city: "Bern" } }, { id: 3, at: {} }]);
  const open = (city: z.ZodType<string>) =>
    openCollection(db, "c", {
      ...BARE,
      schema: z.object({
        id: z.number(),
        at: z.object({ city: city.default("none") }).prefault({}),
      }),
      indexes: { city: { fields: ["at.city"] } },
    });
  await expect(open(z.string().toLowerCase())).rejects.toThrow("to migrations");
  await old.put({ id: 4 });
  expect(await (await open(z.string())).by.city.count({ prefix: ["none"] })).toBe(3);
});

test.each([0, 1])(
  "an index finds a generated default that get has shown: %i migrations",
  async (count) => {
    const { db, old } = await openStore();
    const schema = z.object({ id: z.number(), uid: z.string().default(() => crypto.randomUUID()) });
    const migrations = range(count).map((): Migration => (one) => one);
    const indexes = { uid: { fields: ["uid"], unique: true } } as const;
    const users = await openCollection(db, "c", { ...BARE, schema, migrations, indexes });
    await old.putMany([{ id: 1 }, { id: 2 }, { id: 3 }]);
    const inTransaction = await db.transaction((tx) => users.in(tx).get(3));
    for (const user of [await users.get(1), ...(await users.getMany([2])), inTransaction])
      expect(await users.by.uid.get(user!.uid)).toEqual(user);
  },
);

test("reads store what a migration generates before they show it", async () => {
  const { db, old } = await openStore();
  const migrations: Migration[] = [(one) => ({ token: crypto.randomUUID(), ...one })];
  const links = await openCollection(db, "c", { ...BARE, migrations });
  await old.putMany(range(4).map((id) => ({ id })));
  const shown = [await links.get(0), ...(await links.getMany([1]))];
  shown.push(...(await links.list({ gte: 2, limit: 1 })).items);
  for await (const link of links.iterate({ gte: 3 })) shown.push(link);
  await links.build();
  expect(shown).toEqual((await links.list()).items);
});
