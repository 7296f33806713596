import { getEventListeners } from "node:events";
import { expect, test, vi } from "vitest";
import { ManualClock } from "./testing/index.js";
import { Deadline, unlessAborted, waitFor, within } from "./waiting.js";

const never = new Promise<never>(() => undefined);

test.each(["timer", "signal", "wake", "immediate wake"])(
  "a wait that ends by %s leaves no timer or listener behind",
  async (cause) => {
    const clock = new ManualClock();
    const controller = new AbortController();
    const unsubscribe = vi.fn<() => void>();
    const waiting = waitFor(clock, 10, controller.signal, (wake) => {
      if (cause === "wake") queueMicrotask(wake);
      if (cause === "immediate wake") wake();
      return unsubscribe;
    });
    if (cause === "timer") clock.advance(10);
    if (cause === "signal") controller.abort();
    await waiting;
    expect(unsubscribe).toHaveBeenCalledOnce();
    expect(clock.nextInMs).toBeUndefined();
    expect(getEventListeners(controller.signal, "abort")).toEqual([]);
  },
);

test("an already aborted signal ends a wait or a race immediately", async () => {
  const clock = new ManualClock();
  const signal = AbortSignal.abort(new Error("stopped"));
  await waitFor(clock, 10, signal);
  expect(clock.nextInMs).toBeUndefined();
  await expect(unlessAborted(never, signal)).rejects.toThrow("stopped");
});

test("within() passes on a result or error that arrives in time, and returns undefined on timeout", async () => {
  const clock = new ManualClock();
  expect(await within(clock, 10, Promise.resolve(1))).toBe(1);
  await expect(within(clock, 10, Promise.reject(new Error("failed")))).rejects.toThrow("failed");
  expect(clock.nextInMs).toBeUndefined();
  const late = within(clock, 10, never);
  clock.advance(10);
  expect(await late).toBeUndefined();
});

test("a deadline counts from its start, and its remaining time is never negative", () => {
  const clock = new ManualClock();
  const deadline = new Deadline(clock, 10, undefined);
  const onOver = vi.fn<() => void>();
  clock.advance(4);
  deadline.whenOver(onOver);
  expect([deadline.remainingMs(), clock.nextInMs]).toEqual([6, 6]);
  clock.advance(20);
  expect(deadline.remainingMs()).toBe(0);
  expect(onOver).toHaveBeenCalledOnce();
});
