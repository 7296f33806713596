import { expect, test } from "vitest";
import { Comparison } from "./comparison.js";
import { type Figures, Stage } from "./stage.js";

test("a comparison takes one pair of samples per round, and counts a shorter time as faster", async () => {
  const comparison = new Comparison();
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
    ["part: clear", "ms", "20.00", "10.00", 6, "2.00 (2.00 to 2.00)"],
    ["part: noisy", "opsPerSecond", "100", "100", 6, "1.00 (0.50 to 2.00)"],
  ]);
});

test("all figures are compared, and failures are summed", async () => {
  const comparison = new Comparison();
  const run = (side: "now" | "before", figures: Figures) =>
    comparison.samplerOf(side)("put", async () => figures);
  for (const failed of [0, 0, 7]) {
    await Promise.all([
      run("before", { calls: 1, opsPerSecond: 100, p99Ms: 100, perCpuSecond: 100, failed: 0 }),
      run("now", { calls: 2, opsPerSecond: 200, p99Ms: 400, perCpuSecond: 300, failed }),
    ]);
  }
  expect(comparison.rows("part").map((row) => row.slice(1))).toEqual([
    ["opsPerSecond", "100", "200", 3, "2.00 (only 3 pairs)"],
    ["p99Ms", "100", "400", 3, "0.25 (only 3 pairs)"],
    ["perCpuSecond", "100", "300", 3, "3.00 (only 3 pairs)"],
    ["failed", 0, 7, 3, "–"],
  ]);
});
