/** `bench:embedded`: compares @titan/bitcask with other stores, one process per store and phase. */
import { rmSync } from "node:fs";
import { mkdtemp, rm, statfs } from "node:fs/promises";
import { join } from "node:path";
import { describeEnvironment } from "../checkout.js";
import { type Arguments, parseArguments, USAGE } from "./arguments.js";
import { isPeer } from "./engines/engine.js";
import { preparePeers } from "./peers.js";
import { BenchmarkRun } from "./run.js";
import { toMarkdown } from "./table.js";

/** Linux's statfs(2) reports this for a file system in memory, where an fsync does nothing. */
const TMPFS_MAGIC = 0x01021994;

async function benchmark(options: Arguments): Promise<number> {
  if ((await statfs(options.directory)).type === TMPFS_MAGIC) {
    console.error(`${options.directory} is in memory; use --directory to choose one on a disk`);
    return 2;
  }
  const peers = preparePeers(options.stores);
  const stores = options.stores.filter((store) => !isPeer(store) || peers.has(store));
  const versions = [...peers].map((peer) => peer.join(" "));
  console.log([describeEnvironment(), `seed ${options.seed}`, ...versions].join(", "));
  const directory = await mkdtemp(join(options.directory, "titan-bench-"));
  const interrupted = (): never => {
    rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
    process.exit(130);
  };
  process.once("SIGINT", interrupted).once("SIGTERM", interrupted);
  try {
    const outcome = await new BenchmarkRun(options, stores, directory).run();
    console.log(`\n${toMarkdown(options, outcome)}`);
    return outcome.failures.length === 0 ? 0 : 1;
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

function checkedArguments(): Arguments | undefined {
  try {
    return parseArguments(process.argv.slice(2));
  } catch (error) {
    console.error(`${error instanceof Error ? error.message : String(error)}\n\n${USAGE}`);
    return undefined;
  }
}

if (process.argv.includes("--help")) {
  console.log(USAGE);
} else {
  const options = checkedArguments();
  process.exitCode = options === undefined ? 2 : await benchmark(options);
}
