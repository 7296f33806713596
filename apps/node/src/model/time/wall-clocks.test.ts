import { expect, test } from "vitest";
import type { Logger } from "../logger.js";
import { medianOffset, WallClocks } from "./wall-clocks.js";

const HOUR = 3_600_000;

test.each([
  [[0], 0],
  [[0, 100], 0],
  [[0, 100, 120], 100],
  [[0, -HOUR, 3], 0],
  [[0, HOUR, HOUR + 1, HOUR - 1], HOUR - 1],
])("the median of %j is %i", (offsets, middle) => {
  expect(medianOffset(offsets)).toBe(middle);
});

test("a machine whose clock differs from two others is reported once, and its peers are not", () => {
  const reported: string[] = [];
  const note = (_fields: object, message: string): void => {
    reported.push(message);
  };
  const logger: Logger = { debug: note, info: note, warn: note, error: note };
  const clocks = new WallClocks(logger);
  clocks.take(2, HOUR);
  expect(reported).toEqual([]);
  clocks.take(3, HOUR);
  clocks.take(3, HOUR + 1);
  expect(reported).toEqual([expect.stringContaining("clock differs")]);
  expect(clocks.offsetOf(2)).toBe(HOUR);
  clocks.keepOnly(new Set([2]));
  expect(reported[1]).toContain("in sync");
});
