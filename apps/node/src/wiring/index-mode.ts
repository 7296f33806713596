/** Chooses the index mode of a node's stores. Each store converts itself when it is opened. */

import { Bitcask, type IndexMode } from "@titan/bitcask";
import { type Clock, replaceFile, syncNames } from "@titan/platform";
import type { Logger } from "../model/logger.js";
import { NodeError } from "../model/node-error.js";
import type { MemoryPlan } from "../model/settings/memory-settings.js";
import { MiB } from "../model/settings/value-types.js";
import type { NodeDirectory } from "../services/join/node-identity.js";
import { resolveShardOptions, type ShardOptions, storeOptions } from "../shard/shard-options.js";
import { ShardDirectory } from "../shard/store/shard-directory.js";
import { pathsIn } from "./reencrypt.js";
import type { StorePorts } from "./store-ports.js";

interface IndexModeDeps {
  readonly directory: NodeDirectory;
  readonly ports: StorePorts;
  readonly shard: ShardOptions;
  readonly memory: MemoryPlan;
  readonly logger: Logger;
}

/** Exists in disk mode, so that a start without `--index` does not load all keys into memory. */
const MARKER_FILE = "disk-index";
const MIN_BYTES_PER_KEY = 64;
const PROGRESS_INTERVAL_MS = 5_000;

/** The caller holds the lock of the data directory. @throws NodeError if the keys cannot fit */
export async function adoptIndexMode(
  wanted: IndexMode | undefined,
  deps: IndexModeDeps,
): Promise<IndexMode> {
  const { fileSystem } = deps.ports;
  const { path } = deps.directory;
  const marker = fileSystem.join(path, MARKER_FILE);
  const previous = (await fileSystem.stat(marker)) === undefined ? "memory" : "disk";
  if (wanted === undefined || wanted === previous) return previous;
  if (wanted === "disk") await replaceFile(fileSystem, path, MARKER_FILE, new Uint8Array(0));
  else {
    await assertKeysFit(deps);
    await fileSystem.unlink(marker);
    await syncNames(fileSystem, path);
  }
  deps.logger.info({ index: wanted }, "the index mode is set; existing stores will be converted");
  return wanted;
}

async function assertKeysFit({ directory, ports, shard, memory }: IndexModeDeps): Promise<void> {
  const { fileSystem } = ports;
  const options = storeOptions(resolveShardOptions(shard), ports);
  const countStore = async (path: string): Promise<number> => {
    await using db = await Bitcask.openReadOnly(path, options);
    return db.stats().keys;
  };
  // A store that cannot be read counts as empty. Opening it later reports the error.
  let keys = await countStore(directory.quorumPath).catch(() => 0);
  for (const path of await pathsIn(fileSystem, directory.shardsPath)) {
    if (!/[\\/]\d+$/.test(path)) continue;
    const store = await new ShardDirectory(fileSystem, path).findStore().catch(() => undefined);
    if (store !== undefined) keys += await countStore(store).catch(() => 0);
  }
  const bytes = keys * MIN_BYTES_PER_KEY;
  if (bytes <= memory.keyBytes) return;
  throw new NodeError(
    "NODE_CONFIG_INVALID",
    `--index memory: this node's ${keys} keys need at least ${(bytes / MiB).toFixed(1)}MiB, and --max-key-memory is ${(memory.keyBytes / MiB).toFixed(1)}MiB. Raise it or keep --index disk; nothing was converted`,
  );
}

/** Logs the progress of a store that is slow to open, as in a conversion. */
export function progressLogger(
  clock: Clock,
  logger: Logger,
  store: object,
): (progress: { readonly loadedBytes: number; readonly totalBytes: number }) => void {
  let loggedMs = clock.monotonicMs();
  return ({ loadedBytes, totalBytes }) => {
    if (clock.monotonicMs() - loggedMs < PROGRESS_INTERVAL_MS || loadedBytes >= totalBytes) return;
    loggedMs = clock.monotonicMs();
    const percent = Math.floor((100 * loadedBytes) / totalBytes);
    logger.info({ ...store, percent }, "building a key index");
  };
}
