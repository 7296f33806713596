import { expect, test } from "vitest";
import { ManualClock } from "../../testing/index.js";
import { WritePace } from "./write-pace.js";

test("a commit group may block the event loop only if it has few calls and few bytes", () => {
  const pace = new WritePace(new ManualClock());
  expect(pace.mayBlock(1, 100)).toBe(true);
  expect(pace.mayBlock(1000, 100)).toBe(false);
  expect(pace.mayBlock(1, 10_000_000)).toBe(false);
});

test("the writer yields to the event loop after a few milliseconds, or after many commits", () => {
  const clock = new ManualClock();
  const pace = new WritePace(clock);
  for (let round = 0; round < 3; round++) {
    const started = pace.started();
    clock.advance(2);
    pace.ended(started);
  }
  expect(pace.isTurnDue(false)).toBe(true);
  pace.yielded();
  expect(pace.isTurnDue(false)).toBe(false);
  for (let round = 0; round < 1000; round++) pace.ended(pace.started());
  expect(pace.isTurnDue(false)).toBe(true);
});

test("the writer yields to the event loop sooner while a merge runs", () => {
  const clock = new ManualClock();
  const pace = new WritePace(clock);
  const started = pace.started();
  clock.advance(3);
  pace.ended(started);
  expect([pace.isTurnDue(false), pace.isTurnDue(true)]).toEqual([false, true]);
});

test("after a slow blocking write, the following writes use the thread pool for a while", () => {
  const clock = new ManualClock();
  const pace = new WritePace(clock);
  const started = pace.started();
  clock.advance(50);
  pace.ended(started);
  pace.yielded();
  let waited = 0;
  while (!pace.mayBlock(1, 1)) waited += 1;
  expect(waited).toBeGreaterThan(10);
  expect(waited).toBeLessThan(1000);
});

test("many calls are split into two overlapping commits if a sync is faster than the calls", () => {
  const clock = new ManualClock();
  const pace = new WritePace(clock);
  const syncFor = (ms: number) => {
    const started = pace.started();
    clock.advance(ms);
    pace.synced(started);
  };
  expect(pace.mayOverlap(4096)).toBe(false);
  syncFor(1);
  expect(pace.mayOverlap(4096)).toBe(true);
  expect(pace.mayOverlap(600)).toBe(false);
  syncFor(10);
  expect(pace.mayOverlap(4096)).toBe(false);
  syncFor(0);
  expect(pace.mayOverlap(100)).toBe(false);
});
