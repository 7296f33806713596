/** The command line of `pnpm sim`. */
import { randomInt } from "node:crypto";
import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { PLANTED_BUGS } from "./planted/bugs.js";
import type { Size } from "./scale/scale-run.js";
import { MODES } from "./scenario.js";
import { WORKLOADS } from "./workloads/all.js";

export const HELP = `Runs whole clusters under faults, in virtual time. See docs/internals/simulation.md.

  pnpm sim --seed N         run one seed; minimize and explain a failure
  pnpm sim --seeds A..B     run a range, or a list such as 3,17,100..200
  pnpm sim --minutes M      run random seeds for M minutes; with --seeds, a time limit
  pnpm sim --hot-key        measure several clients that change one key
  pnpm sim --founding       create clusters under faults, with the seeds of --seeds or --minutes
  pnpm sim --restores       kill a restore, or write beside it, at each of its calls
  pnpm sim --planted        search for every planted bug and print a table; --minutes limits each
  pnpm sim --scale 100x1024 measure the upkeep of so many nodes and shards; or a list of sizes
  pnpm sim --round-trips    count the round trips of everyday calls
  pnpm sim --compare 0.9.0  find where this checkout is worse than a release or commit, in the plans of --seeds

  --quorum                  use quorum scenarios; with --planted, only their bugs
  --transactions            the same for cross-shard transactions
  --splits                  the same for shard splits, under all kinds of workloads
  --recovery                the same for snapshots, continuous backups, standbys and rescues
  --forks                   the same for rollbacks of a majority's disks
  --collections             the same for collections, with index builds and splits
  --healing                 the same for nodes, hosts and zones that stay down
  --bulk                    the same for putMany under leader changes and splits
  --aging                   the same for growth with age, under a constant load
  --progress                the same for nodes and links that keep a fault for good
  --upgrade                 upgrade from the last release in every run; alone, in scenarios of all these kinds
  --history                 print the full history and do not minimize
  --faults 1,3 | none       inject only these faults of the schedule
  --workloads a,b | none    run only these workloads of the scenario
  --plant NAME              plant one bug; with --planted, search only for that bug
  --share 2/3               with --planted: only the second of every three bugs
  --record                  with --planted: save the seeds, to be tried first next time
  --build COMMIT            with --compare: judge this commit instead of the checkout
  --kind "fault: delay"     with --compare: only the plans that have this trait
  --twice                   run each seed twice and compare the traces
  --keep-going              list all failing seeds without explaining them
  --coverage                count the faults and calls
  --jobs N                  processes to use [default: all cores]

Exits with 0 on success, 1 after a violation or a finding, and 2 for a usage error.`;

const MAX_SEED = 2 ** 32 - 1;
const TEXT = { type: "string" } as const;
const SWITCH = { type: "boolean", default: false } as const;
const OPTIONS = {
  seed: TEXT,
  seeds: TEXT,
  minutes: TEXT,
  faults: TEXT,
  workloads: TEXT,
  plant: TEXT,
  jobs: TEXT,
  scale: TEXT,
  share: TEXT,
  compare: TEXT,
  build: TEXT,
  kind: TEXT,
  quorum: SWITCH,
  transactions: SWITCH,
  splits: SWITCH,
  recovery: SWITCH,
  forks: SWITCH,
  collections: SWITCH,
  healing: SWITCH,
  bulk: SWITCH,
  aging: SWITCH,
  progress: SWITCH,
  upgrade: SWITCH,
  planted: SWITCH,
  "round-trips": SWITCH,
  record: SWITCH,
  history: SWITCH,
  twice: SWITCH,
  "hot-key": SWITCH,
  founding: SWITCH,
  restores: SWITCH,
  "keep-going": SWITCH,
  coverage: SWITCH,
  help: SWITCH,
};

export type Arguments = ReturnType<typeof parseArguments>;

/** @throws an error whose message says what is wrong */
export function parseArguments(args: string[]) {
  const { values } = parseArgs({ args, options: OPTIONS });
  const { seed, seeds = seed, minutes, jobs, plant } = values;
  if (seed !== undefined && seeds !== seed) throw new Error("specify --seed or --seeds, not both");
  if (minutes !== undefined && !(Number(minutes) > 0)) {
    throw new Error(`--minutes must be a positive number, not "${minutes}"`);
  }
  const needsSeeds =
    !values.planted &&
    !values["round-trips"] &&
    !values["hot-key"] &&
    !values.restores &&
    !values.help;
  if ((seeds ?? minutes ?? values.scale) === undefined && needsSeeds) {
    throw new Error(
      "specify one of --seed, --seeds, --minutes, --planted, --scale, --hot-key, --restores or --round-trips",
    );
  }
  if (values.compare === undefined && (values.build ?? values.kind) !== undefined)
    throw new Error("--build and --kind need --compare");
  const bugNames = PLANTED_BUGS.map(({ name }) => name);
  const bug =
    plant === undefined ? undefined : PLANTED_BUGS[bugNames.indexOf(oneOf(plant, bugNames))];
  const modes = MODES.filter((mode) => values[mode] || bug?.part === mode);
  if (modes.length > 1) throw new Error(`specify --${modes[0]} or --${modes[1]}, not both`);
  return {
    ...values,
    mode: modes[0],
    ranges: (seeds ?? `${randomInt(2 ** 31)}..${MAX_SEED}`).split(",").map(toRange),
    minutes: Number(minutes ?? Infinity),
    jobs: jobs === undefined ? availableParallelism() : toWhole("--jobs", jobs, 1, 1_024),
    faults: toList(values.faults)?.map((text) => toWhole("--faults", text, 1, 100)),
    workloads: toList(values.workloads)?.map((name) => oneOf(name, Object.keys(WORKLOADS))),
    bug,
    share: toShare(values.share ?? "1/1"),
    sizes: values.scale?.split(",").map(toSize),
  };
}

function toShare(text: string): { readonly part: number; readonly parts: number } {
  const [part = "", ...rest] = text.split("/");
  const parts = toWhole("the number after the / of --share", rest.join("/"), 1, 100);
  return { part: toWhole("--share", part, 1, parts), parts };
}

function toSize(text: string): Size {
  const [nodes = "", ...shards] = text.split("x");
  return {
    nodes: toWhole("the number of nodes", nodes, 3, 200),
    shards: toWhole("the number of shards after the x", shards.join("x"), 1, 1_024),
  };
}

function toRange(text: string): readonly [first: number, last: number] {
  const [from = "", ...rest] = text.split("..");
  const first = toWhole("a seed", from, 0, MAX_SEED);
  return [
    first,
    rest.length === 0 ? first : toWhole("the end of a range", rest.join(".."), first, MAX_SEED),
  ];
}

function toWhole(what: string, text: string, min: number, max: number): number {
  if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
  throw new Error(`${what} must be an integer from ${min} to ${max}, not "${text}"`);
}

function toList(text: string | undefined): string[] | undefined {
  return text === "none" ? [] : text?.split(",");
}

function oneOf(name: string, names: readonly string[]): string {
  if (names.includes(name)) return name;
  throw new Error(`"${name}" must be one of: ${names.join(", ")}`);
}
