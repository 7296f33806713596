import { expect, test } from "vitest";
import { runFoundings } from "../../src/sim/index.js";
import { testSeed } from "../support/seeded-random.js";

/** Seven consecutive seeds run every scenario. */
const RUNS = Number(process.env["TITAN_RUNS"] ?? 14);
const FIRST_SEED = testSeed();
const LIMIT = { timeout: 300_000 + RUNS * 1_000 };

test(
  `separately bootstrapped groups never merge: ${RUNS} seeds from TITAN_SEED=${FIRST_SEED}`,
  LIMIT,
  async () => {
    const scenarios = new Set<string>();
    for (let seed = FIRST_SEED; seed < FIRST_SEED + RUNS; seed += 1) {
      const { violation, scenario } = await runFoundings(seed);
      expect(violation, `TITAN_SEED=${seed} TITAN_RUNS=1 (${scenario})`).toBeUndefined();
      scenarios.add(scenario);
    }
    expect(scenarios.size).toBe(Math.min(RUNS, 7));
  },
);

test.each([
  [1_635_708_447, "a member without entries hears a leader, and then founds the group again"],
  [1381, "a member that has part of the survivor's log is elected"],
])("the bootstrap simulation finds no violation with seed %i: %s", async (seed) => {
  const { violation, scenario } = await runFoundings(seed);
  expect({ violation, scenario }).toEqual({ scenario: "emptied-beside-survivor" });
});

test("a run with separately bootstrapped groups is deterministic", async () => {
  expect(await runFoundings(FIRST_SEED)).toEqual(await runFoundings(FIRST_SEED));
});
