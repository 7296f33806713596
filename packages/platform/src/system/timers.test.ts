import timers from "node:timers";
import { afterEach, expect, test, vi } from "vitest";
import { monotonicMs, pause, schedule, yieldToEventLoop } from "./timers.js";

afterEach(() => vi.useRealTimers());

test("waits complete while a test has fake timers", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "setImmediate", "performance"] });
  await yieldToEventLoop();
  await pause(1);
  await new Promise<void>((resolve) => {
    schedule(1, resolve, true);
  });
  expect(vi.getTimerCount()).toBe(0);
});

test("time never goes back when a test resets its clock, and then follows that clock", () => {
  const before = monotonicMs();
  vi.useFakeTimers();
  const begun = monotonicMs();
  expect(begun).toBeGreaterThanOrEqual(before);
  vi.advanceTimersByTime(60_000);
  expect(monotonicMs() - begun).toBeCloseTo(60_000);
  vi.useRealTimers();
  expect(monotonicMs()).toBeGreaterThanOrEqual(begun + 60_000 - 1);
});

test("time-sliced work continues even if Node's timers were replaced before the module was loaded", async () => {
  const replaced = vi.spyOn(timers, "setImmediate");
  vi.resetModules();
  const loaded = await import("./timers.js");
  await loaded.yieldToEventLoop();
  expect(replaced).not.toHaveBeenCalled();
  replaced.mockRestore();
});
