import { expect, test } from "vitest";
import { ROWS } from "./rows.js";
import { speedsOf } from "./run.js";

const rowOf = (id: string) => ROWS.find((row) => row.id === id)!;

test("a higher rate and a shorter time both count as faster", () => {
  const byStore = new Map([
    ["titan", [4]],
    ["titan-before", [2]],
  ] as const);
  const speedOf = (id: string) => speedsOf(rowOf(id), new Map([[rowOf(id), byStore]]));
  expect([speedOf("bulk-load"), speedOf("open")]).toEqual([[2], [0.5]]);
});
