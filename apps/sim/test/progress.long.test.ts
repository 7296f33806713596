import { expect, test } from "vitest";
import { sim } from "./sim-command.js";

test("all work goes on beside lasting faults", async () => {
  const { code, output } = await sim("--progress --seeds 7,11,15,21,23,27,312 --jobs 1");
  expect(code, output).toBe(0);
  for (const fault of ["crash loop", "full disk", "starved CPU", "cut link", "delay", "hung syncs"])
    expect(output).toContain(`longest pause in ms: ${fault}\n`);
  expect(output).toMatch(/\d+ {2}checked: restarts that doctor called safe/);
});

test("a progress run is deterministic", async () => {
  const { code, output } = await sim("--progress --twice --seed 40 --jobs 1");
  expect(code, output).toBe(0);
});

test.each([
  ["watch-waits-at-a-stalled-replica", "work goes on"],
  ["restart-is-safe-beside-a-hung-disk", "safe restarts"],
])("a progress run finds the planted bug %s", async (bug, checker) => {
  const { code, output } = await sim(`--planted --plant ${bug} --jobs 1`);
  expect(code, output).toBe(0);
  expect(output).toContain(checker);
});
