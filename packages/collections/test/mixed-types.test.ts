/** Bounds on fields that may hold several types. */

import { expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { openCollection } from "../src/index.js";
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
])(
  "without a schema, a query for a type that the index does not hold is empty and only warns: %o",
  async (value, query) => {
    const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
    onTestFinished(() => warn.mockRestore());
    const { at } = await holding(value);
    expect([await at.count(query), await at.deleteMany(query)]).toEqual([0, 0]);
    expect(warn).toHaveBeenCalledOnce();
  },
);

test.each([
  [1, { gte: new Date(0) }],
  [1, { gte: "2024-01" }],
  [1, { gte: "0" }],
  [1, { lt: "a" }],
  [new Date(0), { lt: 5 }],
  ["3", { lt: 5 }],
  ["a", { gt: 5 }],
])(
  "a range bound in a different format, or one that matches another type, is refused: %o",
  async (value, query) => {
    await expect((await holding(value)).at.count(query)).rejects.toMatchObject(REFUSAL);
  },
);

test("a type declared by another union variant can be queried, and deleting by it spares other types", async () => {
  const { db } = await holding(1);
  const schema = z.union([
    z.object({ id: z.number(), at: z.number() }),
    z.object({ id: z.number(), at: z.string(), unit: z.string() }),
  ]);
  const { at } = (await openCollection(db, "c", { ...OPTIONS, schema })).by;
  expect([await at.count({ gte: "a" }), await at.count({ lt: "a" })]).toEqual([0, 1]);
  await expect(at.deleteMany({ lt: "a" })).rejects.toMatchObject(REFUSAL);
});

test("deleting by date keeps the records that have numbers in a mixed-type index", async () => {
  const { at } = await holding(1.9e12, new Date(0));
  const lt = new Date(1000);
  await expect(at.deleteMany({ lt })).rejects.toMatchObject(REFUSAL);
  expect([await at.deleteMany({ gte: "", lt }), await at.count()]).toEqual([1, 1]);
});
