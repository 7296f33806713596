/** `bench:embedded`: compares @titan/bitcask with other stores, one process per store and phase. */
import { statfsSync } from "node:fs";
import { describeEnvironment } from "../checkout.js";
import { createDataDirectory, readArguments } from "../command.js";
import { parseArguments, USAGE } from "./arguments.js";
import { isPeer } from "./engines/engine.js";
import { preparePeers } from "./peers.js";
import { BenchmarkRun } from "./run.js";
import { toMarkdown } from "./table.js";

/** Linux's statfs(2) reports this for a file system in memory, where an fsync does nothing. */
const TMPFS_MAGIC = 0x01021994;

const options = readArguments(USAGE, parseArguments);
const directory = createDataDirectory(options.directory);
if (statfsSync(directory).type === TMPFS_MAGIC) {
  console.error(`${options.directory} is in memory; use --directory to choose one on a disk`);
  process.exit(2);
}
const peers = preparePeers(options.stores);
const stores = options.stores.filter((store) => !isPeer(store) || peers.has(store));
const versions = [...peers].map((peer) => peer.join(" "));
console.log([describeEnvironment(), `seed ${options.seed}`, ...versions].join(", "));
const outcome = await new BenchmarkRun({ ...options, stores, directory }).run();
console.log(`\n${toMarkdown(options, outcome)}`);
process.exitCode = outcome.failures.length === 0 ? 0 : 1;
