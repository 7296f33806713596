import { expect, test } from "vitest";
import { pairedRatio } from "./figures.js";

test("six ratios give their whole range, and fewer give no interval", () => {
  expect(pairedRatio([1.2, 0.9, 1, 1, 1, 1])).toBe("1.00 (0.90 to 1.20)");
  expect(pairedRatio([1.2, 0.9, 1, Number.NaN])).toBe("1.00 (only 3 pairs)");
  expect(pairedRatio([])).toBe("–");
});

test("of 100 ratios, the 40th and the 61st bound the median, as the sign test has it", () => {
  const ratios = Array.from({ length: 100 }, (_, at) => 100 - at);
  expect(pairedRatio(ratios)).toBe("50.50 (40.00 to 61.00)");
});
