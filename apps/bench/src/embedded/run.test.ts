import { expect, test } from "vitest";
import { ROWS } from "./rows.js";
import { speedsOf, withEarlierWrites } from "./run.js";

const rowOf = (id: string) => ROWS.find((row) => row.id === id)!;

test("a higher rate and a shorter time both count as faster", () => {
  const byStore = new Map([
    ["titan", [4]],
    ["titan-before", [2]],
  ] as const);
  const speedOf = (id: string) => speedsOf(rowOf(id), new Map([[rowOf(id), byStore]]));
  expect([speedOf("delete"), speedOf("open")]).toEqual([[2], [0.5]]);
});

test.each([
  ["delete", ["ycsb-c", "ycsb-b", "ycsb-a", "delete"]],
  ["get-zipf-4k", ["get-zipf-4k"]],
  ["order-get", ["order-get"]],
])("a further round of %s runs the writes that came before it on its store", (id, ids) => {
  expect(withEarlierWrites([rowOf(id)], ROWS).map((row) => row.id)).toEqual(ids);
});
