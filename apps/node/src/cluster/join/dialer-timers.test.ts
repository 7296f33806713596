import { freeAddress } from "@titan/platform";
import { expect, onTestFinished, test, vi } from "vitest";
import { createDialer, DialFailure } from "./cluster-dialer.js";

test("a failed call leaves no timer that would connect later", async () => {
  const address = await freeAddress();
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval"] });
  onTestFinished(() => void vi.useRealTimers());
  const failures: unknown[] = [];
  createDialer(undefined)
    .hello(address, {})
    .catch((error: unknown) => failures.push(error));
  while (failures.length === 0) {
    vi.advanceTimersByTime(10);
    await new Promise((resolve) => setImmediate(resolve));
  }
  await new Promise((resolve) => setImmediate(resolve));
  expect(failures[0]).toBeInstanceOf(DialFailure);
  expect(vi.getTimerCount()).toBe(0);
});
