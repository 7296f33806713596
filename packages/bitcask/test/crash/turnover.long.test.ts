/** Cuts the power at each change of the disk while merges keep tombstones, and then drop them. */
import { expect, test } from "vitest";
import { SeededRandom, seedFrom } from "../../src/testing/index.js";
import { type ExploreBounds, Explorer } from "./explore.js";
import { INDEX_MODES, manifestOf, TINY_DISK } from "./index-modes.js";
import { DIRECTORY, TINY_FILES } from "./machine.js";
import { type CrashPoint, recordRun } from "./recorded-run.js";
import { turnoverWorkload } from "./workload.js";

const IS_THOROUGH = process.env["TITAN_THOROUGH"] === "1";
const BOUNDS: ExploreBounds = {
  crash: IS_THOROUGH
    ? { exhaustive: 32, samples: 8, extremes: 24 }
    : { exhaustive: 4, samples: 2, extremes: 0 },
  nested: { exhaustive: 2, samples: 1, extremes: 1 },
  nestedOneIn: 100,
  maxDepth: 1,
  kill: { exhaustive: 2, samples: 0, extremes: 0 },
  sharesWriteCheck: true,
};
/** The memory index has no image here, which could hide a revived key. */
const OPTIONS = { memory: TINY_FILES, disk: TINY_DISK };

function keptBytesAt({ disk }: CrashPoint): number {
  if (!disk.paths().includes(`${DIRECTORY}/manifest`)) return 0;
  return manifestOf(disk).files.reduce((sum, file) => sum + file.keptTombstoneBytes, 0);
}

test.each(INDEX_MODES)(
  "%s index: no deleted key returns beside lasting data, wherever the power is cut",
  async (index) => {
    const seed = seedFrom(process.env, 1);
    const options = { ...OPTIONS[index], autoMerge: true };
    const run = await recordRun(turnoverWorkload(), options, seed);
    const explorer = new Explorer(options, BOUNDS, new SeededRandom(seed));
    await explorer.explore(run);
    process.stdout.write(`turnover, TITAN_SEED=${seed}: ${JSON.stringify(explorer.counts)}\n`);

    const kept = run.points.map(keptBytesAt);
    const keptAt = kept.findIndex((bytes) => bytes > 0);
    expect(keptAt, "tombstones were kept").toBeGreaterThan(0);
    expect(kept.slice(keptAt), "they were dropped").toContain(0);
  },
  600_000,
);
