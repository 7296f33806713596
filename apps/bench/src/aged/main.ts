/** `bench:aged`: what a store costs when it is new, and after short-lived keys have come and gone. */
import { mkdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { describeEnvironment, PEERS_DIRECTORY, ROOT, toCheckout } from "../checkout.js";
import { chosen, createDataDirectory, positive, readFlags } from "../command.js";
import { usedBytes } from "../embedded/disk.js";
import { preparePeers } from "../embedded/peers.js";
import { fixed, median, table } from "../figures.js";
import { runJob } from "../processes.js";
import { OPENERS } from "./stores.js";
import type { Figures, Job } from "./worker.js";

const STORES = Object.keys(OPENERS) as Job["store"][];
const USAGE = `npm run bench:aged -- [options]
  --keys n         number of keys that are created and deleted [2000000]
  --stores a,b     stores to measure [${STORES.join()}]
  --before dir     also measure another built checkout
  --directory d    data directory, on the disk to measure [the temporary directory]`;
const OPENINGS = 3;

const options = readFlags(USAGE, {
  keys: (given = "2000000") => positive("keys", given, "integer"),
  stores: (given) => chosen("store", STORES, given),
  before: (given) => given && toCheckout(given),
  directory: (given = tmpdir()) => given,
});
const root = createDataDirectory(options.directory);

async function run(job: Job): Promise<Figures> {
  const worker = join(import.meta.dirname, "worker.js");
  const { results, ending } = await runJob(worker, job, ["--no-warnings"]);
  if (results.length === 0) throw new Error(`${job.store}: ${job.step} failed, ${ending}`);
  return results[0] as Figures;
}

/** The store's disk space, and the CPU time and peak memory of opening it. */
async function costsOf(job: Omit<Job, "step">): Promise<number[]> {
  const diskMebibytes = (await usedBytes(job.directory)) / 1_024 ** 2;
  const openings: Figures[] = [];
  for (let count = 0; count < OPENINGS; count += 1) {
    openings.push(await run({ ...job, step: "open" }));
  }
  return [
    diskMebibytes,
    median(openings.map(({ cpuMs = Number.NaN }) => cpuMs)),
    median(openings.map(({ peakMebibytes = Number.NaN }) => peakMebibytes)),
  ];
}

async function measure(name: string, store: Job["store"], checkout = ROOT): Promise<string[]> {
  const directory = join(root, name.replaceAll(/\W/g, "-"));
  mkdirSync(directory);
  const library = pathToFileURL(join(checkout, "packages/bitcask/dist/index.js")).href;
  const job = { store, directory, library, peers: PEERS_DIRECTORY, keys: options.keys };
  await run({ ...job, step: "load" });
  const newCosts = await costsOf(job);
  const { mergeRatio } = await run({ ...job, step: "age" });
  const agedCosts = await costsOf(job);
  const changes = newCosts.map((cost, at) => `${fixed(cost)} → ${fixed(agedCosts[at])}`);
  return [name, ...changes, fixed(mergeRatio, 2)];
}

const versions = preparePeers(options.stores);
console.log([describeEnvironment(), ...[...versions].map((peer) => peer.join(" "))].join(", "));
const rows: string[][] = [];
if (options.stores.includes("titan")) rows.push(await measure("Titan", "titan"));
if (options.before) rows.push(await measure("Titan-before", "titan", options.before));
for (const peer of versions.keys()) rows.push(await measure(peer, peer));
const head = [
  "New → aged",
  "Disk, MiB",
  "CPU time to open, ms",
  "Memory to open, MiB",
  "Bytes merged per byte written",
];
console.log(`\n${table(head, rows)}`);
