import { expect, test } from "vitest";
import { equalJitterMs, fullJitterMs } from "./backoff.js";
import { SeededRandom } from "./testing/index.js";

const BOUNDS = { baseMs: 10, maxMs: 100 };
const lowest = { nextInt: () => 0 };
const highest = { nextInt: (bound: number) => bound - 1 };

test("full jitter gives delays from 0 to a ceiling that doubles up to the maximum", () => {
  const ceilings = [1, 2, 3, 4, 5, 10_000].map((n) => fullJitterMs(highest, n, BOUNDS));
  expect(ceilings).toEqual([10, 20, 40, 80, 100, 100]);
  expect(fullJitterMs(lowest, 3, BOUNDS)).toBe(0);
});

test("equal jitter gives delays between half of the ceiling and the ceiling", () => {
  expect([1, 2, 5].map((n) => equalJitterMs(lowest, n, BOUNDS))).toEqual([5, 10, 50]);
  expect([1, 2, 5].map((n) => equalJitterMs(highest, n, BOUNDS))).toEqual([10, 20, 100]);
});

test("backoff delays are spread over the whole range", () => {
  const random = new SeededRandom(42);
  const waits = new Set(Array.from({ length: 2_000 }, () => fullJitterMs(random, 5, BOUNDS)));
  expect(waits.size).toBe(101);
});
