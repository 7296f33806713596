/** Explains a failing seed: finds the smallest schedule that still fails, and formats its history. */
import { seconds } from "./notes.js";
import type { Runner } from "./runner.js";
import { scenarioOf } from "./scenario.js";
import type { Job, Report } from "./worker.js";

const LAST_LINES = 30;

export function commandOf(job: Job, bug: string | undefined): string {
  const { seed, faults, workloads, mode, upgrade } = job;
  const list = (flag: string, items: readonly (string | number)[] | undefined): string =>
    items === undefined ? "" : ` --${flag} ${items.join(",") || "none"}`;
  const planted = bug === undefined ? "" : ` --plant ${bug}`;
  return `pnpm sim${mode ? ` --${mode}` : ""}${upgrade ? " --upgrade" : ""} --seed ${seed}${planted}${list("faults", faults)}${list("workloads", workloads)}`;
}

/** Removes faults and workloads for as long as the same checker still fails. */
async function shrink(runner: Runner, job: Job, checker: string): Promise<Job> {
  const { faults: planned, workloads } = scenarioOf(job.seed, job);
  const faults = planned.map(({ number }) => number);
  const smaller = [
    ...faults.map((_, at) => ({ ...job, faults: faults.toSpliced(at, 1) })).reverse(),
    ...workloads.map((_, at) => ({ ...job, workloads: workloads.toSpliced(at, 1) })),
  ];
  for (const candidate of smaller) {
    const { violation } = await runner.run(candidate);
    if (violation?.checker === checker) return shrink(runner, candidate, checker);
  }
  return job;
}

export function describe(job: Job, { history, violation }: Report, lines = Infinity): string {
  const { faults: _faults, burstsMs: _burstsMs, ...scenario } = scenarioOf(job.seed, job);
  const isCut = history.length > lines;
  return [
    `Scenario: ${JSON.stringify(scenario).replaceAll('"', "").replaceAll(",", ", ")}`,
    "Faults:",
    ...history.filter((line) => line.includes(" FAULT ")),
    isCut ? `The last ${lines} lines of the history (--history shows all):` : "History:",
    ...history.slice(-lines),
    violation === undefined
      ? "No violation."
      : `VIOLATION of "${violation.checker}" at ${seconds(violation.atMs)}: ${violation.message}`,
  ].join("\n");
}

export async function explain(
  runner: Runner,
  job: Job,
  checker: string,
  bug?: string,
): Promise<string> {
  const smallest = await shrink(runner, job, checker);
  const report = await runner.run({ ...smallest, isVerbose: true });
  const command = `The smallest schedule that still fails: ${commandOf(smallest, bug)}`;
  return `\n${describe(smallest, report, LAST_LINES)}\n${command}`;
}
