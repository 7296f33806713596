/** `bench:everyday`: the embedded store with JSON values and its defaults, beside its peers. */
import { mkdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { describeEnvironment, PEERS_DIRECTORY, ROOT, toCheckout } from "../checkout.js";
import { createDataDirectory, positive, readFlags } from "../command.js";
import { preparePeers } from "../embedded/peers.js";
import { fixed, formatRate, median, table } from "../figures.js";
import { runJob } from "../processes.js";
import type { Job } from "./worker.js";

const USAGE = `npm run bench:everyday -- [options]
  --before dir     also measure another built checkout
  --rounds n       number of interleaved rounds; medians are reported [3]
  --seconds s      duration of one measurement [1]
  --directory d    data directory, on the disk to measure [the temporary directory]`;
const PEERS = ["lmdb", "classic-level", "node:sqlite"] as const;
const PROCESS = "A process that opens, gets and closes";
const PROCESSES_PER_ROUND = 5;

const options = readFlags(USAGE, {
  before: (given) => given && toCheckout(given),
  rounds: (given = "3") => positive("rounds", given, "integer"),
  seconds: (given = "1") => positive("seconds", given),
  directory: (given = tmpdir()) => given,
});
const ms = options.seconds * 1_000;
const root = createDataDirectory(options.directory);

function subjectOf(name: string, store: Job["store"], checkout = ROOT) {
  const directory = join(root, name.replace(":", "-"));
  const library = pathToFileURL(join(checkout, "packages/bitcask/dist/index.js")).href;
  const samples = new Map<string, number[]>();
  mkdirSync(directory);
  return {
    name,
    samples,
    add: (row: string, rate: number) => samples.set(row, [...(samples.get(row) ?? []), rate]),
    async run(step: Job["step"]): Promise<Record<string, number>> {
      const job: Job = { store, step, directory, library, peers: PEERS_DIRECTORY, ms };
      const worker = join(import.meta.dirname, "worker.js");
      const { results, ending } = await runJob(worker, job, ["--no-warnings"]);
      if (results.length === 0) throw new Error(`${name}: ${step} failed, ${ending}`);
      return results[0] as Record<string, number>;
    },
  };
}

const versions = preparePeers(PEERS);
console.log([describeEnvironment(), ...[...versions].map((peer) => peer.join(" "))].join(", "));
const titan = subjectOf("Titan", "titan");
const before = options.before ? [subjectOf("Titan-before", "titan", options.before)] : [];
const peers = PEERS.filter((peer) => versions.has(peer)).map((peer) => subjectOf(peer, peer));
const subjects = [titan, ...before, ...peers];
for (const subject of subjects) await subject.run("load");
for (let round = 0; round < options.rounds; round += 1) {
  const order = round % 2 === 0 ? subjects : subjects.toReversed();
  for (const subject of order) {
    for (const [row, rate] of Object.entries(await subject.run("rates"))) subject.add(row, rate);
  }
  for (let turn = 0; turn < PROCESSES_PER_ROUND; turn += 1) {
    for (const subject of order) {
      const startedAt = performance.now();
      await subject.run("once");
      subject.add(PROCESS, 1_000 / (performance.now() - startedAt));
    }
  }
}
const rows = [...titan.samples.keys()].map((row) => {
  const rateOf = ({ samples }: typeof titan): number => median(samples.get(row) ?? []);
  const best = Math.max(...peers.map(rateOf).filter(Number.isFinite));
  return [row, ...subjects.map(rateOf).map(formatRate), fixed(rateOf(titan) / best, 2)];
});
const head = ["Workload", ...subjects.map(({ name }) => name), "Titan ÷ best peer"];
console.log(`\n${table(head, rows)}`);
