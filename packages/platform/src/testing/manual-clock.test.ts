import { expect, test } from "vitest";
import { ManualClock } from "./manual-clock.js";

test("timers fire at their due times, and in scheduling order when those are equal", () => {
  const clock = new ManualClock();
  const seen: string[] = [];
  const note = (name: string) => (): void => {
    seen.push(`${name}@${clock.monotonicMs()}`);
  };
  clock.schedule(20, note("late"));
  clock.schedule(10, note("first"));
  clock.schedule(10, note("second"));
  clock.advance(30);

  expect(seen).toEqual(["first@10", "second@10", "late@20"]);
  expect(clock.monotonicMs()).toBe(30);
  expect(clock.timerCount).toBe(0);
});

test("a timer that another schedules fires within the same advance if it is due", () => {
  const clock = new ManualClock();
  const seen: number[] = [];
  const tick = (): void => {
    seen.push(clock.monotonicMs());
    clock.schedule(10, tick);
  };
  clock.schedule(10, tick);
  clock.advance(35);

  expect(seen).toEqual([10, 20, 30]);
  expect(clock.timerCount).toBe(1);
});

test("a wall clock jump in either direction does not affect measured durations", () => {
  const clock = new ManualClock(1000);
  clock.advance(5);
  clock.jumpWall(-500);

  expect([clock.wallMs(), clock.monotonicMs()]).toEqual([505, 5]);
});

test("advance rejects negative and infinite durations", () => {
  const clock = new ManualClock();
  expect(() => clock.advance(-1)).toThrow(RangeError);
  expect(() => clock.advance(Number.POSITIVE_INFINITY)).toThrow(RangeError);
});
