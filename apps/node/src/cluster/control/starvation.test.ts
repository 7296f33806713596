import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { Starvation } from "./starvation.js";

test.each([
  { pauseMs: 300, runMs: 10, count: 30, isStarved: true },
  { pauseMs: 2_000, runMs: 10, count: 4, isStarved: true },
  { pauseMs: 300, runMs: 300, count: 100, isStarved: false },
  { pauseMs: 60_000, runMs: 10, count: 1, isStarved: false },
])("$count pauses of $pauseMs ms, $runMs ms apart", ({ pauseMs, runMs, count, isStarved }) => {
  const clock = new ManualClock();
  const starvation = new Starvation(clock);
  for (let at = 0; at < count; at += 1) {
    clock.advance(runMs + pauseMs);
    starvation.notePause(pauseMs);
  }
  expect(starvation.isStarved).toBe(isStarved);
  clock.advance(4_000);
  expect(starvation.isStarved).toBe(false);
});
