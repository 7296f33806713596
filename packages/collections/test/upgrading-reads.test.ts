/** A read stores every value that the schema adds, in any field. */
import { randomUUID } from "node:crypto";
import { Bitcask } from "@titan/bitcask";
import { MemoryFileSystem } from "@titan/platform/testing";
import * as v from "valibot";
import { describe, expect, test, vi } from "vitest";
import { z } from "zod";
import { openCollection } from "../src/index.js";
import { allow } from "./migrations.js";
import { openStore } from "./open-store.js";

const User = z.object({ id: z.number(), name: z.string() });
const token = z.string().default(() => randomUUID());
const WithToken = User.extend({ token });
const NOT_STORED = { code: "COLLECTION_DECODE_FAILED", message: expect.stringContaining("token") };

async function deploy(schema: z.ZodType, old: object = {}, backend = "store") {
  const { db } = await openStore(backend);
  const bare = await openCollection(db, "users", { key: "id" });
  await bare.put({ id: 1, name: "Ada", ...old });
  const indexes = { name: { fields: ["name"], unique: true } } as const;
  const options = { key: "id", schema: schema as typeof WithToken, indexes } as const;
  return { db, bare, users: await openCollection(db, "users", options) };
}

type Users = Awaited<ReturnType<typeof deploy>>["users"];

async function watched(users: Users) {
  for await (const event of users.watch({ initial: true }))
    if (event.type === "put") return event.record;
  return undefined;
}

async function first<T>(items: AsyncIterable<T>) {
  for await (const item of items) return item;
  return undefined;
}

describe.each(["store", "test server"])("on the %s", (backend) => {
  test.each<[string, (users: Users) => Promise<unknown>]>([
    ["get", (users) => users.get(1)],
    ["getMany", async (users) => (await users.getMany([1, 1]))[1]],
    ["a unique get", (users) => users.by.name.get("Ada")],
    ["list", async (users) => (await users.list()).items[0]],
    ["a filtered list", async (users) => (await users.list({ filter: (u) => u.token })).items[0]],
    ["iterate", (users) => first(users.by.name.iterate())],
    ["live", async (users) => (await first(users.live()))!.items[0]],
    ["watch", watched],
    ["update", (users) => users.update(1, (user) => user)],
    ["an update that changes nothing", (users) => users.update(1, () => undefined)],
    ["patch", (users) => users.patch(1, { name: "Grace" })],
  ])("%s returns the token that is stored", async (_, read) => {
    const { bare, users } = await deploy(WithToken, { other: 7 }, backend);
    const shown = await read(users);
    expect(shown).toMatchObject({ token: expect.any(String) });
    expect(await bare.get(1)).toEqual({ ...(shown as object), other: 7 });
  });

  test("concurrent reads agree", async () => {
    const { users } = await deploy(WithToken, {}, backend);
    const reads = await Promise.all(Array.from({ length: 8 }, () => users.get(1)));
    expect(new Set(reads.map((user) => user!.token)).size).toBe(1);
  });

  test.each([false, true])("a transaction stores it (readOnly: %s)", async (readOnly) => {
    const { db, bare, users } = await deploy(WithToken, {}, backend);
    const read = () => db.transaction((tx) => users.in(tx).get(1), { readOnly });
    expect(await read()).toEqual(await bare.get(1));
    expect(await read()).toEqual(await bare.get(1));
  });

  test("a snapshot does not take a later write for the default", async () => {
    const schema = WithToken.extend({ balance: z.number().default(0) });
    const { db, bare, users } = await deploy(schema, {}, backend);
    const read = async (tx: Parameters<Users["in"]>[0]) => {
      await users.patch(1, { balance: 100 } as never, { independent: true });
      return users.in(tx).get(1);
    };
    const shown = await db.transaction(read, { readOnly: true });
    expect(shown).toEqual({ ...(await bare.get(1)), balance: 0 });
  });
});

const date = z.codec(z.number(), z.date(), { decode: (ms) => new Date(ms), encode: Number });
const addToken = (user: unknown) =>
  Object.assign(user as object, { token: randomUUID(), ...(user as object) });
const valibot = {
  id: v.number(),
  name: v.string(),
  token: v.nullish(v.string(), randomUUID as () => string),
};

test.each<[string, unknown, object]>([
  ["a nested field", User.extend({ mail: z.object({ token }) }), { mail: {} }],
  [
    "an array's items",
    User.extend({ keys: z.array(z.object({ token })) }),
    { keys: [{}, { token: "a" }, {}] },
  ],
  ["a whole object", User.extend({ mail: z.object({ token }).prefault({}) }), {}],
  ["the current time", User.extend({ at: z.number().default(() => Date.now()) }), {}],
  ["a time in a day", User.extend({ at: z.number().default(() => Date.now() + 864e5) }), {}],
  ["a date with a codec", User.extend({ at: date.default(() => new Date()) }), {}],
  ["a transform", User.extend({ token: z.string().optional() }).transform(addToken), {}],
  [
    "a function that changes its argument",
    z.preprocess(addToken, User.extend({ token: z.string() })),
    {},
  ],
  ["Valibot's default for null", v.object(valibot), { token: null }],
])("a value for %s is stored", async (_, schema, old) => {
  const { bare, users } = await deploy(schema as z.ZodType, old);
  // The build of the index may have upgraded the record.
  const before = await bare.put({ id: 1, name: "Ada", ...old });
  const shown = await users.get(1);
  expect(await bare.get(1)).not.toEqual(before);
  vi.setSystemTime(Date.now() + 60_000);
  const later = await users.get(1).finally(() => vi.useRealTimers());
  expect(later).toEqual(shown);
});

test("a large map with constant defaults does not hide a generated one", async () => {
  const map = z.record(z.string(), z.object({ unit: z.string().default("EUR") }));
  const until = z.number().default(() => Date.now() + 864e5);
  const entries = Array.from({ length: 500 }, (_, at) => [`k${at}`, {}]);
  const old = { map: Object.fromEntries(entries), until: 0 };
  const { bare, users } = await deploy(User.extend({ map, until }), old);
  await users.get(1);
  await bare.put({ id: 2, name: "Grace", map: {} });
  expect(await users.get(2)).toEqual(await bare.get(2));
});

test("a choice that often repeats is stored for every record", async () => {
  let calls = 0;
  const group = z.string().default(() => (++calls % 10 === 0 ? "b" : "a"));
  const { bare, users } = await deploy(User.extend({ group }));
  await bare.putMany([2, 3, 4, 5].map((id) => ({ id, name: `${id}` })));
  expect((await users.list()).items).toEqual((await bare.list()).items);
});

test("constant and derived values are stored, by the first read only", async () => {
  const schema = User.extend({ plan: z.string().default("free") }).transform((user) => ({
    ...user,
    size: user.name.length,
  }));
  const { db, bare, users } = await deploy(schema);
  await bare.put({ id: 2, name: "Grace" });
  expect((await users.list()).items).toMatchObject([{ plan: "free", size: 3 }, { size: 5 }]);
  const stored = await Array.fromAsync(db.entries({ prefix: "users#r" }));
  expect(await bare.list()).toEqual(await users.list());
  expect(await Array.fromAsync(db.entries({ prefix: "users#r" }))).toEqual(stored);
});

test("a get runs a default twice, and later ones never", async () => {
  const today = vi.fn(() => "2030-01-07");
  const { users } = await deploy(User.extend({ day: z.string().default(today) }));
  today.mockClear();
  await users.get(1);
  today.mockReturnValue("2030-01-08");
  expect(await users.get(1)).toMatchObject({ day: "2030-01-07" });
  expect(today).toHaveBeenCalledTimes(2);
});

test("nothing is added to a value that a fallback hides, but to the items beside it", async () => {
  const Home = z.object({ city: z.string(), token }).catch({ city: "?", token: "?" });
  const schema = User.extend({ homes: Home.array(), role: z.string().catch("user") });
  const { bare, users } = await deploy(schema, {
    homes: [{ town: "a" }, { city: "b" }],
    role: null,
  });
  const { homes } = (await users.get(1)) as never as z.infer<typeof schema>;
  expect(await bare.get(1)).toEqual({
    id: 1,
    name: "Ada",
    homes: [{ town: "a" }, homes[1]],
    role: null,
  });
});

test("a default is not added to the wrong item of an array that the schema sorts", async () => {
  const Item = z.object({ n: z.number(), unit: z.string().default("EUR") });
  const items = Item.array().transform((all) => all.toSorted((a, b) => a.n - b.n));
  const old = { items: [{ n: 2 }, { n: 1, unit: "USD" }] };
  const { bare, users } = await deploy(User.extend({ items }), old);
  expect(await users.get(1)).toMatchObject({ items: [{ unit: "USD" }, { unit: "EUR" }] });
  expect(await bare.get(1)).toEqual({ id: 1, name: "Ada", ...old });
});

test("a record that has no room for a constant default is still read", async () => {
  await using db = await Bitcask.open(":memory:", { maxValueBytes: 1000 });
  const bare = await openCollection(db, "users", { key: "id" });
  await bare.putMany([
    { id: 1, name: "x".repeat(975) },
    { id: 2, name: "Grace" },
  ]);
  const schema = User.extend({ plan: z.string().default("free") });
  const users = await openCollection(db, "users", { key: "id", schema });
  expect((await users.list()).items).toMatchObject([{ plan: "free" }, { plan: "free" }]);
  expect((await bare.list()).items.map((user) => user["plan"])).toEqual([undefined, "free"]);
});

test("an older version does not bring back a field that a migration has removed", async () => {
  const { db, users } = await deploy(User.extend({ plan: z.string().default("free") }));
  const migrations = [allow("no-plan", ({ id, name }) => ({ id, name }))];
  const newer = await openCollection(db, "users", { key: "id", migrations, schema: User.strict() });
  expect(await users.get(1)).toMatchObject({ plan: "free" });
  expect(await newer.get(1)).toEqual({ id: 1, name: "Ada" });
});

test("an older version stores its default in a migrated record", async () => {
  const { db, users } = await deploy(WithToken);
  const migrations = [allow("count", (user) => ({ ...user, runs: (user.runs ?? 0) + 1 }))];
  const newer = await openCollection(db, "users", { key: "id", migrations });
  const { token } = (await users.get(1))!;
  expect(await newer.get(1)).toEqual({ id: 1, name: "Ada", runs: 1, token });
});

describe.each(["store", "test server"])("a filter on the %s", (backend) => {
  const isLate = (user: { token: string }) => user.token > "8";

  async function deployMany(schema: z.ZodType) {
    const deployed = await deploy(schema, {}, backend);
    await deployed.bare.putMany(Array.from({ length: 40 }, (_, at) => ({ id: at, name: `${at}` })));
    return deployed;
  }

  describe.each([WithToken, WithToken.readonly()])("with schema %#", (schema) => {
    test.each([false, true])("counts what later reads show (transaction: %s)", async (isInside) => {
      const { db, users } = await deployMany(schema);
      const count = isInside
        ? await db.transaction((tx) => users.in(tx).count({ filter: isLate }))
        : await users.count({ filter: isLate });
      expect((await users.list({ filter: isLate })).items).toHaveLength(count);
    });

    test.each([false, true])("leaves no match undeleted (transaction: %s)", async (isInside) => {
      const { db, users } = await deployMany(schema);
      const deleted = isInside
        ? await db.transaction((tx) => users.in(tx).deleteMany({ filter: isLate }))
        : await users.deleteMany({ filter: isLate });
      const { items } = await users.list();
      expect([items.length, items.filter(isLate)]).toEqual([40 - deleted, []]);
    });
  });
});

test("a default that follows the clock by seconds stays as it was first read", async () => {
  const until = z.number().default(() => Math.floor(Date.now() / 1000) + 3600);
  const { bare, users } = await deploy(User.extend({ until }));
  await users.get(1);
  vi.setSystemTime(Date.now() + 60_000);
  const shown = await users.get(1).finally(() => vi.useRealTimers());
  expect(await bare.get(1)).toEqual(shown);
});

test("a read-only transaction has the current time of a migration stored", async () => {
  const { db } = await openStore();
  const older = await openCollection(db, "users", { key: "id" });
  const migrations = [allow("stamp", (user) => ({ at: Date.now(), ...user }))];
  const users = await openCollection(db, "users", { key: "id", migrations });
  const read = (id: number) => db.transaction((tx) => users.in(tx).get(id), { readOnly: true });
  for (let id = 0; id < 20; id++) {
    await older.put({ id });
    expect(await read(id)).toEqual(await users.get(id));
  }
  const stamped = { id: 20, at: Date.now() };
  await older.put(stamped);
  expect(await read(20)).toEqual(stamped);
});

test("a read-only program is refused until the migration that the error names has run", async () => {
  const ports = { fileSystem: new MemoryFileSystem() };
  const migrations = [allow("store-defaults", (record) => record)];
  {
    await using db = await Bitcask.open("/db", { ports });
    await (await openCollection(db, "users", { key: "id" })).put({ id: 1, name: "Ada" });
  }
  {
    await using db = await Bitcask.open("/db", { ports, readOnly: true });
    const users = await openCollection(db, "users", { key: "id", schema: WithToken });
    await expect(users.get(1)).rejects.toThrow("store-defaults");
    await expect(users.list()).rejects.toMatchObject(NOT_STORED);
  }
  {
    await using db = await Bitcask.open("/db", { ports });
    await openCollection(db, "users", { key: "id", schema: WithToken, migrations });
  }
  await using db = await Bitcask.open("/db", { ports, readOnly: true });
  const users = await openCollection(db, "users", { key: "id", schema: WithToken, migrations });
  expect(await users.get(1)).toEqual((await users.list()).items[0]);
});
