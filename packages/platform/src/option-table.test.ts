import { expect, test, vi } from "vitest";
import { readTable, resolveTable } from "./option-table.js";

test("defaults replace only undefined options, and unknown properties are kept", () => {
  const table = { a: { default: 1 }, b: { default: 2 }, c: { default: 3 }, d: {} };
  const resolved = resolveTable(table, { a: undefined, b: null, c: 0, other: "x" });
  expect(resolved).toStrictEqual({ a: 1, b: null, c: 0, other: "x" });
});

test("given values and defaults are checked in the table's order, and absent options are not", () => {
  const check = vi.fn();
  resolveTable({ a: { default: 1, check }, b: { check }, c: { check } }, { c: null });
  expect(check.mock.calls).toEqual([
    ["a", 1],
    ["c", null],
  ]);
});

test("readTable reads inherited properties, treats null as absent, and drops unknown properties", () => {
  const given = Object.assign(Object.create({ a: 5 }) as object, { b: null, other: "x" });
  expect(readTable({ a: { default: 1 }, b: { default: 2 } }, given)).toStrictEqual({ a: 5, b: 2 });
});
