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

test("writers are not held up while there is room, nor when no merge runs", () => {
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

test("near the bound the next write waits until as much has been merged as it owes", async () => {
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

test("writers do not wait for what the latest slice has merged ahead, and for no earlier one", async () => {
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

test("a merge that has read all, or has failed, lets writers go: it may wait for them", async () => {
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

test("at the bound writers wait for the end of a merge that has read all, near it for a turn only", async () => {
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
