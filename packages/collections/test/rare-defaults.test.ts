/** The defaults that a schema declares are found in its structure, not in a sample of records. */
import { Bitcask } from "@titan/bitcask";
import { type } from "arktype";
import * as v from "valibot";
import { expect, test } from "vitest";
import { z as z3 } from "zod/v3";
import { openCollection } from "../src/index.js";

const branch = (kind: string, state?: string) =>
  v.object({ id: v.number(), kind: v.literal(kind), state: v.optional(v.string(), state) });
type Branch = ReturnType<typeof branch>;

test.each<[string, (sale: Branch, refund: Branch) => unknown]>([
  ["a variant", (sale, refund) => v.variant("kind", [sale, refund])],
  ["a nested variant", (sale, refund) => v.variant("kind", [sale, v.variant("kind", [refund])])],
  ["a union with a lazy branch", (sale, refund) => v.union([sale, v.lazy(() => refund)])],
  ["an intersection", (sale, refund) => v.intersect([v.object({}), v.union([sale, refund])])],
  [
    "a later schema of a pipe",
    (sale, refund) => v.pipe(v.any(), v.variant("kind", [sale, refund])),
  ],
])("a new default in a rare branch of %s is indexed", async (_, combine) => {
  expect(await countRefunds((state) => combine(branch("sale"), branch("refund", state)))).toBe(3);
});

const arkType = (state?: string, given: () => unknown = () => state) => {
  const sale = type({ id: "number", kind: "'sale'" });
  const field = state ? { state: ["string", "=", given()] } : { "state?": "string" };
  return sale.or({ id: "number", kind: "'refund'", ...field } as never);
};

const zod3 = (state?: string) =>
  z3.discriminatedUnion("kind", [
    z3.object({ id: z3.number(), kind: z3.literal("sale") }),
    z3.object({
      id: z3.number(),
      kind: z3.literal("refund"),
      state: state ? z3.string().default(state) : z3.string().optional(),
    }),
  ]);

test.each<[string, (state?: string) => unknown]>([
  ["ArkType", arkType],
  ["ArkType, as a function", (state) => arkType(state, () => () => state)],
  ["ArkType, under a morph", (state) => arkType(state).pipe((payment: object) => payment)],
  ["zod 3", zod3],
  ["zod 3, under a transform", (state) => zod3(state).transform((payment) => payment)],
])("a new default in a rare branch is indexed: %s", async (_, schemaOf) => {
  expect(await countRefunds(schemaOf)).toBe(3);
});

/** Stores 600 sales and then 3 refunds, and counts by the default that refunds get afterwards. */
async function countRefunds(schemaOf: (state?: string) => unknown): Promise<number> {
  await using db = await Bitcask.open(":memory:");
  const open = (state?: string) =>
    openCollection(db, "payments", {
      key: "id",
      schema: schemaOf(state) as Branch,
      indexes: { state: { fields: ["state"] } },
    });
  const kindOf = (id: number): string => (id < 600 ? "sale" : "refund");
  await (await open()).putMany(Array.from({ length: 603 }, (_, id) => ({ id, kind: kindOf(id) })));
  return await (await open("open")).by.state.count({ prefix: ["open"] });
}
