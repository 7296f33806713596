/** Bounds on fields that may hold several types. */

import { type } from "arktype";
import * as v from "valibot";
import { expect, test } from "vitest";
import { z } from "zod";
import { z as z3 } from "zod/v3";
import { openCollection, type Page } from "../src/index.js";
import { openStore } from "./open-store.js";

const OPTIONS = { key: "id", indexes: { at: { fields: ["at"] } } } as const;
const REFUSAL = { code: "COLLECTION_NOT_INDEXABLE" };

async function holding(...values: unknown[]) {
  const { db } = await openStore();
  const things = await openCollection(db, "c", OPTIONS);
  await things.putMany(values.map((at, id) => ({ id, at })));
  return { db, at: things.by.at };
}

test.each([
  [1, { gte: "2024-a" }],
  [1, { lte: true }],
  ["a", { gte: 0, lt: 100 }],
  [1, { lt: "a" }],
  ["a", { gt: 5 }],
  ["a", { gte: -Infinity }],
  [false, { lt: 5 }],
])(
  "without a schema, a query for a type that the index does not hold is empty: %o",
  async (value, query) => {
    const { at } = await holding(value);
    expect([await at.count(query), await at.deleteMany(query)]).toEqual([0, 0]);
  },
);

test.each([
  [1, { gte: new Date(0) }],
  [1, { gte: "2024-01" }],
  [1, { gte: "0" }],
  [new Date(0), { lt: 5 }],
  ["3", { lt: 5 }],
  [1, { gte: 0, lte: "\uffff" }],
  [1, { gte: 0, startsWith: "1" }],
])(
  "a range bound in a different format, or one that matches another type, is refused: %o",
  async (value, query) => {
    await expect((await holding(value)).at.count(query)).rejects.toMatchObject(REFUSAL);
  },
);

test("a number is refused as a bound on digits that lie among other text", async () => {
  const { db } = await holding("10");
  const things = await openCollection(db, "c", OPTIONS);
  await things.putMany(["", "on request"].map((at) => ({ id: `with ${at}`, at })));
  await expect(things.by.at.count({ gte: 5 })).rejects.toMatchObject(REFUSAL);
});

test("a type declared by another union variant can be queried, and deleting by it spares other types", async () => {
  const { db } = await holding(1);
  const schema = z.union([
    z.object({ id: z.number(), at: z.number() }),
    z.object({ id: z.number(), at: z.string(), unit: z.string() }),
  ]);
  const { at } = (await openCollection(db, "c", { ...OPTIONS, schema })).by;
  expect([await at.count({ gte: "a" }), await at.count({ lt: "a" })]).toEqual([0, 0]);
  expect([await at.deleteMany({ lt: "a" }), await at.count()]).toEqual([0, 1]);
});

const VALUES = [false, true, -7, 0, 5, 9, new Date(0), new Date(1000), "a", "b", null, ""];
const ids = ({ items }: Page<{ id?: unknown }>) => items.map(({ id }) => id);

async function withAllTypes(backend?: string) {
  const { db } = await openStore(backend);
  const both = { fields: ["g", "at"] } as const;
  const indexes = { ...OPTIONS.indexes, both, nulls: both, each: { fields: ["all[]"] } } as const;
  const things = await openCollection(db, "c", { key: "id", indexes });
  await things.putMany(VALUES.map((at, id) => ({ id, g: "x", at, all: [at] })));
  return { db, things };
}

test.each(
  ["store", "test server"].flatMap((backend) =>
    [
      { query: { gt: 0 }, expected: [4, 5] },
      { query: { lt: 5 }, expected: [2, 3] },
      { query: { gte: -Infinity }, expected: [2, 3, 4, 5] },
      { query: { lt: Infinity }, expected: [2, 3, 4, 5] },
      { query: { gte: true }, expected: [1] },
      { query: { lte: "a" }, expected: [11, 6, 7, 8] },
      { query: { lt: new Date(1000) }, expected: [6] },
      { query: { gt: new Date(0) }, expected: [7] },
    ].map((one) => ({ backend, ...one })),
  ),
)("on the $backend, $query matches only its own type", async ({ backend, query, expected }) => {
  const { db, things } = await withAllTypes(backend);
  const { at, both, each } = things.by;
  expect(ids(await at.list(query))).toEqual(expected);
  expect(ids(await each.list({ ...query, reverse: true }))).toEqual(expected.toReversed());
  expect(ids(await both.list({ prefix: ["x"], ...query }))).toEqual(expected);
  expect(await db.transaction((tx) => things.in(tx).by.at.count(query))).toBe(expected.length);
  await using view = at.live(query);
  expect(ids((await view.next()).value)).toEqual(expected);
  expect(await at.deleteMany(query)).toBe(expected.length);
  expect(await things.count()).toBe(VALUES.length - expected.length);
});

test("a bound on the primary key matches only its own type", async () => {
  const things = await openCollection((await openStore()).db, "c", { key: "id" });
  await things.putMany([1, 2, "a", "b"].map((id) => ({ id })));
  expect(ids(await things.list({ gt: 1 }))).toEqual([2]);
  expect(await things.deleteMany({ lt: "b" })).toBe(1);
  expect(ids(await things.list())).toEqual([1, 2, "b"]);
});

test.each<[string, unknown]>([
  ["zod", z.object({ id: z.number(), at: z.union([z.number(), z.literal(false)]).optional() })],
  ["zod 3", z3.object({ id: z3.number(), at: z3.union([z3.number(), z3.literal(false)]) })],
  ["Valibot", v.object({ id: v.number(), at: v.union([v.number(), v.literal(false)]) })],
  ["ArkType", type({ id: "number", at: "number | false" })],
])("the types of a %s schema decide about a bound, whatever is stored", async (_, schema) => {
  const { db } = await openStore();
  const things = await openCollection(db, "c", { ...OPTIONS, schema } as typeof OPTIONS);
  await expect(things.by.at.list({ gt: "5" })).rejects.toThrow("holds booleans and numbers");
  await things.put({ id: 1, at: false });
  expect(await things.by.at.deleteMany({ lt: 5 })).toBe(0);
  await expect(things.by.at.count({ lt: new Date() })).rejects.toMatchObject(REFUSAL);
});

// Release 0.8.0 gave these cursors for the same records, without the last. Its bounds matched all types.
test.each<[string, object, string, number[]]>([
  ["", { gte: -7 }, "2c37f977I246YTE", [2, 3, 4, 5, 6, 7, 8, 9, 10, 11]],
  ["", { lt: 4, reverse: true }, "c90113e0I246YTI", [1, 0]],
  ["at", { gte: -7 }, "170958a3I246YTAjbjphMw", [4, 5]],
  ["at", { gte: -7 }, "a89e45dbI3M6MTk3MC0wMS0wMVQwMDowMDowMC4wMDBaI246YTY", []],
  ["at", { gte: -7, reverse: true }, "2b7a2866I3M6YiNuOmE5", [5, 4, 3, 2]],
  ["at", { lt: 9 }, "20fb00b4I2I6ZmFsc2UjbjphMA", [2, 3, 4]],
  ["at", { lt: 9, reverse: true }, "ccfa7debI2I6dHJ1ZSNuOmEx", []],
  ["at", { gt: -Infinity, lte: Infinity }, "656ff906I246WjJ-I246YTI", [3, 4, 5]],
  ["at", { gte: new Date(0) }, "ecbc6a77I3M6MTk3MC0wMS0wMVQwMDowMDowMC4wMDBaI246YTY", [7]],
  ["at", { startsWith: "1" }, "dbfe0eefI3M6MTk3MC0wMS0wMVQwMDowMDowMC4wMDBaI246YTY", [7]],
  ["both", { prefix: ["x"], lt: 9 }, "d38d6f34I3M6eCNuOloyfiNuOmEy", [3, 4]],
  ["both", { prefix: ["x"], reverse: true }, "7cc6d869I3M6eCNiOnRydWUjbjphMQ", [0, 10]],
  ["nulls", { prefix: ["x"], lt: 9 }, "f4941775I3M6eCNiOmZhbHNlI246YTA", [2, 3, 4]],
])(
  "a cursor of release 0.8.0 continues its query: %s %o",
  async (name, query, cursor, expected) => {
    const { things } = await withAllTypes();
    const index = name === "" ? things : things.by[name as "at"];
    expect(ids(await index.list({ ...query, cursor }))).toEqual(expected);
  },
);
