import { expect, test } from "vitest";
import { TestTotals } from "../scripts/check/test-totals.mjs";

test("each test suite prints one line of totals, and the summary adds them up", () => {
  const totals = new TestTotals();
  const printed = [
    "@titan/ring:build: ESM Build success",
    "@titan/ring:test:  Test Files  3 passed (3)",
    "@titan/ring:test: \x1b[2m      Tests \x1b[22m 10 passed | 2 skipped\x1b[90m (12)\x1b[39m",
    "//:test:docs:       Tests  1 failed | 5 passed (6)",
    " Tasks:    7 successful, 8 total",
  ].flatMap((line) => totals.add(line) ?? []);
  expect(printed).toEqual([
    "  ring        10 passed, 2 skipped",
    "  docs        1 failed, 5 passed",
  ]);
  expect(totals.summary(61.4)).toBe(
    "Tests: 15 passed, 2 skipped, 1 failed. Tasks: 7 of 8 succeeded. Time: 61 s.",
  );
});

test("the reason for a skip is shown with its suite", () => {
  const line = "@titan/cli:test: SKIPPED: completion in zsh, which is not installed";
  expect(new TestTotals().add(line)).toBe(
    "  cli         SKIPPED: completion in zsh, which is not installed",
  );
});
