/** A process that runs seeds, one at a time, as `runner.ts` asks. */
import type { Violation } from "@titan/testkit/world";
import { loadRelease, type Release } from "./cluster/release.js";
import type { Releases, SimCluster } from "./cluster/sim-cluster.js";
import { runEpisode } from "./compare/episode.js";
import { planOf } from "./compare/plan.js";
import { isLeaderRun, runLeaders } from "./leader-run.js";
import { renderNote } from "./notes.js";
import { runScenario } from "./run-seed.js";
import { runScale, type Size } from "./scale/scale-run.js";
import { type Selection, scenarioOf } from "./scenario.js";

export interface Job extends Selection {
  readonly seed: number;
  /** Adds the history, and stack traces to errors. Both take time. */
  readonly isVerbose?: boolean;
  /** Measures a cluster of this size, in place of the seed's scenario. */
  readonly size?: Size;
  /** Runs the seed's plan of a comparison instead. Each number gives another episode of that plan. */
  readonly episode?: number;
}

export interface Report {
  readonly violation: Violation | undefined;
  readonly trace: string;
  readonly simulatedMs: number;
  readonly counts: Readonly<Record<string, number>>;
  readonly history: readonly string[];
}

const loaded = new Map<string, Release>();

function releaseAt(path: string, { mode }: Job): Release {
  // Only these two modes have patches of their own.
  const variant = mode === "aging" || mode === "progress" ? mode : "";
  const release = loaded.get(variant + path) ?? loadRelease(path, variant);
  loaded.set(variant + path, release);
  return release;
}

/** @param lastPath the bundle of the last release, if the job needs it */
async function run(job: Job, lastPath: string): Promise<Report> {
  const releases = {
    checkout: releaseAt(process.argv[2] ?? "", job),
    ...(lastPath !== "" && { last: releaseAt(lastPath, job) }),
  };
  Error.stackTraceLimit = job.isVerbose ? 12 : 0;
  const { world, counts } = await simulate(job, releases);
  const { violation, trace, nowMs: simulatedMs, events } = world;
  const history = job.isVerbose ? world.history.map(renderNote) : [];
  return { violation, trace, simulatedMs, counts: { ...counts, events }, history };
}

function simulate(job: Job, releases: Releases): Promise<Pick<SimCluster, "world" | "counts">> {
  if (job.size) return runScale(job.seed, job.size, releases);
  if (job.episode !== undefined) return runEpisode(planOf(job.seed), job.episode, releases);
  const isPlain = job.mode === undefined && !job.upgrade;
  const script = isPlain && isLeaderRun(job.seed) ? runLeaders : runScenario;
  return script(scenarioOf(job.seed, job), releases);
}

process.on(
  "message",
  (args: [Job, string]) => void run(...args).then((report) => process.send?.(report)),
);
process.on("disconnect", () => process.exit());
