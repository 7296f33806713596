import { expect, test } from "vitest";
import { RetryBudget } from "./backoff.js";

test("a retry budget allows a burst up to its capacity, then one retry per ten successes", () => {
  const budget = new RetryBudget(3);
  expect([1, 2, 3, 4].map(() => budget.take())).toEqual([true, true, true, false]);
  for (let n = 0; n < 9; n++) budget.refill();
  expect(budget.take()).toBe(false);
  for (let n = 0; n < 2; n++) budget.refill();
  expect([budget.take(), budget.take()]).toEqual([true, false]);
  for (let n = 0; n < 1_000; n++) budget.refill();
  expect([1, 2, 3, 4].map(() => budget.take())).toEqual([true, true, true, false]);
  expect(new RetryBudget(0).take()).toBe(false);
});
