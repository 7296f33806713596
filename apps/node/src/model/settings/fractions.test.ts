import { expect, test } from "vitest";
import { number } from "./value-types.js";

test.each(["0.001", ".001", "1e-3", "1E-03", "0.1e-2"])("the fraction %s is read", (text) => {
  expect(number(0.001, 0.5).parse(text)).toBe(0.001);
});

test.each(["1e-4", "1e", "e-3", "0,001", "0x0", ""])("the fraction '%s' is refused", (text) => {
  expect(number(0.001, 0.5).safeParse(text).success).toBe(false);
});
