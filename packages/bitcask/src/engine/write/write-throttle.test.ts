import { expect, test } from "vitest";
import { BOUND_PRESSURE, WriteThrottle } from "./write-throttle.js";

/** @returns whether the promise has settled by the next turn of the event loop */
async function isOver(rest: Promise<void> | undefined): Promise<boolean> {
  let hasSettled = false;
  void rest?.then(() => {
    hasSettled = true;
  });
  await new Promise((resolve) => setImmediate(resolve));
  return hasSettled;
}

test("writes are not throttled under low space pressure, or when no merge is running", () => {
  const load = { pressure: 1 };
  const throttle = new WriteThrottle(
    () => load.pressure,
    () => undefined,
  );
  throttle.enter("reading");
  expect(throttle.wrote(1000)).toBeUndefined();
  throttle.enter("idle");
  load.pressure = 9;
  expect(throttle.wrote(1000)).toBeUndefined();
});

test("at the space limit, a write waits until a proportional number of bytes has been merged", async () => {
  const throttle = new WriteThrottle(
    () => BOUND_PRESSURE,
    () => undefined,
  );
  throttle.enter("reading");
  const rest = throttle.wrote(1000);
  throttle.merged(15_000);
  expect(await isOver(rest)).toBe(false);
  throttle.merged(1000);
  expect(await isOver(rest)).toBe(true);
});

test("only the bytes of the latest merge slice count as credit for later writes", async () => {
  const throttle = new WriteThrottle(
    () => BOUND_PRESSURE,
    () => undefined,
  );
  throttle.enter("reading");
  throttle.merged(1e9);
  throttle.merged(32_000);
  expect([throttle.wrote(1000), throttle.wrote(1000)]).toEqual([undefined, undefined]);
  const rest = throttle.wrote(1000);
  expect(await isOver(rest)).toBe(false);
  expect(throttle.owedBytes).toBe(16_000);
});

test("throttled writes resume when a merge has finished reading or has failed", async () => {
  const throttle = new WriteThrottle(
    () => 9,
    () => undefined,
  );
  throttle.enter("reading");
  const first = throttle.wrote(1e9);
  expect(await isOver(first)).toBe(false);
  throttle.enter("waiting");
  expect(await isOver(first)).toBe(true);
  await throttle.wrote(1e9);
  throttle.enter("reading");
  const second = throttle.wrote(1e9);
  throttle.enter("idle");
  expect(await isOver(second)).toBe(true);
});

test("writes wait for a finishing merge at the space limit, but only briefly below it", async () => {
  const load = { pressure: BOUND_PRESSURE - 0.01 };
  const throttle = new WriteThrottle(
    () => load.pressure,
    () => undefined,
  );
  throttle.enter("finishing");
  await throttle.wrote(1000);
  load.pressure = BOUND_PRESSURE;
  const rest = throttle.wrote(1000);
  expect(await isOver(rest)).toBe(false);
  throttle.enter("idle");
  expect(await isOver(rest)).toBe(true);
});
