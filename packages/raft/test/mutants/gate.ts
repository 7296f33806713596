/** What the gate and the script that records seeds share. */

import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { type Finding, hunt } from "./hunt.js";
import { type Mutant, PITFALLS, type Rig } from "./mutant.js";

export { MUTANTS } from "./catalogue.js";
export { runClean } from "./hunt.js";

/** Within so many seeds a bug must show. */
export const MAX_SEEDS = 300;

export const FINDINGS_FILE = fileURLToPath(new URL("./findings.json", import.meta.url));

/** By bug: the first seed that showed it when it was last recorded, what was seen, and by whom. */
export type Findings = Readonly<Record<string, Finding>>;

export function readFindings(): Findings {
  return JSON.parse(readFileSync(FINDINGS_FILE, "utf8")) as Findings;
}

/** Looks for the bug, from the recorded seed on; sources change, and seeds with them. */
export function find(
  mutant: Mutant,
  recorded: Finding | undefined,
  maxSeeds = MAX_SEEDS,
): Promise<Finding | undefined> {
  const all = Array.from({ length: maxSeeds }, (_, at) => at + 1);
  const first = recorded === undefined ? [] : [recorded.seed];
  return hunt(mutant, [...first, ...all.filter((seed) => seed !== recorded?.seed)]);
}

const RIG_NAMES: Readonly<Record<Rig, string>> = {
  core: "cores",
  follower: "a follower",
  reads: "cores, read at",
  outage: "cores, some lost",
  host: "hosts",
  "host-lease": "hosts, with leases",
  "host-sleep": "hosts, mostly asleep",
  "deposed-leader": "hosts, a deposed leader",
  "sick-disk": "hosts, a disk that hangs",
  standstill: "hosts, all standing still",
  foundings: "hosts, founded separately",
  service: "services",
};

/** All bugs and the seeds that find them, as Markdown. */
export function renderTable(mutants: readonly Mutant[], findings: Findings): string {
  const sections = Object.entries(PITFALLS).flatMap(([number, pitfall]) => {
    const rows = mutants.filter((mutant) => mutant.pitfall === Number(number));
    return rows.length === 0 ? [] : [section(number, pitfall, rows, findings)];
  });
  return sections.join("\n");
}

function section(
  number: string,
  pitfall: string,
  mutants: readonly Mutant[],
  findings: Findings,
): string {
  const rows = mutants.map(({ id, rig, file, bug }) => {
    const finding = findings[id];
    const seen = finding === undefined ? "" : cell(finding.violation);
    const seed = finding?.seed ?? "";
    const by = finding?.isSelfReported ? "itself" : "simulator";
    return `| \`${id}\` | ${bug} | \`${file}\` | ${RIG_NAMES[rig]} | ${seed} | ${by} | ${seen} |`;
  });
  const head =
    "| bug | what is wrong | place | found by | seed | seen by | what was seen |\n|---|---|---|---|---|---|---|";
  return `## ${number}. ${pitfall[0]?.toUpperCase()}${pitfall.slice(1)}\n\n${head}\n${rows.join("\n")}\n`;
}

const MAX_CELL = 110;

function cell(text: string): string {
  const line = text.replaceAll(/\s+/g, " ").replaceAll("|", "\\|");
  return line.length > MAX_CELL ? `${line.slice(0, MAX_CELL)}…` : line;
}
