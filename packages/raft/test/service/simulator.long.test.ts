import { expect, test } from "vitest";
import { runServiceSeed } from "../../src/sim/service-run.js";

const FROM = Number(process.env["TITAN_SEED"] ?? 1);
const SEEDS = 20 * Number(process.env["TITAN_RUNS"] ?? 1);

test(
  `seeds from ${FROM} break no invariant while members join, leave and move`,
  async () => {
    const total = { commands: 0, joins: 0, removals: 0, moves: 0 };
    for (let seed = FROM; seed < FROM + SEEDS; seed += 1) {
      const { violation, counts } = await runServiceSeed(seed);
      expect(violation, `TITAN_SEED=${seed}`).toBeUndefined();
      for (const name of ["commands", "joins", "removals", "moves"] as const)
        total[name] += counts[name];
    }
    expect(Math.min(...Object.values(total)), JSON.stringify(total)).toBeGreaterThan(0);
  },
  15_000 * SEEDS,
);

test("the service simulation gives the same run for the same seed", async () => {
  expect(await runServiceSeed(FROM)).toEqual(await runServiceSeed(FROM));
}, 60_000);
