/**
 * Crash enumeration, at every change of the disk. `TITAN_THOROUGH=1` (`test:exhaustive`) tries more losses at each
 * of them. `TITAN_SEED` replays the random part; `TITAN_SECONDS` continues with new seeds and wider
 * bounds for that long.
 */
import { describe, expect, test } from "vitest";
import { SeededRandom, seedFrom } from "../../src/testing/index.js";
import { type ExploreBounds, type ExploreCounts, Explorer } from "./explore.js";
import { FORM_NAMES, FORMS, type FormName } from "./forms.js";
import { INDEX_MODES, type IndexMode, TINY_DISK } from "./index-modes.js";
import { TINY_IMAGED } from "./machine.js";
import { recordRun } from "./recorded-run.js";
import {
  backgroundMergeWorkload,
  conversionWorkload,
  fixedWorkload,
  onlineImageWorkload,
  randomWorkload,
} from "./workload.js";

const QUICK_BOUNDS: ExploreBounds = {
  crash: { exhaustive: 8, samples: 2, extremes: 6 },
  nested: { exhaustive: 2, samples: 1, extremes: 1 },
  nestedOneIn: 100,
  maxDepth: 1,
  kill: { exhaustive: 2, samples: 0, extremes: 0 },
  sharesWriteCheck: true,
};

const THOROUGH_BOUNDS: ExploreBounds = {
  crash: { exhaustive: 32, samples: 8, extremes: 24 },
  nested: { exhaustive: 4, samples: 1, extremes: 2 },
  nestedOneIn: 100,
  maxDepth: 1,
  kill: { exhaustive: 2, samples: 0, extremes: 0 },
};

const SOAK_BOUNDS: ExploreBounds = {
  crash: { exhaustive: 512, samples: 64, extremes: 128 },
  nested: { exhaustive: 32, samples: 4, extremes: 12 },
  nestedOneIn: 200,
  maxDepth: 2,
  kill: { exhaustive: 8, samples: 2, extremes: 4 },
};

const IS_THOROUGH = process.env["TITAN_THOROUGH"] === "1";
const BOUNDS = IS_THOROUGH ? THOROUGH_BOUNDS : QUICK_BOUNDS;
/** Flushes and compactions multiply the crash points, so fewer losses are tried at each. */
const QUICK_DISK_BOUNDS: ExploreBounds = {
  ...QUICK_BOUNDS,
  crash: { exhaustive: 4, samples: 2, extremes: 0 },
  nestedOneIn: 55,
};
const MODES = {
  memory: { base: TINY_IMAGED, bounds: BOUNDS },
  disk: { base: TINY_DISK, bounds: IS_THOROUGH ? BOUNDS : QUICK_DISK_BOUNDS },
};
const OTHER_FORMS: readonly FormName[] = FORM_NAMES.filter((form) => form !== "plain");
const SECONDS = Number(process.env["TITAN_SECONDS"] ?? 0);

function report(title: string, seed: number, counts: ExploreCounts): void {
  const figures = Object.entries(counts).map(([name, count]) => `${count} ${name}`);
  process.stdout.write(`${title}, TITAN_SEED=${seed}: ${figures.join(", ")}\n`);
}

async function exploreRandom(
  index: IndexMode,
  seed: number,
  steps: number,
  bounds: ExploreBounds,
  isOver?: () => boolean,
): Promise<void> {
  const random = new SeededRandom(seed);
  const dataFileMaxBytes = [256, 512, 1024, 4096][random.nextInt(4)];
  const options = { ...MODES[index].base, dataFileMaxBytes, autoMerge: random.nextInt(2) === 0 };
  const record = () => recordRun(randomWorkload(random.fork(), steps), options, seed);
  let run = await record();
  if (index === "disk") {
    const lacksWork = () => run.indexWork.flushes === 0 || run.indexWork.compactions === 0;
    for (let retry = 0; retry < 20 && lacksWork(); retry++) run = await record();
    run.indexWork.assertAtLeast(1);
  }
  const explorer = new Explorer(options, bounds, random.fork());
  await explorer
    .explore(run, isOver)
    .finally(() => report("random workload", seed, explorer.counts));
}

describe.each(INDEX_MODES)(
  "%s index: a power cut at any disk operation, with any possible loss of unsynced data",
  (index) => {
    const { base, bounds } = MODES[index];

    test("loses no durable write, undoes no delete, applies no partial batch and produces no spurious data", async () => {
      const seed = seedFrom(process.env, 1);
      const run = await recordRun(fixedWorkload(), base, seed);
      if (index === "disk") run.indexWork.assertAtLeast(2);
      // The workload reaches all that changes a disk; without that the enumeration would prove little.
      for (const kind of ["create", "write", "sync", "rename", "unlink", "sync-directory"]) {
        expect(run.changes.get(kind) ?? 0, `changes of kind ${kind}`).toBeGreaterThan(2);
      }
      const explorer = new Explorer(base, bounds, new SeededRandom(seed));
      await explorer.explore(run).finally(() => report("fixed workload", seed, explorer.counts));

      const changes = [...run.changes.values()].reduce((sum, count) => sum + count, 0);
      expect(explorer.counts.points).toBe(changes + 1);
      expect(explorer.counts.crashes).toBeGreaterThan(2 * changes);
      expect(explorer.counts.images).toBeGreaterThan(changes);
      expect(explorer.counts.nestedCrashes).toBeGreaterThan(changes);
    });

    test("never reveals that a merge dropped data that an older or unsynced record still needs", async () => {
      const seed = seedFrom(process.env, 1);
      const options = { ...base, autoMerge: true };
      const run = await recordRun(backgroundMergeWorkload(), options, seed);
      if (index === "disk") run.indexWork.assertAtLeast(2);
      const explorer = new Explorer(options, bounds, new SeededRandom(seed));
      await explorer.explore(run).finally(() => report("background merges", seed, explorer.counts));
    });

    test.runIf(IS_THOROUGH).each(OTHER_FORMS)(
      "does not harm a store that is %s",
      async (form) => {
        const seed = seedFrom(process.env, 1);
        const options = { ...base, ...FORMS[form] };
        const explorer = new Explorer(options, QUICK_BOUNDS, new SeededRandom(seed));
        const run = await recordRun(fixedWorkload(), options, seed);
        if (index === "disk") run.indexWork.assertAtLeast(2);
        await explorer.explore(run).finally(() => report(form, seed, explorer.counts));
      },
      300_000,
    );

    test("does not harm a store under random workloads", async () => {
      const seed = seedFrom(process.env, 1);
      await exploreRandom(index, seed, index === "disk" && !IS_THOROUGH ? 6 : 12, bounds);
    });

    test("is detected as data loss if the disk only pretends to sync", async () => {
      for (const kind of ["sync", "sync-directory"] as const) {
        const fault = { type: "lying-sync" } as const;
        const rule = { kind, times: Number.POSITIVE_INFINITY, fault };
        const run = await recordRun(fixedWorkload(), base, 1, [rule]);
        if (index === "disk") run.indexWork.assertAtLeast(2);
        const explorer = new Explorer(base, bounds, new SeededRandom(1));
        await expect(explorer.explore(run)).rejects.toThrow(/power cut that leaves/);
      }
    });

    test.runIf(SECONDS > 0)(
      "does not harm a store in a random run that lasts TITAN_SECONDS",
      async () => {
        const first = seedFrom(process.env, 1);
        const end = performance.now() + SECONDS * 1000;
        const isOver = (): boolean => performance.now() > end;
        for (let seed = first; !isOver(); seed += 1) {
          await exploreRandom(index, seed, 15, SOAK_BOUNDS, isOver);
        }
      },
      0,
    );
  },
);

describe("a power cut", () => {
  test("loses nothing while the index is saved in the background", async () => {
    const seed = seedFrom(process.env, 1);
    const options = { ...TINY_IMAGED, imageTailRecords: 1 };
    const run = await recordRun(onlineImageWorkload(), options, seed);
    // The third image is written on closing.
    expect(run.points.filter(({ before }) => /^rename .*image/.test(before))).toHaveLength(3);
    const explorer = new Explorer(options, BOUNDS, new SeededRandom(seed));
    await explorer.explore(run).finally(() => report("online images", seed, explorer.counts));
  });

  test("loses nothing during a conversion between memory and disk index, in either direction", async () => {
    const seed = seedFrom(process.env, 1);
    const options = { ...TINY_IMAGED, memtableEntries: 2 };
    const run = await recordRun(conversionWorkload(), options, seed);
    expect(run.points.filter(({ before }) => /^create .*run$/.test(before)).length).toBeGreaterThan(
      6,
    );
    // Each recovery converts again unless the disk index was complete.
    const explorer = new Explorer(
      { ...options, index: "disk" },
      MODES.disk.bounds,
      new SeededRandom(seed),
    );
    await explorer.explore(run).finally(() => report("conversions", seed, explorer.counts));
  });
});
