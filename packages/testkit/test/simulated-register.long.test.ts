import { expect, test } from "vitest";
import { checkHistory } from "../src/index.js";
import { type Fault, simulate } from "./simulated-register.js";
import { findOrder } from "./wing-gong.js";

const seed = Number(process.env["TITAN_SEED"] ?? 1);
const runs = Number(process.env["TITAN_RUNS"] ?? 4);
const FAULTS = [
  "stale-reads",
  "lost-updates",
  "resurrected-deletes",
  "torn-cas",
  "refused-but-applied",
] as const satisfies readonly Fault[];
const shape = { clients: 6, operations: 800, unknownPercent: 5, isCounter: false };
const timeout = 60_000 + runs * 2_000;

test(
  "histories of a correct register are linearizable, even with lost responses",
  () => {
    for (let run = 0; run < runs; run += 1) {
      const isCounter = run % 2 === 1;
      const operations = simulate({ ...shape, isCounter, seed: seed + run, fault: "none" });
      expect(checkHistory(operations), `TITAN_SEED=${seed + run}`).toMatchObject({
        isLinearizable: true,
        undecided: [],
      });
    }
  },
  timeout,
);

test.each(FAULTS)(
  "histories of a register with %s are not linearizable, and shrink to a small counterexample",
  (fault) => {
    for (let run = 0; run < runs; run += 1) {
      const operations = simulate({ ...shape, seed: seed + run, fault });
      const { violations } = checkHistory(operations);
      expect(violations, `TITAN_SEED=${seed + run}`).toHaveLength(1);
      expect(violations[0]?.operations.length).toBeLessThan(40);
    }
  },
  timeout,
);

test(
  "the checker agrees with a direct search on histories of a few dozen operations",
  () => {
    const counts = { linearizable: 0, not: 0 };
    for (let run = 0; run < runs * 20; run += 1) {
      const fault = (["none", ...FAULTS] as const)[run % (FAULTS.length + 1)] ?? "none";
      const isCounter = run % 5 === 0;
      const options = { ...shape, operations: 40, isCounter, seed: seed + run, fault };
      const operations = simulate({ ...options, unknownPercent: 10 });
      const order = findOrder(operations, 200_000);
      if (order === "undecided") continue;
      counts[order === undefined ? "not" : "linearizable"] += 1;
      const { isLinearizable } = checkHistory(operations);
      expect(isLinearizable, `TITAN_SEED=${seed + run}`).toBe(order !== undefined);
    }
    expect(Math.min(counts.linearizable, counts.not)).toBeGreaterThan(runs);
  },
  timeout,
);

test("checking a long history takes no more memory than checking a short one", () => {
  const operations = simulate({ ...shape, operations: 4_000, seed, fault: "none" });
  expect(checkHistory(operations, { maxConfigurations: 20_000 }).isLinearizable).toBe(true);
});
