import { expect, test } from "vitest";
import { isInDoubt, pairedRatio, withGoal } from "./figures.js";

test("six ratios give their whole range, and fewer give no interval", () => {
  expect(pairedRatio([1.2, 0.9, 1, 1, 1, 1])).toBe("1.00 (0.90 to 1.20)");
  expect(pairedRatio([1.2, 0.9, 1, Number.NaN])).toBe("1.00 (only 3 pairs)");
  expect(pairedRatio([])).toBe("–");
});

test("of 100 ratios, the 40th and the 61st bound the median, as the sign test has it", () => {
  const ratios = Array.from({ length: 100 }, (_, at) => 100 - at);
  expect(pairedRatio(ratios)).toBe("50.50 (40.00 to 61.00)");
});

test("a comparison is in doubt until its interval lies on one side of the bound", () => {
  expect(isInDoubt([2, 2, 2], 0.95)).toBe(true);
  expect(isInDoubt([0.9, 1, 1, 1, 1, 1], 0.95)).toBe(true);
  expect(isInDoubt([0.96, 1, 1, 1, 1, 1], 0.95)).toBe(false);
  expect(isInDoubt([0.94, 0.9, 0.9, 0.9, 0.9, 0.9], 0.95)).toBe(false);
});

test("a goal is judged by the exact figure, not the rounded one", () => {
  expect(withGoal(1.999, 2, "≥", 2)).toBe("2.00 (≥ 2: missed)");
  expect(withGoal(1_500, 0, "≤", 1_500)).toBe("1,500 (≤ 1,500: met)");
  expect(withGoal(Number.NaN, 2, "≥", 2)).toBe("–");
});
