/** `pnpm sim --compare`: runs plans on two builds, and prints where one is worse than the other. */
import type { Arguments } from "../arguments.js";
import { seconds } from "../notes.js";
import { ACCEPTED } from "./accepted.js";
import { Build } from "./build.js";
import { judgeKinds, judgePlan, type KindTotal, type Pair, type Verdict } from "./judge.js";
import { type Measurements, nameOf, QUANTITIES } from "./measures.js";
import { describePlan, type Plan, planOf, traitsOf } from "./plan.js";

const OTHER_SEEDS = 100;
const PROGRESS_MS = 60_000;
/** Consecutive plans have every trait well before this many. */
const PLANS_WITH_ALL_TRAITS = 200;

function* plansOf({ ranges, minutes, kind }: Arguments): Generator<Plan> {
  const endMs = performance.now() + minutes * 60_000;
  for (const [first, last] of ranges) {
    for (let seed = first; seed <= last && performance.now() < endMs; seed++) {
      const plan = planOf(seed);
      if (kind === undefined || traitsOf(plan).includes(kind)) yield plan;
    }
  }
}

function checkKind(kind: string | undefined): void {
  const plans = Array.from({ length: PLANS_WITH_ALL_TRAITS }, (_, seed) => planOf(seed));
  const traits = [...new Set(plans.flatMap(traitsOf))].sort();
  if (kind !== undefined && !traits.includes(kind))
    throw new Error(`"${kind}" must be one of: ${traits.join(", ")}`);
}

/** @returns whether the build is nowhere worse */
export async function compareBuilds(releaseName: string, args: Arguments): Promise<boolean> {
  checkKind(args.kind);
  const [release, build] = [await Build.of(releaseName), await Build.of(args.build, args.bug)];
  const verdicts: Verdict[] = [];
  let [episodes, violations] = [0, 0];

  const measure = async (side: Build, plan: Plan, episode: number): Promise<Measurements> => {
    const isVerbose = args.history && episode % OTHER_SEEDS === 0;
    const { violation, counts, history } = await side.run({ seed: plan.seed, episode, isVerbose });
    const where = `plan ${plan.seed}, episode ${episode} on ${side.name}`;
    episodes += 1;
    if (isVerbose) console.log([`History of ${where}:`, ...history].join("\n"));
    if (violation === undefined) return counts;
    // A release cannot be corrected any more.
    if (side === build && args.build === undefined) violations += 1;
    const { checker, atMs, message } = violation;
    console.log(
      `VIOLATION of "${checker}" at ${seconds(atMs)} in ${where}: ${message.split("\n")[0]}`,
    );
    return {};
  };
  // With equal seeds, two builds run alike until they first differ, which saves episodes. A build
  // that is compared with itself gets other seeds, so that all the noise shows.
  const offset = release.hash === build.hash ? OTHER_SEEDS : 0;
  const runPair = async (plan: Plan, pair: number): Promise<Pair> => ({
    release: await measure(release, plan, pair),
    build: await measure(build, plan, pair + offset),
  });

  const plans = plansOf(args);
  const work = async (): Promise<void> => {
    for (const plan of plans) {
      const verdict = await judgePlan(plan, (pair) => runPair(plan, pair), ACCEPTED);
      verdicts.push(verdict);
      printFindings(verdict);
    }
  };
  const effort = (): string =>
    `plans: ${verdicts.length}, episodes: ${episodes}, in ${process.uptime().toFixed(0)} s`;
  const progress = setInterval(() => console.error(`... ${effort()}`), PROGRESS_MS);
  await Promise.all(Array.from({ length: args.jobs }, work));
  clearInterval(progress);
  release.close();
  build.close();

  const kinds = judgeKinds(verdicts);
  printTotals(kinds, `${release.name} -> ${build.name}`);
  printAccepted(verdicts);
  const worseKinds = kinds.filter(({ isConfirmed }) => isConfirmed);
  for (const { trait, quantity, worse, better } of worseKinds)
    console.log(`WORSE: ${trait}: more ${quantity} in ${worse} plans, and fewer in ${better}`);
  const worsePlans = verdicts.filter(({ findings }) => findings.some((one) => one.isConfirmed));
  console.log(
    `worse plans: ${worsePlans.length}, worse kinds: ${worseKinds.length}, violations: ${violations}, ${effort()}`,
  );
  return worsePlans.length + worseKinds.length + violations === 0;
}

function printFindings({ plan, findings }: Verdict): void {
  if (findings.length === 0) return;
  const label = findings.some(({ isConfirmed }) => isConfirmed) ? "WORSE" : "Unconfirmed";
  console.log(`${label}: plan ${plan.seed}: ${describePlan(plan)}`);
  for (const finding of findings) {
    const [release, build, noise] = [finding.release, finding.build, finding.noise].map((value) =>
      Number(value.toFixed(1)),
    );
    const evidence = `noise ${noise}, ${finding.pairs} pairs${finding.isConfirmed ? "" : ", unconfirmed"}`;
    console.log(`  ${nameOf(finding)}: ${release} -> ${build} (${evidence})`);
  }
}

function printTotals(kinds: readonly KindTotal[], sides: string): void {
  const row = (label: string, cells: readonly string[]): void =>
    console.log(label.padEnd(34) + cells.map((cell) => cell.padStart(28)).join(""));
  console.log(`\nSums over the first episodes, ${sides} (plans that are worse/better):`);
  row("", QUANTITIES);
  for (const trait of new Set(kinds.map((kind) => kind.trait))) {
    const totals = kinds.filter((kind) => kind.trait === trait);
    row(
      trait,
      totals.map((one) => `${one.release} -> ${one.build} (${one.worse}/${one.better})`),
    );
  }
}

function printAccepted(verdicts: readonly Verdict[]): void {
  for (const entry of ACCEPTED) {
    const matched = verdicts.filter(({ accepted }) => [...accepted.values()].includes(entry));
    if (matched.length > 0)
      console.log(
        `Accepted in ${matched.length} plans: ${entry.costs} It buys this: ${entry.buys}`,
      );
  }
}
