import { expect, test } from "vitest";
import { ManualClock } from "../../testing/index.js";
import { WritePace } from "./write-pace.js";

test("small rounds may block, large ones and crowds may not", () => {
  const pace = new WritePace(new ManualClock());
  expect(pace.mayBlock(1, 100)).toBe(true);
  expect(pace.mayBlock(1000, 100)).toBe(false);
  expect(pace.mayBlock(1, 10_000_000)).toBe(false);
});

test("the event loop gets a turn after some milliseconds, and after some rounds", () => {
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

test("the event loop turns sooner while a merge runs", () => {
  const clock = new ManualClock();
  const pace = new WritePace(clock);
  const started = pace.started();
  clock.advance(3);
  pace.ended(started);
  expect([pace.isTurnDue(false), pace.isTurnDue(true)]).toEqual([false, true]);
});

test("a slow disk is left to the thread pool for a while", () => {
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

test("many calls are two rounds when a sync takes less time than the calls do", () => {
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
