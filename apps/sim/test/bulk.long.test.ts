import { expect, test } from "vitest";
import { sim } from "./sim-command.js";

test("putMany is served in batches during leader changes and splits, and the simulation is deterministic", async () => {
  const { code, output } = await sim("--bulk --twice --seeds 1,4 --jobs 1 --coverage");
  expect(code, output).toBe(0);
  expect(output).toMatch(/\d+ {2}splits finished/);
  expect(output).toMatch(/\d+ {2}seeds with runs among the faults/);
});
