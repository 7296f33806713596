/** Migrations that fail, and older records that do not fit them. */
import { Bitcask } from "@titan/bitcask";
import { MemoryFileSystem } from "@titan/bitcask/testing";
import * as v from "valibot";
import { expect, test, vi } from "vitest";
import { z } from "zod";
import { type Migration, openCollection } from "../src/index.js";
import { allow } from "./migrations.js";
import { openStore } from "./open-store.js";

const range = (length: number) => Array.from({ length }, (_, at) => at);
const BARE = { key: "id" } as const;
const addLogin = allow("login", (user) => ({ ...user, login: user.email.toLowerCase() }));
const LOGINS = {
  key: "id",
  migrations: [addLogin],
  indexes: { login: { fields: ["login"], unique: true } },
} as const;

async function withOldWriter(backend?: string) {
  const store = await openStore(backend);
  return { ...store, old: await openCollection(store.db, "c", BARE) };
}

test.each([
  ["DECODE_FAILED", null],
  ["DECODE_FAILED", "x".repeat(2000)],
  ["DUPLICATE", "U0"],
])("a migration that fails on one of the last records changes nothing: %s", async (code, email) => {
  const { db, dump, old } = await withOldWriter();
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

test("an old record that cannot be migrated fails the queries that might lack it", async () => {
  const { db, old } = await withOldWriter();
  const users = await openCollection(db, "c", LOGINS);
  await old.putMany([{ id: -1 }, ...range(60).map((id) => ({ id, email: `U${id}` }))]);
  const refusal = { code: "COLLECTION_DECODE_FAILED", key: -1 };
  expect(await users.by.login.get("u1")).toMatchObject({ id: 1 });
  await expect(users.by.login.get("other")).rejects.toMatchObject(refusal);
  await expect(users.by.login.count()).rejects.toMatchObject(refusal);
  await expect(users.by.login.deleteMany({ gte: "u" })).rejects.toMatchObject(refusal);
  const [onError, found] = [vi.fn(), [] as unknown[]];
  for await (const user of users.by.login.iterate({ onError })) found.push(user);
  expect(found).toHaveLength(60);
  expect(onError.mock.calls).toMatchObject([[{ code: "COLLECTION_DECODE_FAILED", key: -1 }]]);
  expect((await users.verify()).problems).toMatchObject([{ type: "invalid-record" }]);
});

test.each(["store", "test server"])(
  "another record cannot take the unique value of a record that is not yet migrated: %s",
  async (name) => {
    const { db, dump, old } = await withOldWriter(name);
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
  },
);

test("a read-only query over large unmigrated records finds them", async () => {
  const { db, old } = await withOldWriter();
  const users = await openCollection(db, "c", LOGINS);
  await users.put({ id: -1, email: "a", login: "a" });
  for (const id of range(10)) await old.put({ id, email: `U${id}`, text: "x".repeat(600_000) });
  const count = (login: string, readOnly: boolean) =>
    db.transaction((tx) => users.in(tx).by.login.count({ prefix: [login] }), { readOnly });
  expect(await count("a", true)).toBe(1);
  await old.put({ id: 10, email: "U10", text: "x".repeat(600_000) });
  expect(await count("u10", true)).toBe(1);
  expect(await count("u9", false)).toBe(1);
});

test("a new default is backfilled exactly once, even if the first records already have a value", async () => {
  const { db } = await withOldWriter();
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

test("a migration that moves unique values between records is refused, and runs once the index is dropped", async () => {
  const { db, dump, old } = await withOldWriter();
  const options = { ...BARE, indexes: { no: { fields: ["no"], unique: true } } } as const;
  await (await openCollection(db, "c", options)).putMany(range(502).map((id) => ({ id, no: id })));
  const before = await dump();
  const migrations = [
    allow("change", (one) => ({ ...one, no: one.no < 499 ? -one.no : one.no + 1 })),
  ];
  const open = () => openCollection(db, "c", { ...options, migrations });
  await expect(open()).rejects.toThrow("drop their index first");
  expect(await dump()).toEqual(before);
  await old.dropIndex("no");
  expect(await (await open()).by.no.get(502)).toEqual({ id: 501, no: 502 });
});

test("update without a schema corrects a record on which a migration fails", async () => {
  const { db, old } = await withOldWriter();
  const users = await openCollection(db, "c", LOGINS);
  await old.put({ id: 1 });
  const repair = await openCollection(db, "c", { ...BARE, migrations: [addLogin], build: false });
  await expect(repair.update(1, (user) => ({ ...user, n: 1 }))).rejects.toThrow(
    'migration "login"',
  );
  await expect(repair.update(1, () => undefined)).rejects.toThrow('migration "login"');
  await repair.update(1, (user) => ({ ...user, email: "A" }));
  expect(await users.by.login.get("a")).toEqual({ id: 1, email: "A", login: "a" });
  expect(await users.verify()).toMatchObject({ problems: [] });
});

test("a new index backfills a nested default, but a transform needs a migration", async () => {
  const { db, old } = await withOldWriter();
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
  "an index finds a generated default that get has returned (%i migrations)",
  async (count) => {
    const { db, old } = await withOldWriter();
    const schema = z.object({ id: z.number(), uid: z.string().default(() => crypto.randomUUID()) });
    const migrations = range(count).map(() => allow("same", (one) => one));
    const indexes = { uid: { fields: ["uid"], unique: true } } as const;
    const users = await openCollection(db, "c", { ...BARE, schema, migrations, indexes });
    await old.putMany([{ id: 1 }, { id: 2 }, { id: 3 }]);
    const inTransaction = await db.transaction((tx) => users.in(tx).get(3));
    for (const user of [await users.get(1), ...(await users.getMany([2])), inTransaction])
      expect(await users.by.uid.get(user!.uid)).toEqual(user);
  },
);

test("a read stores the values that a migration generates before it returns them", async () => {
  const { db, old } = await withOldWriter();
  const migrations = [allow("change", (one) => ({ token: crypto.randomUUID(), ...one }))];
  const links = await openCollection(db, "c", { ...BARE, migrations });
  await old.putMany(range(4).map((id) => ({ id })));
  const shown = [await links.get(0), ...(await links.getMany([1]))];
  shown.push(...(await links.list({ gte: 2, limit: 1 })).items);
  for await (const link of links.iterate({ gte: 3 })) shown.push(link);
  await links.build();
  expect(shown).toEqual((await links.list()).items);
});

const addToken: Migration = (one) => ({ token: crypto.randomUUID(), ...one });

test.each<Migration>([addToken, (one) => ({ at: new Date(), ...one })])(
  "a watch and a no-op update both return the stored value: %#",
  async (up) => {
    const { db, json, old } = await withOldWriter();
    const links = await openCollection(db, "c", { ...BARE, migrations: [allow("change", up)] });
    await using watch = links.watch({ key: 1, initial: true });
    await old.putMany([{ id: 1 }, { id: 2 }]);
    let event = (await watch.next()).value;
    while (event.type !== "put") event = (await watch.next()).value;
    const asStored = (record: unknown) => ({
      ...JSON.parse(JSON.stringify(record)),
      "#version": 1,
    });
    expect(await json("c#r#n:a1")).toEqual(asStored(event.record));
    const kept = await links.update(2, () => undefined);
    expect(await json("c#r#n:a2")).toEqual(asStored(kept));
  },
);

const WITH_TOKEN = {
  ...BARE,
  schema: z.object({
    id: z.number(),
    n: z.number(),
    token: z.string().default(() => crypto.randomUUID()),
  }),
  indexes: { token: { fields: ["token"] } },
} as const;

test("a watch shows each write of an older program in order, with the stored values", async () => {
  const { db, json, old } = await withOldWriter();
  const links = await openCollection(db, "c", WITH_TOKEN);
  await old.put({ id: 1, n: 1 });
  await using watch = links.watch({ initial: true });
  const next = async () => (await watch.next()).value as { type: string; record: { id: number } };
  expect((await next()).record).toEqual(await json("c#r#n:a1"));
  expect((await next()).type).toBe("progress");
  for (const [id, n] of [
    [2, 2],
    [2, 3],
    [3, 4],
  ])
    await old.put({ id, n });
  await old.delete(3);
  const events = [];
  while (events.at(-1)?.type !== "delete") events.push(await next());
  const records = events.filter(({ record }) => record?.id > 1).map(({ record }) => record);
  const { token } = (await links.get(2))!;
  expect(records).toMatchObject([{ n: 2, token }, { n: 3, token }, { n: 4 }]);
});

test("a read that stores a generated value does not return the result of a later write", async () => {
  const { db, old } = await withOldWriter();
  const links = await openCollection(db, "c", WITH_TOKEN);
  await old.putMany([1, 2].map((id) => ({ id, n: 0 })));
  const [first, second] = await db.transaction((tx) => {
    const own = links.in(tx);
    return Promise.all([own.get(1), own.get(2), own.delete(1), own.put({ id: 2, n: 9 })]);
  });
  expect([first?.n, second?.n]).toEqual([0, 0]);
});

test("a timestamp that a migration converts is not mistaken for a generated value", async () => {
  const { db, old } = await withOldWriter();
  const convert: Migration = (one) => ({ ms: Date.parse(one.created), ...one });
  const notes = await openCollection(db, "c", { ...BARE, migrations: [allow("ms", convert)] });
  const created = new Date();
  await old.put({ id: 1, created: created.toJSON() });
  const note = await db.transaction((tx) => notes.in(tx).get(1), { readOnly: true });
  expect(note).toMatchObject({ ms: created.getTime() });
});

test.each([
  z.object({
    id: z.number(),
    state: z
      .string()
      .nullish()
      .transform((state) => state ?? undefined),
  }),
  z.union([
    z.object({ id: z.number(), kind: z.literal("a"), state: z.string().default("open") }),
    z.object({ id: z.number(), kind: z.literal("b") }),
  ]),
])(
  "a record that validly lacks an indexed field is not marked for indexing: %#",
  async (schema) => {
    const { db, dump } = await openStore();
    const options = { ...BY_STATE, schema: schema as never } as typeof BY_STATE;
    await openCollection(db, "c", options);
    const tasks = await openCollection(db, "c", options);
    const before = await dump();
    await tasks.put({ id: 1, kind: "b" });
    expect(await dump()).toHaveLength(before.length + 1);
  },
);

test("build() reads few records if the schema declares no indexed default", async () => {
  const { db } = await openStore();
  let reads = 0;
  const schema = z
    .object({ id: z.number(), state: z.string().optional() })
    .refine(() => ++reads > 0);
  await (await openCollection(db, "c", BY_STATE)).putMany(range(100).map((id) => ({ id })));
  const tasks = await openCollection(db, "c", { ...BY_STATE, schema, build: false });
  reads = 0;
  await tasks.build();
  expect(reads).toBeLessThan(20);
});

test("a read fails if it cannot store the record's generated value", async () => {
  const ports = { fileSystem: new MemoryFileSystem() };
  const options = { ...BARE, migrations: [allow("token", addToken)] };
  const refusal = { code: "COLLECTION_DECODE_FAILED", key: 1 };
  {
    await using db = await Bitcask.open("/db", { ports });
    const links = await openCollection(db, "c", options);
    await links.put({ id: 2, token: "t" });
    await (await openCollection(db, "c", BARE)).put({ id: 1 });
  }
  await using db = await Bitcask.open("/db", { ports, readOnly: true });
  const [links, onError] = [await openCollection(db, "c", options), vi.fn()];
  await expect(links.get(1)).rejects.toMatchObject(refusal);
  await expect(links.list()).rejects.toMatchObject(refusal);
  expect((await links.list({ onError })).items).toEqual([{ id: 2, token: "t" }]);
  expect(onError.mock.calls).toMatchObject([[refusal]]);
});

const zodVariant = (kind: string, state: z.ZodType) =>
  z.object({ id: z.number(), kind: z.literal(kind), state });
const valibotVariant = (kind: string, state: v.GenericSchema) =>
  v.object({ id: v.number(), kind: v.literal(kind), state });
const RARE_DEFAULTS = [
  z.union([zodVariant("a", z.string()), zodVariant("b", z.string().default("open"))]),
  z
    .object({ id: z.number(), kind: z.string(), state: z.string().optional() })
    .transform((one) => (one.kind === "b" ? { state: "open", ...one } : one)),
  v.union([valibotVariant("a", v.string()), valibotVariant("b", v.optional(v.string(), "open"))]),
];
const BY_STATE = { ...BARE, indexes: { state: { fields: ["state"] } } } as const;

test.each(RARE_DEFAULTS)(
  "a default is indexed even if none of the first records needs it: %#",
  async (schema) => {
    const { db } = await openStore();
    const old = await openCollection(db, "c", BY_STATE);
    await old.putMany([
      ...range(20).map((id) => ({ id, kind: "a", state: "done" })),
      { id: 20, kind: "b" },
    ]);
    const tasks = await openCollection(db, "c", {
      ...BY_STATE,
      schema: schema as never,
    } as typeof BY_STATE);
    await old.put({ id: 21, kind: "b" });
    expect(await tasks.by.state.count({ prefix: ["open"] })).toBe(2);
  },
);

test("with an opaque schema, opening finds a default that only the last record needs", async () => {
  const { db } = await openStore();
  const old = await openCollection(db, "c", BY_STATE);
  await old.putMany(range(1_500).map((id) => ({ id, kind: "a", state: "done" })));
  await old.put({ id: 1_500, kind: "b" });
  const opaque = { "~standard": { ...RARE_DEFAULTS[2]!["~standard"], vendor: "opaque" } };
  const options = { ...BY_STATE, schema: opaque as never } as typeof BY_STATE;
  const tasks = await openCollection(db, "c", options);
  expect(await tasks.by.state.count({ prefix: ["open"] })).toBe(1);

  await old.put({ id: 1_501, kind: "b" });
  expect(await tasks.by.state.count({ prefix: ["open"] })).toBe(2);
});

test("a new index includes a default that only the last of 1,501 records needs", async () => {
  const { db, old } = await withOldWriter();
  await old.putMany(range(1_500).map((id) => ({ id, kind: "a", state: "done" })));
  await old.put({ id: 1_500, kind: "b" });
  const options = { ...BY_STATE, schema: RARE_DEFAULTS[2] as never } as typeof BY_STATE;
  const tasks = await openCollection(db, "c", options);
  expect(await tasks.by.state.count({ prefix: ["open"] })).toBe(1);
});

test("a declared default is indexed for later writes, and build() indexes stored records that lack a marker", async () => {
  const { db } = await openStore();
  const old = await openCollection(db, "c", BY_STATE);
  const tasks = await openCollection(db, "c", {
    ...BY_STATE,
    schema: RARE_DEFAULTS[0] as never,
  } as typeof BY_STATE);
  await old.put({ id: 1, kind: "b" });
  expect(await tasks.by.state.count({ prefix: ["open"] })).toBe(1);
  await db.put("c#r#n:a2", '{"id":2,"kind":"b"}');
  await tasks.build();
  expect(await tasks.by.state.count({ prefix: ["open"] })).toBe(2);
});

test("opening does not scan all records if the schema declares no default for an indexed field", async () => {
  const { db, old, dump } = await withOldWriter();
  let reads = 0;
  const newSchema = () =>
    z
      .object({ id: z.number(), state: z.coerce.date().optional(), n: z.number().default(1) })
      .refine(() => ++reads > 0);
  await old.putMany(range(100).map((id) => ({ id })));
  await openCollection(db, "c", BY_STATE);
  const [[key, definition], ...records] = (await dump()) as [[string, string], ...unknown[]];
  // The first opening checks the records, since the schema converts the field.
  await openCollection(db, "c", { ...BY_STATE, schema: newSchema() });
  reads = 0;
  await openCollection(db, "c", { ...BY_STATE, schema: newSchema() });
  // The only write notes that the schema converts the field.
  const noted = definition.replace(
    '"state":"ready"',
    '"state":"ready","derived":true,"converted":["state"],"computed":[{"path":"state","kind":"coerce"}]',
  );
  expect([reads, await dump()]).toEqual([0, [[key, noted], ...records]]);
});
