import { expect, test } from "vitest";
import { BOUND_PRESSURE, MergeBrake } from "./merge-brake.js";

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
  const brake = new MergeBrake(
    () => load.pressure,
    () => undefined,
  );
  brake.enter("reading");
  expect(brake.wrote(1000)).toBeUndefined();
  brake.enter("idle");
  load.pressure = 9;
  expect(brake.wrote(1000)).toBeUndefined();
});

test("near the bound the next write waits until as much has been merged as it owes", async () => {
  const brake = new MergeBrake(
    () => BOUND_PRESSURE,
    () => undefined,
  );
  brake.enter("reading");
  const rest = brake.wrote(1000);
  brake.merged(15_000);
  expect(await isOver(rest)).toBe(false);
  brake.merged(1000);
  expect(await isOver(rest)).toBe(true);
});

test("a merge that has read all, or has failed, lets writers go: it may wait for them", async () => {
  const brake = new MergeBrake(
    () => 9,
    () => undefined,
  );
  brake.enter("reading");
  const first = brake.wrote(1e9);
  expect(await isOver(first)).toBe(false);
  brake.enter("waiting");
  expect(await isOver(first)).toBe(true);
  await brake.wrote(1e9);
  brake.enter("reading");
  const second = brake.wrote(1e9);
  brake.enter("idle");
  expect(await isOver(second)).toBe(true);
});

test("at the bound writers wait for the end of a merge that has read all, near it for a turn only", async () => {
  const load = { pressure: BOUND_PRESSURE - 0.01 };
  const brake = new MergeBrake(
    () => load.pressure,
    () => undefined,
  );
  brake.enter("finishing");
  await brake.wrote(1000);
  load.pressure = BOUND_PRESSURE;
  const rest = brake.wrote(1000);
  expect(await isOver(rest)).toBe(false);
  brake.enter("idle");
  expect(await isOver(rest)).toBe(true);
});
