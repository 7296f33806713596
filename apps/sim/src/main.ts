/** `pnpm sim`: runs seeds on all cores, and prints a summary. */
import { type Arguments, HELP, parseArguments } from "./arguments.js";
import { bundleCheckout, hasLastRelease } from "./bundle.js";
import { compareBuilds } from "./compare/command.js";
import { commandOf, describe, explain } from "./explain.js";
import { checkFoundings } from "./founding-run.js";
import { measureHotKey } from "./hot-key-run.js";
import { huntPlantedBugs } from "./planted/hunt.js";
import { interruptRestores } from "./recovery/interrupted-restores.js";
import { printRoundTrips } from "./round-trips/measure.js";
import { Runner, startsOnLastRelease } from "./runner.js";
import { measureSizes } from "./scale/report.js";
import { upgradeModeOf } from "./scenario.js";
import type { Job, Report } from "./worker.js";

const PROGRESS_MS = 20_000;

class Totals {
  /** The sums over all seeds, or the maximum if the name begins with "longest". */
  readonly counts = new Map<string, number>();
  seeds = 0;
  failures = 0;
  latestSeed = 0;
  #simulatedMs = 0;
  /** The sum of all seeds' trace hashes, which does not depend on the order in which they finish. */
  #trace = 0;

  add({ violation, simulatedMs, trace, counts }: Report): void {
    this.seeds += 1;
    if (violation !== undefined) this.failures += 1;
    this.#simulatedMs += simulatedMs;
    this.#trace = (this.#trace + Number.parseInt(trace, 16)) >>> 0;
    for (const [name, count] of Object.entries(counts)) {
      const before = this.counts.get(name) ?? 0;
      this.counts.set(name, name.startsWith("longest ") ? Math.max(before, count) : before + count);
    }
  }

  summary(): string {
    const hours = (this.#simulatedMs / 3_600_000).toFixed(2);
    const time = `${hours} simulated hours in ${process.uptime().toFixed(0)} s`;
    return `seeds: ${this.seeds}, failed: ${this.failures}, latest: ${this.latestSeed}, ${time}, trace ${this.#trace.toString(16)}`;
  }
}

function* jobsOf(args: Arguments): Generator<Job> {
  const { ranges, minutes, faults, workloads, history, upgrade } = args;
  const endMs = performance.now() + minutes * 60_000;
  for (const [first, last] of ranges) {
    for (let seed = first; seed <= last && performance.now() < endMs; seed++) {
      const mode = args.mode ?? (upgrade ? upgradeModeOf(seed) : undefined);
      const job = { seed, faults, workloads, mode, upgrade, isVerbose: history };
      if (upgrade || !startsOnLastRelease(job) || hasLastRelease()) yield job;
    }
  }
}

async function runTwice(runner: Runner, job: Job): Promise<Report> {
  const first = await runner.run(job);
  const { trace } = await runner.run(job);
  if (trace === first.trace) return first;
  const message = `two runs produced different traces: ${first.trace} and ${trace}`;
  return { ...first, violation: { checker: "repeatable", message, atMs: 0 } };
}

/** @returns whether all seeds passed */
async function runSeeds(args: Arguments, bundle: string): Promise<boolean> {
  const totals = new Totals();
  // All runners share this iterator, so one that leaves its loop stops the others too.
  const jobs = jobsOf(args);
  let failed: { readonly job: Job; readonly checker: string; readonly runner: Runner } | undefined;
  const work = async (runner: Runner): Promise<void> => {
    for (const job of jobs) {
      totals.latestSeed = job.seed;
      const report = await (args.twice ? runTwice(runner, job) : runner.run(job));
      totals.add(report);
      if (args.history) console.log(describe(job, report));
      if (report.violation === undefined) continue;
      const { checker, message } = report.violation;
      console.log(`FAILED: ${commandOf(job, args.plant)}  # ${checker}: ${message.split("\n")[0]}`);
      if (args["keep-going"]) continue;
      failed ??= { job, checker, runner };
      return;
    }
  };
  const runners = Array.from({ length: args.jobs }, () => new Runner(bundle));
  const progress = setInterval(() => console.error(`... ${totals.summary()}`), PROGRESS_MS);
  await Promise.all(runners.map(work));
  clearInterval(progress);
  if (failed !== undefined && !args.history && !["worker", "repeatable"].includes(failed.checker)) {
    console.error("... minimizing it");
    console.log(await explain(failed.runner, failed.job, failed.checker, args.plant));
  }
  for (const runner of runners) runner.close();
  for (const name of [...totals.counts.keys()].sort()) {
    if (!args.coverage && !/^(checked:|longest) /.test(name)) continue;
    console.log(`${String(totals.counts.get(name)).padStart(12)}  ${name}`);
  }
  console.log(totals.summary());
  return totals.failures === 0;
}

async function main(args: Arguments): Promise<boolean> {
  if (args.help) {
    console.log(HELP);
    return true;
  }
  if (args.compare !== undefined) return compareBuilds(args.compare, args);
  if (args.sizes) return measureSizes(args, await bundleCheckout());
  if (args["round-trips"]) return printRoundTrips(await bundleCheckout());
  if (args.planted) return huntPlantedBugs(args, await bundleCheckout());
  if (args["hot-key"]) return measureHotKey(await bundleCheckout());
  if (args.founding) {
    const seeds = jobsOf(args).map(({ seed }) => seed);
    return checkFoundings(await bundleCheckout(args.bug), seeds);
  }
  if (args.restores) return interruptRestores(await bundleCheckout());
  return runSeeds(args, await bundleCheckout(args.bug));
}

try {
  process.exitCode = (await main(parseArguments(process.argv.slice(2)))) ? 0 : 1;
} catch (error) {
  console.error(`sim: ${(error as Error).message}\nSee pnpm sim --help.`);
  process.exit(2);
}
