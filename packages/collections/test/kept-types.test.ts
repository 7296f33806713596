/** Dates, bigints, bytes and Temporal's values under the schemas of each library, and in keys. */
import { type } from "arktype";
import * as v from "valibot";
import { afterEach, describe, expect, expectTypeOf, test, vi } from "vitest";
import { z } from "zod";
import * as mini from "zod/mini";
import { z as z3 } from "zod/v3";
import { openCollection, type StandardSchema, unchecked } from "../src/index.js";
import { allow } from "./migrations.js";
import { openStore } from "./open-store.js";

const sent = new Date("2030-01-05");
const invoice = { id: 1, sent, cents: 2n ** 70n + 1n, lines: [{ hash: Uint8Array.of(1, 255) }] };
const asJson = {
  ...invoice,
  sent: sent.toJSON(),
  cents: `${invoice.cents}`,
  lines: [{ hash: "Af8=" }],
};
const indexes = { cents: { fields: ["cents"] }, sent: { fields: ["sent"] } } as const;
const isoDate = z.codec(z.iso.datetime(), z.date(), {
  decode: (text) => new Date(text),
  encode: (date) => date.toISOString(),
});
// oxlint-disable-next-line typescript/no-explicit-any -- each test has other records and indexes
const open = (db: unknown, options: object = {}): Promise<any> =>
  openCollection(db as never, "c", { key: "id", ...options } as never);

const SCHEMAS: Record<string, StandardSchema> = {
  zod: z.object({
    id: z.number(),
    sent: z.date().catch(new Date(0)),
    cents: z.bigint().nullable(),
    lines: z.array(z.object({ hash: z.instanceof(Uint8Array) })),
  }),
  "zod/mini": mini.object({
    id: mini.number(),
    sent: mini.date(),
    cents: mini.bigint(),
    lines: mini.array(mini.object({ hash: mini.instanceof(Uint8Array) })),
  }),
  Valibot: v.object({
    id: v.number(),
    sent: v.optional(v.pipe(v.date(), v.minValue(new Date(0)))),
    cents: v.union([v.bigint(), v.null()]),
    lines: v.array(v.object({ hash: v.instance(Uint8Array) })),
  }),
  ArkType: type({
    id: "number",
    "sent?": "Date",
    cents: "bigint | null",
    lines: type({ hash: type.instanceOf(Uint8Array) }).array(),
  }),
};

afterEach(() => vi.unstubAllGlobals());

describe.each(Object.entries(SCHEMAS))("with %s", (_, schema) => {
  test("the types are stored, so a program without the schema gets them too", async () => {
    const { db } = await openStore();
    const invoices = await open(db, { schema, indexes });
    expect(await invoices.put(invoice)).toStrictEqual(invoice);
    const changed = { ...invoice, cents: 5n, sent: new Date(5) };
    await invoices.patch(1, { cents: 5n });
    await invoices.update(1, (old: object) => ({ ...old, sent: new Date(5) }));
    expect(await (await open(db)).get(1)).toStrictEqual(changed);
    expect((await invoices.by.cents.list({ gt: 4n })).items).toStrictEqual([changed]);
    expect((await invoices.by.cents.list({ gt: 5n })).items).toEqual([]);
    expect((await invoices.verify()).problems).toEqual([]);
    await db.view({ values: schema }).put("k", invoice);
    expect(await db.view({ values: "json" }).get("k")).toStrictEqual(invoice);
  });

  test("it reads and updates the plain JSON of another program, and keeps hidden fields", async () => {
    const { db } = await openStore();
    const bare = await open(db);
    await bare.put({ ...asJson, paid: new Date(7) });
    const invoices = await open(db, { schema });
    expect(await invoices.get(1)).toMatchObject(invoice);
    await invoices.update(1, (old: object) => ({ ...old, cents: 1n }));
    expect(await bare.get(1)).toStrictEqual({ ...invoice, cents: 1n, paid: new Date(7) });
    await db.view({ values: "json" }).put("k", asJson);
    expect(await db.view({ values: schema }).get("k")).toStrictEqual(invoice);
  });

  test("an index of digits needs a migration, and then finds what an older program writes", async () => {
    const { db } = await openStore();
    const older = await open(db, { indexes });
    await older.put({ ...asJson, cents: "100" });
    await expect(open(db, { schema, indexes })).rejects.toThrow("add a migration");
    const migrations = [allow("cents", (record) => record)];
    const invoices = await open(db, { schema, indexes, migrations });
    await older.put({ ...asJson, id: 2, cents: "9" });
    expect(await Array.fromAsync(invoices.by.cents.keys({ gt: 0n }))).toEqual([2, 1]);
  });
});

test("zod 3 reads a date from its string", async () => {
  const { db } = await openStore();
  await (await open(db)).put({ id: 1, at: [sent.toJSON()] });
  const schema = z3.object({ id: z3.number(), at: z3.array(z3.date().optional()) });
  expect(await (await open(db, { schema })).get(1)).toStrictEqual({ id: 1, at: [sent] });
});

test.each([
  isoDate,
  isoDate.catch(new Date(0)),
  z.coerce.date(),
  z.preprocess((text) => new Date(z.string().safeParse(text).data ?? Number.NaN), z.date()),
])("a schema that converts strings stores plain JSON, and reads stored dates: %#", async (at) => {
  const { db } = await openStore();
  const events = await open(db, { schema: z.object({ id: z.number(), at }) });
  await events.put({ id: 1, at: sent.toJSON() });
  const bare = await open(db);
  expect(await bare.get(1)).toEqual({ id: 1, at: sent.toJSON() });
  await bare.put({ id: 2, at: sent });
  expect(await events.get(2)).toStrictEqual({ id: 2, at: sent });
});

test("a string stays one where the schema takes both", async () => {
  const schema = z.object({ id: z.number(), at: z.array(z.union([z.date(), z.string()])) });
  const events = await open((await openStore()).db, { schema });
  await events.put({ id: 1, at: [sent, sent.toJSON()] });
  expect((await events.get(1)).at).toStrictEqual([sent, sent.toJSON()]);
});

test.each<[string, StandardSchema, unknown]>([
  ["zod's enum", z.object({ id: z.number(), at: z.union([z.bigint(), z.enum({ A: 1 })]) }), 1],
  ["a picklist", v.object({ id: v.number(), at: v.union([v.bigint(), v.picklist([1])]) }), 1],
  ["an enum", v.object({ id: v.number(), at: v.union([v.bigint(), v.enum({ A: 1 })]) }), 1],
  ["a literal bigint", type({ id: "number", at: "1n | 'none'" }), 1n],
  ["a last item", type({ id: "number", at: ["...", "bigint[]", "string"] }), ["6"]],
  ["an optional item", type({ id: "number", at: ["string?", "...", "bigint[]"] }), ["5", 2n]],
  ["a pattern", type({ id: "number", at: { "[/^n/]": "bigint" } }), { n: 1n, s: "5" }],
  [
    "a loose record",
    z.object({ id: z.number(), at: z.looseRecord(z.string().regex(/^n/), z.bigint()) }),
    { n: 1n, s: "5" },
  ],
])("a part keeps its type beside a declared bigint: %s", async (_, schema, at) => {
  const events = await open((await openStore()).db, { schema });
  await events.put({ id: 1, at });
  expect(await events.get(1)).toStrictEqual({ id: 1, at });
});

test("a write is refused if a read would give a part the type of another branch", async () => {
  const { db } = await openStore();
  const schema = type({ id: "number", at: "Date" }).or({ id: "string" });
  const record = { id: "a", at: sent.toJSON() };
  const events = await open(db, { schema });
  await expect(events.put(record)).rejects.toThrow("declare the field in each branch");
  await expect(db.view({ values: schema }).put("k", record)).rejects.toThrow("in each branch");
  expect([await events.count(), await db.get("k")]).toEqual([0, undefined]);
});

test("only the exact JSON of a Buffer is read as one", async () => {
  const { db } = await openStore();
  await (await open(db)).put({ id: 1, at: { type: "Buffer", data: [300, 1.5] } });
  const schema = z.object({ id: z.number(), at: z.instanceof(Uint8Array) });
  const files = await open(db, { schema });
  await expect(files.get(1)).rejects.toMatchObject({ code: "COLLECTION_DECODE_FAILED" });
});

test.each<StandardSchema>([
  z.object({ id: z.number(), cents: z.string().transform((text) => BigInt(text)) }),
  v.object({ id: v.number(), cents: v.pipe(v.string(), v.toBigint()) }),
  type({ id: "number", cents: type("string").pipe((text) => BigInt(text)) }),
])("a bigint that a transform has given can be written back: %#", async (schema) => {
  const { db } = await openStore();
  const invoices = await open(db, { schema });
  await invoices.put(await invoices.put({ id: 1, cents: "5" }));
  await invoices.update(1, (old: { cents: bigint }) => ({ ...old, cents: old.cents + 1n }));
  expect(await invoices.get(1)).toStrictEqual({ id: 1, cents: 6n });
  await db.view({ values: schema }).put("k", await invoices.get(1));
  expect(await db.view({ values: "json" }).get("k")).toStrictEqual({ id: 1, cents: "6" });
});

test("the digits of a bigint that a codec refuses are not tried as its input", async () => {
  const cents = z.codec(z.string(), z.bigint().min(100n), {
    decode: (euros) => BigInt(euros) * 100n,
    encode: (amount) => `${amount / 100n}`,
  });
  const schema = z.object({ id: z.number(), cents });
  const invoices = await open((await openStore()).db, { schema });
  await expect(invoices.put({ id: 1, cents: 5n })).rejects.toThrow("cents");
});

test("a date does not fit a field for strings", async () => {
  const schema = z.object({ id: z.number(), at: z.string() });
  const events = await open((await openStore()).db, { schema });
  await expect(events.put({ id: 1, at: sent })).rejects.toThrow("at: Invalid input");
});

test("a bigint that the schema stores as digits cannot be indexed", async () => {
  const schema = v.object({ id: v.number(), cents: v.pipe(v.string(), v.toBigint()) });
  const options = { schema, indexes: { cents: indexes.cents } };
  const invoices = await open((await openStore()).db, options);
  await expect(invoices.put({ id: 1, cents: "5" })).rejects.toThrow("an index would not sort");
});

test("keys have their declared types", async () => {
  const { db } = await openStore();
  const schema = z.object({ id: z.bigint(), day: z.date() });
  const byId = await openCollection(db, "ids", { schema, key: "id" });
  const byDay = await openCollection(db, "days", { schema, key: "day" });
  const ids = [-1n, 5n, 2n ** 70n, 2n ** 70n + 1n];
  const rows = ids.map((id, at) => ({ id, day: new Date(at) }));
  await Promise.all([byId.putMany(rows), byDay.putMany(rows)]);
  expect(await Array.fromAsync(byId.keys())).toStrictEqual(ids);
  expect(await Array.fromAsync(byDay.keys())).toStrictEqual(rows.map(({ day }) => day));
  expect(await byDay.patch(new Date(1), { id: 6n })).toStrictEqual({ id: 6n, day: new Date(1) });
  expect(await byId.delete(2n ** 70n + 1n)).toBe(true);
  await expect(byId.insert({ id: 5n, day: sent })).rejects.toThrow("record 5 of ids");
  expectTypeOf<Parameters<typeof byId.get>[0]>().toEqualTypeOf<bigint>();
  expectTypeOf<Parameters<typeof byDay.get>[0]>().toEqualTypeOf<Date>();
});

test("an instant takes a date as its bound, and types that do not sort are not indexed", async () => {
  const events = await openCollection((await openStore()).db, "c", {
    schema: unchecked<{ id: number; at: Temporal.Instant }>(),
    key: "id",
    indexes: { at: { fields: ["at"] } },
  });
  const at = Temporal.Instant.fromEpochMilliseconds(5);
  await events.put({ id: 1, at });
  expect(await events.by.at.count({ gte: at })).toBe(1);
  const refusal = { code: "COLLECTION_NOT_INDEXABLE" };
  expect(await events.by.at.count({ lt: new Date(5) as never })).toBe(0);
  const zoned = at.toZonedDateTimeISO("UTC");
  const others = [zoned, zoned.toPlainDate().withCalendar("hebrew"), Uint8Array.of(1)];
  for (const other of others)
    await expect(events.put({ id: 2, at: other as never })).rejects.toMatchObject(refusal);
});

describe("within one millisecond", () => {
  const whole = Temporal.Instant.fromEpochMilliseconds(5);
  const finer = whole.add({ nanoseconds: 1000 });
  const refusal = { code: "COLLECTION_NOT_INDEXABLE" };
  const byTime = { indexes: { at: { fields: ["at"] } } };
  const schema = z.object({ id: z.number(), at: z.instanceof(Temporal.Instant) });

  test("dates and instants sort and match by time", async () => {
    const { db } = await openStore();
    const events = await open(db, byTime);
    const times = [new Date(4), new Date(5), whole, whole.add({ nanoseconds: 1 }), finer];
    await events.putMany([...times, new Date(6)].map((at, id) => ({ id, at })));
    const ids = (query?: object) => Array.fromAsync(events.by.at.keys(query));
    expect(await ids()).toEqual([0, 1, 2, 3, 4, 5]);
    for (const at of [new Date(5), new Date(5).toJSON(), whole]) {
      expect(await ids({ prefix: [at] })).toEqual([1, 2]);
      expect(await ids({ gte: at })).toEqual([1, 2, 3, 4, 5]);
      expect(await ids({ gt: at })).toEqual([3, 4, 5]);
      expect(await ids({ lte: at })).toEqual([0, 1, 2]);
      expect(await ids({ lt: at })).toEqual([0]);
    }
    expect(await ids({ gte: finer })).toEqual([4, 5]);
    for (const name of ["gt", "gte", "lt", "lte"])
      await expect(ids({ [name]: finer.toJSON() })).rejects.toMatchObject(refusal);
    await expect(ids({ prefix: [finer.toJSON()] })).rejects.toMatchObject(refusal);
    expect((await events.verify()).problems).toEqual([]);
    // Release 0.9.0 would compute other entries.
    expect(await db.view({ values: "json" }).get("c#definition")).toMatchObject({ format: 5 });
  });

  test("an instant is a primary key", async () => {
    const { db } = await openStore();
    const events = await open(db, { schema, key: "at" });
    await events.putMany([finer, whole].map((at, id) => ({ id, at })));
    const keys: Temporal.Instant[] = await Array.fromAsync(events.keys());
    expect(keys.map((key) => key.epochNanoseconds)).toEqual([5_000_000n, 5_001_000n]);
    const bare = await open(db, { key: "at" });
    const found = await bare.getMany(await Array.fromAsync(bare.keys()));
    expect(found).toMatchObject([{ id: 1 }, { id: 0 }]);
  });

  test("an index of strings needs a migration before it holds instants", async () => {
    const { db } = await openStore();
    const older = await open(db, byTime);
    await older.put({ id: 1, at: finer.toJSON() });
    await expect(open(db, { schema, ...byTime })).rejects.toThrow("add a migration");
    const migrations = [allow("instants", (record) => record)];
    const events = await open(db, { schema, ...byTime, migrations });
    await older.put({ id: 2, at: finer.toJSON() });
    expect(await Array.fromAsync(events.by.at.keys({ prefix: [finer] }))).toEqual([1, 2]);
  });
});

test.each([
  ["no schema", undefined, undefined, false],
  ["a strict schema", z.number(), z.bigint(), false],
  ["a schema that converts", z.coerce.number(), z.coerce.bigint(), true],
])("a string finds a bigint key as it finds a number: %s", async (_, number, bigint, finds) => {
  for (const [id, field] of [
    [5, number],
    [5n, bigint],
    [2n ** 70n + 1n, bigint],
  ] as const) {
    const rows = await open((await openStore()).db, field && { schema: z.object({ id: field }) });
    await rows.put({ id });
    const found = finds ? { id } : undefined;
    expect([await rows.get(`${id}`), ...(await rows.getMany([`${id}`]))]).toStrictEqual([
      found,
      found,
    ]);
    const deleted = await rows.delete(`${id}`).catch((error: { code: string }) => error.code);
    expect(deleted).toBe(finds && "COLLECTION_KEY_CHANGED");
  }
});

test("increment names the remedy for a bigint", async () => {
  const db = (await openStore()).db.view({ values: "json" });
  await db.put("count", 5n);
  await expect(db.increment("count")).rejects.toThrow("change a bigint with update()");
});

test.each([undefined, z.object({ id: z.number(), at: z.date() })])(
  "a date with a field of its own is refused: %#",
  async (schema) => {
    const events = await open((await openStore()).db, schema && { schema });
    const at = Object.assign(new Date(5), { zone: "UTC" });
    await expect(events.put({ id: 1, at })).rejects.toThrow('the field "zone" of this Date');
  },
);

test("without Temporal, a record with its values fails to read, but can be indexed and deleted", async () => {
  const { db } = await openStore();
  await (await open(db)).putMany([
    { id: 1, sent: new Temporal.PlainDate(2030, 1, 5) },
    { id: 2, sent },
  ]);
  vi.stubGlobal("Temporal", undefined);
  const invoices = await open(db, { indexes });
  await expect(invoices.get(1)).rejects.toThrow("this runtime has no Temporal");
  await expect(invoices.patch(1, { a: 1 })).rejects.toThrow("this runtime has no Temporal");
  expect(await invoices.get(2)).toStrictEqual({ id: 2, sent });
  expect(await invoices.by.sent.count()).toBe(2);
  expect(await invoices.delete(1)).toBe(true);
  expect((await invoices.verify()).problems).toEqual([]);
});

test("no read, update or migration rounds another program's integer", async () => {
  const { db } = await openStore();
  const posts = await open(db);
  const [text, stored] = [db.view({ values: "string" }), '{"id":1,"by":1234567890123456789}'];
  await text.put("c#r#n:a1", stored);
  const refusal = "would round the stored integer 1234567890123456789";
  await expect(posts.get(1)).rejects.toThrow(refusal);
  await expect(posts.patch(1, { likes: 1 })).rejects.toThrow(refusal);
  const migrations = [allow("likes", (post) => ({ ...post, likes: 0 }))];
  await expect(open(db, { migrations })).rejects.toThrow(refusal);
  expect(await text.get("c#r#n:a1")).toBe(stored);
});

test("a migration converts stored strings to dates", async () => {
  const { db } = await openStore();
  await (await open(db)).putMany([
    { id: 1, sent: sent.toJSON() },
    { id: 2, sent },
  ]);
  const migrations = [allow("dates", (one) => ({ ...one, sent: new Date(one["sent"]) }))];
  const { items } = await (await open(db, { migrations, indexes })).by.sent.list();
  expect(items).toStrictEqual([1, 2].map((id) => ({ id, sent })));
});
