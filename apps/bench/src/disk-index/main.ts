/** `bench:disk-index`: the disk index beside LevelDB and RocksDB, and alone at several sizes. */
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { describeEnvironment } from "../checkout.js";
import { allocatedBytes } from "../embedded/disk.js";
import { preparePeers } from "../embedded/peers.js";
import { fixed, median, table } from "../figures.js";
import type { Figures, Job, Step } from "./worker.js";

const USAGE = `usage: bench:disk-index [options]    (Linux only)
  --keys N         keys with 100-byte values; a twentieth as many have 4 KiB (5000000)
  --mebibytes N    memory for each store (16)
  --stores A,B     of titan, classic-level and rocksdb (all)
  --scale N,N      instead of comparing, run Titan with each of these numbers of keys
  --rounds N       (1)
  --seconds N      of each warm measurement (2)
  --directory DIR  on the disk to measure`;
const MIB = 2 ** 20;
const STORES = ["titan", "classic-level", "rocksdb"] as const;
/** The replay after a kill depends on how full the memtable was. */
const KILLS_AFTER_WRITES = [40_000, 46_000, 52_000, 58_000, 64_000, 70_000];

const { values: options } = parseArgs({
  options: {
    keys: { type: "string", default: "5000000" },
    mebibytes: { type: "string", default: "16" },
    stores: { type: "string", default: STORES.join() },
    scale: { type: "string" },
    rounds: { type: "string", default: "1" },
    seconds: { type: "string", default: "2" },
    directory: { type: "string", default: tmpdir() },
    help: { type: "boolean" },
  },
});

type Setup = Omit<Job, "steps">;
/** Figures by the title of their row. */
type Column = Record<string, number>;

function positive(text: string): number {
  if (Number(text) > 0) return Number(text);
  throw new RangeError(`"${text}" is not a positive number\n${USAGE}`);
}

/** Runs the steps in a new process. */
function run<S extends Step>(setup: Setup, ...steps: S[]): Record<S, Figures> {
  if (steps.some((step) => step === "load")) {
    rmSync(setup.directory, { recursive: true });
    mkdirSync(setup.directory);
  }
  const worker = join(import.meta.dirname, "worker.js");
  const { stdout } = spawnSync(process.execPath, [worker, JSON.stringify({ ...setup, steps })], {
    stdio: ["ignore", "pipe", "inherit"],
    encoding: "utf8",
    timeout: 60 * 60_000,
  });
  console.error(`${setup.store}, ${setup.keys} keys\n${stdout}`);
  const lines = stdout.split("\n").slice(0, -1);
  const failed = steps[lines.length];
  if (failed !== undefined && failed !== "kill")
    throw new Error(`${setup.store}: ${failed} failed`);
  return Object.fromEntries(lines.map((line, at) => [steps[at], JSON.parse(line)]));
}

const rate = ({ operations, ms }: Figures): number => (operations / ms) * 1000;
const stall = (...steps: Figures[]): number => Math.max(...steps.map(({ stallMs }) => stallMs));
const resident = (...steps: Figures[]): number =>
  Math.max(...steps.map(({ residentBytes }) => residentBytes)) / MIB;
const indexSize = async ({ directory }: Setup): Promise<number> =>
  (await allocatedBytes(directory, ".run")) / MIB || Number.NaN;

async function compare(setup: Setup): Promise<Column> {
  const { load, settle } = run(setup, "open", "load", "settle", "close");
  const index = await indexSize(setup);
  const warm = run(setup, "cache", "open", "warmUp", "gets", "misses", "ranges", "close");
  const { coldGets } = run(setup, "evict", "open", "coldGets", "close");
  const { coldMisses } = run(setup, "evict", "open", "coldMisses", "close");
  const { overwrite } = run(setup, "cache", "open", "overwrite", "close");
  const fewer = { ...setup, keys: Math.ceil(setup.keys / 20), valueBytes: 4096 };
  const large = run(fewer, "open", "load", "close");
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

async function scale(setup: Setup): Promise<Column> {
  const reads = ["cache", "warmUp", "gets", "misses", "ranges", "allKeys"] as const;
  const first = run(setup, "open", "load", "settle", ...reads, "overwrite", "kill");
  const recover = () => run(setup, "open", "stats", "verify", "close");
  const killed = recover();
  const closed = run(setup, "open", "verify", "close");
  const recoveries = [killed];
  const afterClose = KILLS_AFTER_WRITES.map((writes, at) => {
    // Keys that were written recently would be cheaper to find.
    const share = Math.floor(setup.keys / 7);
    const rewrites = { first: (at + 1) * share, count: Math.min(writes, share) };
    const { open } = run({ ...setup, rewrites }, "open", "rewrite", "kill");
    recoveries.push(recover());
    return open.ms;
  });
  const afterKill = recoveries.map(({ open }) => open.ms);
  return {
    "Load, keys/s": rate(first.load),
    "Gets/s": rate(first.gets),
    "Misses/s": rate(first.misses),
    "Ranges of 100, rows/s": rate(first.ranges),
    "Scan of all keys, keys/s": rate(first.allKeys),
    "Overwrites/s": rate(first.overwrite),
    "Open after close, ms": median([closed.open.ms, ...afterClose]),
    "Open after `kill -9`, ms": median(afterKill),
    "Slowest open after `kill -9`, ms": Math.max(...afterKill),
    "`stats()` right after that, ms": median(recoveries.map(({ stats }) => stats.ms)),
    "Longest stall while writing, ms": stall(first.load, first.settle, first.overwrite),
    "Peak resident memory, MiB": resident(first.overwrite, killed.close, closed.close),
    "Index on disk, MiB": await indexSize(setup),
  };
}

async function benchmark(directory: string): Promise<void> {
  const base: Setup = {
    store: "titan",
    directory,
    keys: positive(options.keys),
    valueBytes: 100,
    memoryBytes: positive(options.mebibytes) * MIB,
    seconds: positive(options.seconds),
  };
  const sizes = options.scale?.split(",").map(positive);
  const names = options.stores.split(",");
  const stores = STORES.filter((store) => names.includes(store));
  if (stores.length < names.length) throw new RangeError(`unknown store\n${USAGE}`);
  const versions = [...preparePeers(sizes ? [] : stores)].map((peer) => peer.join(" "));
  console.log([describeEnvironment(), `${options.mebibytes} MiB`, ...versions].join(", "));
  const setups = sizes?.map((keys) => ({ keys })) ?? stores.map((store) => ({ store }));
  const columns = setups.map((): Column[] => []);
  for (let round = 0; round < positive(options.rounds); round += 1) {
    for (const [at, setup] of setups.entries()) {
      columns[at]?.push(await (sizes ? scale : compare)({ ...base, ...setup }));
    }
  }
  const rows = Object.keys(columns[0]?.[0] ?? {}).map((title) => [
    title,
    ...columns.map((rounds) => fixed(median(rounds.map((column) => column[title] as number)))),
  ]);
  console.log(`\n${table(["", ...(sizes?.map((keys) => `${fixed(keys)} keys`) ?? stores)], rows)}`);
}

if (options.help) {
  console.log(USAGE);
} else {
  const directory = mkdtempSync(join(options.directory, "titan-bench-"));
  // Ctrl-C ends the worker, which fails the run, so that the files are removed.
  process.on("SIGINT", () => undefined);
  try {
    await benchmark(directory);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}
