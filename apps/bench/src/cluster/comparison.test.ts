import { expect, test } from "vitest";
import { Comparison } from "./comparison.js";
import { Stage } from "./stage.js";

test("a clear row ends at a power of two, one in doubt goes on, and a shorter time counts as faster", async () => {
  const comparison = new Comparison(10);
  const run = (side: "now" | "before", ms: number, rates: number[]) => {
    let turn = 0;
    const stage = new Stage({ rounds: 6, sampler: comparison.samplerOf(side) } as never);
    return stage.interleave([
      ["clear", async () => ({ ms })],
      ["noisy", async () => ({ opsPerSecond: rates[turn++ % rates.length]! })],
    ]);
  };
  await Promise.all([run("before", 20, [100]), run("now", 10, [50, 200])]);
  expect(comparison.rows("part")).toEqual([
    ["part: clear", "ms", "20.0", "10.0", 8, "2.00 (2.00 to 2.00)"],
    ["part: noisy", "opsPerSecond", "100", "100", 10, "1.00 (0.50 to 2.00)"],
  ]);
});
