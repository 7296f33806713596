import { expect, test } from "vitest";
import { systemClock } from "./ports.js";

test("a timer of several months does not fire immediately, and can be cancelled", async () => {
  const fired: string[] = [];
  const cancel = systemClock.schedule(90 * 86_400_000, () => fired.push("months"));
  await new Promise<void>((resolve) => {
    systemClock.schedule(20, resolve);
  });
  cancel();
  expect(fired).toEqual([]);
});
