import { expect, test } from "vitest";
import { sim } from "./sim-command.js";

test("lost, repeated and concurrent init requests create one cluster, and no request creates none", async () => {
  const { code, output } = await sim("--founding --seeds 1..60");
  expect(code, output).toBe(0);
  expect(output).toContain("seeds: 60, failed: 0");
  expect(Number(/founded under faults: (\d+)/.exec(output)?.[1])).toBeGreaterThan(20);
});
