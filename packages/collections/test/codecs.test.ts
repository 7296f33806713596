/** Collections and plain values store the same JSON under a schema that converts its input. */
import { Bitcask } from "@titan/bitcask";
import * as v from "valibot";
import { describe, expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import { openCollection } from "../src/index.js";
import { allow } from "./migrations.js";

// oxlint-disable-next-line typescript/no-explicit-any
type Data = any;

const date = (day: number) => new Date(Date.UTC(2030, 0, day));
const toDate = (from: string | number) => new Date(from);
const toDay = (from: Date) => from.toJSON().slice(0, 10);
const iso = z.codec(z.iso.datetime(), z.date(), { decode: toDate, encode: (at) => at.toJSON() });
const millis = z.codec(z.number(), z.date(), { decode: toDate, encode: Number });
const day = z.codec(z.iso.date(), z.date(), { decode: toDate, encode: toDay });
const big = z.codec(z.string(), z.bigint(), { decode: BigInt, encode: String });
const digits = z.codec(z.string(), z.number(), { decode: Number, encode: String });
const bytes = z.codec(z.base64(), z.instanceof(Uint8Array), {
  decode: (text) => new Uint8Array(Buffer.from(text, "base64")),
  encode: (all) => Buffer.from(all).toString("base64"),
});
const due = z.preprocess((at) => (at instanceof Date ? toDay(at) : at), z.string());
const valibotDate = v.pipe(v.string(), v.transform<string, Date>(toDate));

/** The schema of a field, two outputs, and the stored form of the second. */
const CODECS: [string, Data, unknown, unknown, unknown][] = [
  ["ISO dates", iso, date(1), date(2), date(2).toJSON()],
  ["milliseconds", millis, date(1), date(2), date(2).getTime()],
  ["days", day, date(1), date(2), "2030-01-02"],
  ["bigints", big, 1n, 2n ** 64n, "18446744073709551616"],
  ["base64", bytes, Uint8Array.of(1), Uint8Array.of(2), "Ag=="],
  ["booleans as text", z.stringbool(), false, true, "true"],
];

async function open(schema: Data, options: object = {}) {
  const db: Data = await Bitcask.open(":memory:", { values: "json" });
  onTestFinished(() => db.close());
  const things: Data = await openCollection(db, "things", {
    key: "id",
    schema,
    ...options,
  } as Data);
  const bare = await openCollection(db, "things", { key: "id" });
  return { db, things, bare, view: db.view({ values: schema }) };
}

async function expectRoundTrips(schema: Data, first: unknown, second: unknown, a: unknown) {
  const { db, things, bare, view } = await open(schema);
  const record = { id: 1, a: first };
  await Promise.all([things.put(record), view.put("k", record)]);
  expect([await things.get(1), await view.get("k")]).toEqual([record, record]);
  await Promise.all([bare.patch(1, { x: 1 }), db.update("k", (old: Data) => ({ ...old, x: 1 }))]);
  const change = (old: Data) => ({ ...old, a: second });
  await Promise.all([things.update(1, change), view.update("k", change)]);
  const stored = { id: 1, a, x: 1 };
  expect([await bare.get(1), await db.get("k")]).toEqual([stored, stored]);
  expect(await things.patch(1, { a: first })).toEqual(record);
  expect(await things.put({ id: 1, a })).toEqual({ id: 1, a: second });
  expect((await things.verify()).problems).toEqual([]);
}

describe.each(CODECS)("a codec for %s", (_, a, first, second, stored) => {
  const [id, oneWay] = [z.number(), z.number().transform(Math.abs)];
  test.each([
    ["alone", { id, a }],
    ["with a fallback", { id, a: a.nullable().catch(null) }],
    ["beside a transform", { id: oneWay, a }],
    ["with a fallback, beside a transform", { id: oneWay, a: a.nullable().catch(null) }],
  ])("works %s", (_, shape) => expectRoundTrips(z.object(shape), first, second, stored));

  test("works in a unique index", async () => {
    const indexes = { a: { fields: ["a"], unique: true } };
    const { things } = await open(z.object({ id, a }), { indexes });
    await things.put({ id: 1, a: first });
    expect(await things.by.a.get(second)).toBeUndefined();
    await things.put({ id: 2, a: second });
    for (const value of [second, stored]) expect((await things.by.a.get(value)).id).toBe(2);
    expect((await things.verify()).problems).toEqual([]);
  });
});

test("Valibot's fallback does not replace a valid date", () => {
  const schema = v.object({ id: v.number(), a: v.fallback(v.nullable(valibotDate), null) });
  return expectRoundTrips(schema, date(1), date(2), date(2).toJSON());
});

test("a schema that converts a Date receives the original Date, even if another field has a codec", async () => {
  let count = 0;
  const id = z.number().default(() => ++count);
  const { things } = await open(z.object({ id, due, at: iso.nullable().catch(null) }));
  count = 0;
  for (const id of [1, 2]) {
    expect(await things.put({ due: date(1), at: date(1) })).toEqual({
      id,
      due: "2030-01-01",
      at: date(1),
    });
  }
  const updated = await things.update(1, (old: Data) => ({ ...old, due: date(2) }));
  expect(updated).toEqual({ id: 1, due: "2030-01-02", at: date(1) });
});

test.each([millis, day])("a query converts a date to its stored form: %#", async (at) => {
  const schema = z.object({ id: z.number(), log: z.array(z.object({ at: at.optional() })) });
  const { things } = await open(schema, { indexes: { at: { fields: ["log[].at"] } } });
  await things.putMany([1, 2, 3, 4].map((id) => ({ id, log: [{ at: date(id) }] })));
  expect(await things.by.at.count({ gte: date(2), lt: date(3) })).toBe(1);
  expect(await things.by.at.count({ gt: date(4) })).toBe(0);
  expect(await things.by.at.count({ prefix: [date(9)] })).toBe(0);
  expect(await things.by.at.deleteMany({ lt: date(3) })).toBe(2);
});

test.each([
  [digits, 10, "may sort in another order"],
  [big, 10n, "may sort in another order"],
  [day, new Date(1), "stands for another value"],
])("a query bound that the field's codec would distort is refused: %#", async (a, lt, message) => {
  const { things } = await open(z.object({ id: z.number(), a }), {
    indexes: { a: { fields: ["a"] } },
  });
  await expect(things.by.a.deleteMany({ lt })).rejects.toThrow(message);
});

test.each([digits, big])(
  "an index of numbers as text refuses every ordered query: %#",
  async (a) => {
    const indexes = {
      a: { fields: ["a"] },
      both: { fields: ["id", "a"] },
      first: { fields: ["a", "id"] },
    };
    const { things } = await open(z.object({ id: z.number(), a }), { indexes });
    await things.putMany(["9", "100", "25"].map((text, id) => ({ id, a: text })));
    const { by } = things;
    for (const query of [
      () => by.a.list(),
      () => by.a.list({ reverse: true, limit: 1 }),
      () => by.a.list({ filter: () => true }),
      () => by.a.keys().next(),
      () => by.a.count({ gte: "20" }),
      () => by.both.deleteMany({ prefix: [1], limit: 1 }),
      () => by.both.list({ prefix: [1] }),
    ])
      await expect(query()).rejects.toThrow("may sort in another order");
    expect(await by.a.count()).toBe(3);
    expect((await by.first.list({ prefix: ["25"] })).items).toMatchObject([{ id: 2 }]);
  },
);

test.each([1, 60])("%i missing amounts do not hide the order of text", async (missing) => {
  const a = z.union([z.literal("n/a"), digits]).optional();
  const indexes = { a: { fields: ["a"], includeMissing: true } };
  const { things } = await open(z.object({ id: z.number(), a }), { indexes });
  const amounts = [...Array.from({ length: missing }), "9", "100", "25", "n/a"];
  await things.putMany(amounts.map((text, id) => ({ id, ...(text ? { a: text } : {}) })));
  for (const query of [
    () => things.by.a.list(),
    () => Array.fromAsync(things.by.a.iterate()),
    () => things.by.a.deleteMany({ filter: () => true, limit: amounts.length }),
  ])
    await expect(query()).rejects.toThrow("may sort in another order");
  expect(await things.count()).toBe(amounts.length);
});

test.each([iso, millis, day])("an index lists dates in order under a codec: %#", async (a) => {
  const { things } = await open(z.object({ id: z.number(), a }), {
    indexes: { a: { fields: ["a"] } },
  });
  await things.putMany([9, 25, 10].map((id) => ({ id, a: date(id) })));
  expect(await Array.fromAsync(things.by.a.keys({ reverse: true }))).toEqual([25, 10, 9]);
});

test("a number-to-number codec is refused, because its input cannot be told from its output", async () => {
  const a = z.codec(z.number(), z.number(), { decode: (n) => n / 100, encode: (n) => n * 100 });
  const { things, view } = await open(z.object({ id: z.number().catch(0), a }));
  await expect(things.put({ id: 1, a: 400 })).rejects.toThrow("again");
  await expect(view.put("k", { id: 1, a: 400 })).rejects.toThrow("again");
});

test("a migration's result is not encoded a second time", async () => {
  const schema = z.object({
    id: z.number(),
    a: z.codec(z.base64(), z.string(), { decode: atob, encode: btoa }),
  });
  const { db, things } = await open(schema);
  await things.put({ id: 1, a: "hi!" });
  const migrations = [allow("same", (record) => record)];
  const newer = await openCollection(db, "things", { key: "id", schema, migrations });
  expect(await newer.get(1)).toEqual({ id: 1, a: "hi!" });
});

const withId = (shape: z.ZodRawShape) => z.object({ id: z.number(), ...shape });
const uniqueA = { indexes: { a: { fields: ["a"], unique: true } } };
const textCodec = (decode: (text: string) => string, encode: (text: string) => string) =>
  z.codec(z.string(), z.string(), { decode, encode });

test.each<[Data, unknown]>([
  [z.coerce.string(), date(1)],
  [z.string().catch(""), date(1)],
  [z.iso.datetime().nullable().catch(null), date(1)],
  [z.number().catch(0), { toJSON: () => 5 }],
  [z.object({ b: z.number().optional() }), { toJSON: () => ({ b: 1 }) }],
])("an update refuses an object whose JSON alone fits the schema: %#", async (field, a) => {
  const { things } = await open(withId({ a: field.optional() }));
  await things.put({ id: 1, a: undefined });
  const before = await things.get(1);
  await expect(things.update(1, (old: Data) => ({ ...old, a }))).rejects.toThrow("would read back");
  expect(await things.get(1)).toEqual(before);
});

test.each<[Data, unknown]>([
  [z.record(z.string(), z.string()).catch({}), { b: "x", c: undefined }],
  [z.record(z.string(), z.coerce.string()), { b: "x", c: undefined }],
])("an update leaves out the fields that are undefined: %#", async (field, a) => {
  const { things } = await open(withId({ a: field.optional() }));
  await things.put({ id: 1 });
  await things.update(1, (old: Data) => ({ ...old, a }));
  expect((await things.get(1)).a).toEqual(JSON.parse(JSON.stringify(a)));
});

test("a put applies a Date-to-Date transform", async () => {
  const midnight = z.date().transform((at) => toDate(toDay(at)));
  const { things, view } = await open(withId({ a: midnight.or(z.string().transform(toDate)) }));
  const record = { id: 1, a: new Date(5000) };
  await Promise.all([things.put(record), view.put("k", record)]);
  expect([(await things.get(1)).a, (await view.get("k")).a]).toEqual([toDate(0), toDate(0)]);
});

test.each([z.coerce.number(), iso, millis])(
  "a nested default function is called once: %#",
  async (a) => {
    let count = 0;
    const lines = z.array(z.object({ no: z.number().default(() => ++count) }));
    const { things, view } = await open(withId({ a, lines }));
    const record = { id: 1, a: date(1), lines: [{}] };
    expect((await things.put(record)).lines).toEqual([{ no: 1 }]);
    await view.put("k", record);
    expect([(await view.get("k")).lines, count]).toEqual([[{ no: 2 }], 2]);
  },
);

test("a lookup accepts the unnormalized input of a normalizing codec", async () => {
  const lower = (text: string) => text.toLowerCase();
  const { things } = await open(withId({ a: textCodec(lower, lower) }), uniqueA);
  await things.put({ id: 1, a: "ab" });
  expect(await things.by.a.get("AB")).toEqual({ id: 1, a: "ab" });
});

test("a codec that divides by 100 is not applied twice when another field also has a codec", async () => {
  const a = z.codec(z.number(), z.number(), { decode: (n) => n / 100, encode: (n) => n * 100 });
  const { things, bare, view } = await open(withId({ a, at: millis }));
  const message = "a: the codec's input and output cannot be told apart";
  const setInput = (old: Data) => ({ ...old, at: 8 });
  await expect(things.put({ id: 1, a: 4, at: date(1) })).rejects.toThrow(message);
  await bare.put({ id: 1, a: 400, at: 5 });
  expect(await things.update(1, setInput)).toEqual({ id: 1, a: 4, at: new Date(8) });
  expect(await things.patch(1, { at: 9 })).toEqual({ id: 1, a: 4, at: new Date(9) });
  await expect(things.patch(1, { a: 5 })).rejects.toThrow(message);
  expect(await bare.get(1)).toEqual({ id: 1, a: 400, at: 9 });
  await view.put("k", { id: 1, a: 4, at: date(1) });
  await view.update("k", (old: Data) => ({ ...old, at: date(2) }));
  await view.update("k", setInput);
  expect(await view.get("k")).toEqual({ id: 1, a: 4, at: new Date(8) });
});

test("a field's stored form does not depend on the record's other fields", async () => {
  const a = z.codec(z.number().or(z.string()), z.date(), { decode: toDate, encode: Number });
  const { things } = await open(withId({ a, at: millis.optional() }), uniqueA);
  await things.put({ id: 1, a: date(1), at: date(1) });
  expect(await things.by.a.count({ prefix: [date(1)] })).toBe(1);
  await expect(things.put({ id: 2, a: date(1) })).rejects.toThrow(/unique/);
});

test("a date that equals its fallback is stored in the codec's form", async () => {
  const schema = withId({ a: millis.catch(date(2)) });
  await expectRoundTrips(schema, date(1), date(2), date(2).getTime());
});

test("a codec that encodes a value differently each time is refused with that explanation", async () => {
  let salt = 0;
  const a = z.codec(z.string(), z.number(), {
    decode: parseFloat,
    encode: (n) => `${n}:${salt++}`,
  });
  const { things, view } = await open(withId({ a }));
  await expect(things.put({ id: 1, a: 1 })).rejects.toThrow("differently each time");
  await expect(view.put("k", { id: 1, a: 1 })).rejects.toThrow("differently each time");
});

test("every write refuses a string that could be the input or the output of its codec", async () => {
  const { things, view } = await open(withId({ a: textCodec(decodeURI, encodeURI) }));
  const record = { id: 1, a: "a%20b" };
  const refusal = "cannot be told apart";
  await expect(things.put(record)).rejects.toThrow(refusal);
  await expect(view.put("k", record)).rejects.toThrow(refusal);
  expect(await things.put({ id: 1, a: "a b" })).toEqual({ id: 1, a: "a b" });
  await view.put("k", { id: 1, a: "a b" });
  await expect(things.update(1, () => record)).rejects.toThrow(refusal);
  await expect(things.patch(1, { a: record.a })).rejects.toThrow(refusal);
  await expect(view.update("k", () => record)).rejects.toThrow(refusal);
  expect(await things.update(1, () => ({ id: 1, a: "b c" }))).toEqual({ id: 1, a: "b c" });
  expect(await view.update("k", () => ({ id: 1, a: "b c" }))).toEqual({ id: 1, a: "b c" });
});

describe.each([millis, millis.nullable().catch(null)])("a nested codec: %#", (at) => {
  const inner = z.object({ kind: z.literal("b"), at });
  test.each([
    ["a union", z.discriminatedUnion("kind", [z.object({ kind: z.literal("a"), at: day }), inner])],
    ["an intersection", z.object({ kind: z.string() }).and(z.object({ at }))],
    ["a lazy schema", z.lazy(() => inner)],
    ["a preprocessor", z.preprocess((given) => given, inner)],
    ["a transform", inner.transform((given) => given)],
    ["a fallback", inner.nullable().catch(null)],
  ])("works in %s", (_, a) => {
    const of = (at: unknown) => ({ kind: "b", at });
    return expectRoundTrips(withId({ a }), of(date(1)), of(date(2)), of(date(2).getTime()));
  });
});
