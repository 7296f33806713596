/** Crashes with each compaction strategy. `TITAN_THOROUGH=1` adds more changes and workloads. */
import { describe, expect, test } from "vitest";
import type { BitcaskOptions } from "../../src/index.js";
import { SeededRandom, seedFrom } from "../../src/testing/index.js";
import { TUNINGS } from "../disk-index/tunings.js";
import { type ExploreBounds, Explorer } from "./explore.js";
import { TINY_DISK } from "./index-modes.js";
import { recordRun } from "./recorded-run.js";
import { backgroundMergeWorkload, fixedWorkload, retuningWorkload, type Step } from "./workload.js";

const SEED = seedFrom(process.env, 1);
const IS_THOROUGH = process.env["TITAN_THOROUGH"] === "1";
const CHANGES = [
  ["size-tiered", "steep levels", "mixed"],
  ["levelled", "two levels", "size-tiered"],
  ["mixed", "size-tiered", "levelled"],
] as const;
const BOUNDS: ExploreBounds = {
  crash: { exhaustive: 2, samples: 1, extremes: 0 },
  nested: { exhaustive: 2, samples: 1, extremes: 1 },
  nestedOneIn: 200,
  maxDepth: 1,
  kill: { exhaustive: 2, samples: 0, extremes: 0 },
  sharesWriteCheck: true,
};

async function explore(steps: readonly Step[], first: BitcaskOptions, onRecovery = first) {
  // With one entry for each memtable, the few keys of a workload need several levels.
  const base = { ...TINY_DISK, memtableEntries: 1 };
  const run = await recordRun(steps, { ...base, ...first }, SEED);
  run.indexWork.assertAtLeast(4);
  const explorer = new Explorer({ ...base, ...onRecovery }, BOUNDS, new SeededRandom(SEED));
  await explorer.explore(run);
  expect(explorer.counts.crashes).toBeGreaterThan(run.points.length);
}

describe(`a power cut loses no write and undoes no delete, TITAN_SEED=${SEED}`, () => {
  test.each(IS_THOROUGH ? CHANGES : CHANGES.slice(0, 1))(
    "during a change of compaction settings from %s to %s, when the store is reopened with %s",
    (first, second, third) =>
      explore(retuningWorkload(TUNINGS[second]), TUNINGS[first], TUNINGS[third]),
  );

  test.runIf(IS_THOROUGH).each(["levelled", "size-tiered"] as const)(
    "during %s compaction and data file merges",
    async (strategy) => {
      await explore(fixedWorkload(), TUNINGS[strategy]);
      await explore(backgroundMergeWorkload(), { ...TUNINGS[strategy], autoMerge: true });
    },
    600_000,
  );
});
