/** The defaults in Valibot's unions are found by their structure, not in a sample of records. */
import { Bitcask } from "@titan/bitcask";
import * as v from "valibot";
import { expect, test } from "vitest";
import { openCollection } from "../src/index.js";

const branch = (kind: string, state?: string) =>
  v.object({ id: v.number(), kind: v.literal(kind), state: v.optional(v.string(), state) });
type Branch = ReturnType<typeof branch>;

test.each<[string, (sale: Branch, refund: Branch) => unknown]>([
  ["a variant", (sale, refund) => v.variant("kind", [sale, refund])],
  ["a nested variant", (sale, refund) => v.variant("kind", [sale, v.variant("kind", [refund])])],
  ["a union with a lazy branch", (sale, refund) => v.union([sale, v.lazy(() => refund)])],
  ["an intersection", (sale, refund) => v.intersect([v.object({}), v.union([sale, refund])])],
])("a new default in a rare branch of %s is indexed", async (_, combine) => {
  await using db = await Bitcask.open(":memory:");
  const open = (state?: string) =>
    openCollection(db, "payments", {
      key: "id",
      schema: combine(branch("sale"), branch("refund", state)) as Branch,
      indexes: { state: { fields: ["state"] } },
    });
  const kindOf = (id: number): string => (id < 600 ? "sale" : "refund");
  await (await open()).putMany(Array.from({ length: 603 }, (_, id) => ({ id, kind: kindOf(id) })));
  expect(await (await open("open")).by.state.count({ prefix: ["open"] })).toBe(3);
});
