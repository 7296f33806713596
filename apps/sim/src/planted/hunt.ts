/**
 * Implements `pnpm sim --planted`, which tests the simulator itself. For each planted (deliberate)
 * bug, it searches for a seed whose simulation detects the bug, and prints the results as a table.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Arguments } from "../arguments.js";
import { bundleCheckout, hasLastRelease } from "../bundle.js";
import { commandOf } from "../explain.js";
import { SIM } from "../folders.js";
import { Runner, startsOnLastRelease } from "../runner.js";
import { MODES, scenarioOf } from "../scenario.js";
import type { Job } from "../worker.js";
import { PLANTED_BUGS } from "./bugs.js";
import type { PlantedBug } from "./planted-bug.js";

const MAX_SEED = 1_000;
/** When seeds are ranked, a fault counts for at most this long. Longer ones expose no more bugs. */
const LONG_FAULT_MS = 3_000;
const RECORD = join(SIM, "src", "planted", "seeds.json");

/** @returns whether all were found */
export async function huntPlantedBugs(args: Arguments, bundle: string): Promise<boolean> {
  const read = () => JSON.parse(readFileSync(RECORD, "utf8")) as Record<string, number>;
  const all = PLANTED_BUGS.filter(
    ({ part }) => part !== "comparison" && part === (args.mode ?? part),
  );
  const { part, parts } = args.share;
  const bugs = args.bug === undefined ? all.filter((_, at) => at % parts === part - 1) : [args.bug];
  const waiting = bugs.values();
  let found = 0;
  console.log("| planted bug | part | was real | seed | found by |\n|---|---|---|---|---|");
  const work = async (): Promise<void> => {
    const sound = new Runner(bundle);
    for (const bug of waiting) {
      const planted = new Runner(await bundleCheckout(bug));
      const finding = await find(jobsFor(bug, read()[bug.name]), planted, sound, args.minutes);
      planted.close();
      const cells = [
        bug.name,
        bug.part,
        bug.wasReal ? "yes" : "",
        ...(finding ?? ["", "NOT FOUND"]),
      ];
      console.log(`| ${cells.join(" | ")} |`);
      if (finding === undefined) continue;
      found += 1;
      if (!args.record) continue;
      const names = PLANTED_BUGS.map(({ name }) => name);
      writeFileSync(RECORD, `${JSON.stringify({ ...read(), [bug.name]: finding[0] }, names, 2)}\n`);
    }
    sound.close();
  };
  await Promise.all(Array.from({ length: args.jobs }, work));
  console.log(`\n${found} of ${bugs.length} found within seeds 1..${MAX_SEED}.`);
  return found === bugs.length;
}

/**
 * Orders all seeds by how likely they are to expose the bug: first the one recorded in seeds.json,
 * then those whose scenario has the workloads, settings and faults that the bug needs.
 */
function jobsFor({ part, needs = [], appliesTo }: PlantedBug, recorded: number | undefined): Job[] {
  const mode = MODES.find((name) => name === part);
  const ranked = Array.from({ length: MAX_SEED }, (_, index) => {
    const scenario = scenarioOf(index + 1, { mode });
    const { seed, faults, workloads } = scenario;
    const hasWorkload = workloads.some((name) => needs.includes(name));
    const fit =
      seed === recorded ? 3 : Number(hasWorkload) + Number(appliesTo?.(scenario) === true);
    const faultMs = faults
      .filter(({ name }) => needs.includes(name))
      .reduce((sum, { forMs }) => sum + Math.min(forMs, LONG_FAULT_MS), 0);
    return { seed, fit, faultMs: scenario.isLong ? -1 : faultMs };
  });
  return ranked
    .sort((a, b) => b.fit - a.fit || b.faultMs - a.faultMs)
    .map(({ seed }) => ({ seed, mode }));
}

/** Finds the first seed that fails with the bug (`planted`) and passes without it (`sound`). */
async function find(jobs: readonly Job[], planted: Runner, sound: Runner, minutes: number) {
  const endMs = performance.now() + minutes * 60_000;
  for (const job of jobs) {
    if (performance.now() > endMs) break;
    if (startsOnLastRelease(job) && !hasLastRelease()) continue;
    const { violation } = await planted.run(job);
    if (violation?.checker === "worker") return undefined;
    // A ReferenceError means that the bug's patch is outdated, not that a checker has found the bug.
    if (/\w is not defined/.test(violation?.message ?? "")) return undefined;
    if (violation === undefined) continue;
    if ((await sound.run(job)).violation === undefined)
      return [job.seed, violation.checker] as const;
    console.error(`This fails without any planted bug: ${commandOf(job, undefined)}`);
  }
  return undefined;
}
