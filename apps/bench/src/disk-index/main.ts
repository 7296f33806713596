/** `bench:disk-index`: compares the disk index with LevelDB. */

import { mkdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describeEnvironment } from "../checkout.js";
import { chosen, createDataDirectory, positive, readFlags } from "../command.js";
import { allocatedBytes } from "../embedded/disk.js";
import { preparePeers } from "../embedded/peers.js";
import { fixed, median, table } from "../figures.js";
import { runJob } from "../processes.js";
import { compareStrategies } from "./strategies.js";
import type { Figures, Job, Step } from "./worker.js";

const USAGE = `usage: bench:disk-index [options]    (Linux only)
  --keys N         keys with 100-byte values; a twentieth as many have 4 KiB (5000000)
  --mebibytes N    memory for each store (16)
  --stores A,B     of titan and classic-level (all)
  --strategies N   instead of comparing, count the work of each compaction strategy with N keys
  --rounds N       (1)
  --seconds N      of each warm measurement (2)
  --directory DIR  on the disk to measure`;
const MIB = 2 ** 20;
const STORES = ["titan", "classic-level"] as const;

const options = readFlags(USAGE, {
  keys: (given = "5000000") => positive("keys", given),
  mebibytes: (given = "16") => positive("mebibytes", given),
  stores: (given) => chosen("store", STORES, given),
  strategies: (given) => (given === undefined ? undefined : positive("strategies", given)),
  rounds: (given = "1") => positive("rounds", given),
  seconds: (given = "2") => positive("seconds", given),
  directory: (given = tmpdir()) => given,
});

type Setup = Omit<Job, "steps">;
/** Figures by the title of their row. */
type Column = Record<string, number>;

/** Runs the steps in a new process. */
async function run<S extends Step>(setup: Setup, ...steps: S[]): Promise<Record<S, Figures>> {
  if (steps.some((step) => step === "load")) {
    rmSync(setup.directory, { recursive: true });
    mkdirSync(setup.directory);
  }
  const worker = join(import.meta.dirname, "worker.js");
  const { results, ending } = await runJob(worker, { ...setup, steps });
  console.error(`${setup.store}, ${setup.keys} keys: ${JSON.stringify(results)}`);
  const failed = steps[results.length];
  if (failed !== undefined) throw new Error(`${setup.store}: ${failed} failed, ${ending}`);
  return Object.fromEntries(results.map((one, at) => [steps[at], one])) as Record<S, Figures>;
}

const rate = ({ operations, ms }: Figures): number => (operations / ms) * 1000;
const stall = (...steps: Figures[]): number => Math.max(...steps.map(({ stallMs }) => stallMs));
const resident = (...steps: Figures[]): number =>
  Math.max(...steps.map(({ residentBytes }) => residentBytes)) / MIB;
const indexSize = async ({ directory }: Setup): Promise<number> =>
  (await allocatedBytes(directory, ".run")) / MIB || Number.NaN;

async function compare(setup: Setup): Promise<Column> {
  const { load, settle } = await run(setup, "open", "load", "settle", "close");
  const index = await indexSize(setup);
  const warm = await run(setup, "cache", "open", "warmUp", "gets", "misses", "ranges", "close");
  const { coldGets } = await run(setup, "evict", "open", "coldGets", "close");
  const { coldMisses } = await run(setup, "evict", "open", "coldMisses", "close");
  const { overwrite } = await run(setup, "cache", "open", "overwrite", "close");
  const fewer = { ...setup, keys: Math.ceil(setup.keys / 20), valueBytes: 4096 };
  const large = await run(fewer, "open", "load", "close");
  return {
    "Load, 100 B, keys/s": rate(load),
    "Load, 4 KiB, keys/s": rate(large.load),
    "CPU to load and compact, ns/key": (1e6 * (load.cpuMs + settle.cpuMs)) / load.operations,
    "Overwrites/s": rate(overwrite),
    "Gets/s, warm": rate(warm.gets),
    "Misses/s, warm": rate(warm.misses),
    "Gets/s, cold": rate(coldGets),
    "Misses/s, cold": rate(coldMisses),
    "Ranges of 100, rows/s": rate(warm.ranges),
    "Longest stall while writing, ms": stall(load, settle, overwrite, large.load),
    "Longest stall while reading, ms": stall(warm.gets, warm.misses, coldGets, coldMisses),
    "Peak resident memory, MiB": resident(settle, warm.close, overwrite),
    "Index on disk, MiB": index,
  };
}

const { stores, strategies, rounds, mebibytes, ...settings } = options;
if (strategies !== undefined) {
  console.log(await compareStrategies(strategies));
  process.exit(0);
}
const memoryBytes = mebibytes * MIB;
const directory = createDataDirectory(options.directory);
const base = { ...settings, directory, memoryBytes, valueBytes: 100 };
const versions = [...preparePeers(stores)].map((peer) => peer.join(" "));
console.log([describeEnvironment(), `${mebibytes} MiB`, ...versions].join(", "));
const columns = stores.map((): Column[] => []);
for (let round = 0; round < rounds; round += 1) {
  for (const [at, store] of stores.entries()) {
    columns[at]?.push(await compare({ ...base, store }));
  }
}
const rows = Object.keys(columns[0]?.[0] ?? {}).map((title) => [
  title,
  ...columns.map((samples) => fixed(median(samples.map((column) => column[title] as number)))),
]);
console.log(`\n${table(["", ...stores], rows)}`);
