import { expect, test } from "vitest";
import { whileFounding } from "./raise-feature-level.js";

test.each([
  [700, 700],
  [Infinity, 10_000],
])("if the level can rise after %d ms, a founder tries for %d", async (possibleMs, triedMs) => {
  let nowMs = 0;
  const schedule = (delayMs: number, callback: () => void) => {
    nowMs += delayMs;
    callback();
    return () => undefined;
  };
  const map = { current: { epoch: 1 } };
  const raise = async () => void (nowMs >= possibleMs && map.current.epoch++);
  await whileFounding(raise, map, { monotonicMs: () => nowMs, wallMs: () => 0, schedule })();
  expect(nowMs).toBe(triedMs);
});
