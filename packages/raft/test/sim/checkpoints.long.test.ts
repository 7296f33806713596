import { expect, test } from "vitest";
import { runSeed } from "../../src/sim/run-seed.js";

const RUNS = Number(process.env["TITAN_RUNS"] ?? 12);
const FIRST = Number(process.env["TITAN_SEED"] ?? 1);

test.each(Array.from({ length: RUNS }, (_, at) => FIRST + at))(
  "groups with frequent checkpoints keep their guarantees under the faults of seed %i",
  async (seed) => {
    const compaction = { checkpointEntries: 3, everyEntries: 40, keepEntries: seed % 3 };
    const { violation } = await runSeed(seed, { settings: { machineKind: "on-disk", compaction } });
    expect(violation).toBeUndefined();
  },
);
