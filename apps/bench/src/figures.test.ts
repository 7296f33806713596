import { expect, test } from "vitest";
import { pairedRatio } from "./figures.js";

test("the confidence interval of six ratios is their whole range, and fewer ratios have none", () => {
  expect(pairedRatio([1.2, 0.9, 1, 1, 1, 1])).toBe("1.00 (0.90 to 1.20)");
  expect(pairedRatio([1.2, 0.9, 1, Number.NaN])).toBe("1.00 (only 3 pairs)");
  expect(pairedRatio([])).toBe("–");
});

test("the sign test's confidence interval for the median of 100 ratios runs from the 40th to the 61st", () => {
  const ratios = Array.from({ length: 100 }, (_, at) => 100 - at);
  expect(pairedRatio(ratios)).toBe("50.50 (40.00 to 61.00)");
});
