import { expect, test } from "vitest";
import { parseArguments } from "./arguments.js";
import { PEERS } from "./engines/engine.js";
import { ROWS } from "./rows.js";

test("all benchmarks are selected when no arguments are given", () => {
  const options = parseArguments([]);
  expect(options).toMatchObject({ rounds: 5, keys: 1_000_000 });
  expect(options.stores).toEqual(["titan", ...PEERS]);
  expect(options.rows).toEqual(ROWS);
});

test("benchmarks are selected by name or name prefix, and run in table order", () => {
  const { rows } = parseArguments(["--rows", "open,durable-put-1*"]);
  expect(rows.map(({ id }) => id)).toEqual([
    "durable-put-1",
    "durable-put-16",
    "open",
    "durable-put-1-4k",
    "durable-put-16-4k",
  ]);
});

test("no two benchmarks share a name", () => {
  expect(new Set(ROWS.map(({ id }) => id)).size).toBe(ROWS.length);
});

test("invalid arguments are rejected", () => {
  const wrong = [
    ["--rounds", "0"],
    ["--keys", "ten"],
    ["--keys", "9999"],
    ["--seconds", "-1"],
    ["--stores", "redis"],
    ["--rows", "fly"],
    ["--sed", "1"],
    ["--before", "nowhere"],
  ];
  for (const args of wrong) expect(() => parseArguments(args)).toThrow(TypeError);
});
