import { expect, test } from "vitest";
import { needsMorePairs, pairedRatio, withGoal } from "./figures.js";

test("six ratios give their whole range, and fewer give no interval", () => {
  expect(pairedRatio([1.2, 0.9, 1, 1, 1, 1])).toBe("1.00 (0.90 to 1.20)");
  expect(pairedRatio([1.2, 0.9, 1, Number.NaN])).toBe("1.00 (only 3 pairs)");
  expect(pairedRatio([])).toBe("–");
});

test("of 100 ratios, the 40th and the 61st bound the median, as the sign test has it", () => {
  const ratios = Array.from({ length: 100 }, (_, at) => 100 - at);
  expect(pairedRatio(ratios)).toBe("50.50 (40.00 to 61.00)");
});

test("a comparison goes on until its interval lies on one side of 0.95, at a power of two", () => {
  const times = (count: number, speed: number) => Array.from({ length: count }, () => speed);
  expect(needsMorePairs(times(4, 2))).toBe(true);
  expect(needsMorePairs(times(9, 2))).toBe(true);
  expect(needsMorePairs([0.9, ...times(7, 1)])).toBe(true);
  expect(needsMorePairs([0.96, ...times(7, 1)])).toBe(false);
  expect(needsMorePairs([0.94, ...times(7, 0.9)])).toBe(false);
});

test("a goal is judged by the exact figure, not the rounded one", () => {
  expect(withGoal(1.999, 2, "≥", 2)).toBe("2.00 (≥ 2: missed)");
  expect(withGoal(1_500, 0, "≤", 1_500)).toBe("1,500 (≤ 1,500: met)");
  expect(withGoal(Number.NaN, 2, "≥", 2)).toBe("–");
});
