/** Chooses the index mode of a node's stores. Each store converts itself when it is opened. */

import { Bitcask, type IndexMode, isBitcaskError } from "@titan/bitcask";
import { reasonOf, replaceFile, syncNames } from "@titan/platform";
import type { NodeData } from "../cluster/open/setup.js";
import type { Logger } from "../model/logger.js";
import { NodeError } from "../model/node-error.js";
import { MiB } from "../model/settings/value-types.js";
import { resolveShardOptions, storeOptions } from "../shard/shard-options.js";
import { ShardDirectory } from "../shard/store/shard-directory.js";
import { pathsIn } from "./reencrypt.js";

interface IndexModeDeps extends Pick<NodeData, "directory" | "ports" | "shard" | "memory"> {
  readonly logger: Logger;
}

/** Exists in disk mode, so that a start without `--index` does not load all keys into memory. */
const MARKER_FILE = "disk-index";
const MIN_BYTES_PER_KEY = 64;
/** The lowest limit that a store accepts. */
const MIN_KEYDIR_BYTES = 4 * MiB;

/**
 * Returns the index mode to use, and records it if it has changed. The caller must hold the lock of
 * the data directory.
 * @throws NodeError if the keys may not fit in memory
 */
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

async function assertKeysFit(deps: IndexModeDeps): Promise<void> {
  const { directory, ports, memory } = deps;
  const limit = `--max-key-memory is ${(memory.keyBytes / MiB).toFixed(1)}MiB. Raise it or keep --index disk`;
  let keys = 0;
  try {
    keys += await countKeys(directory.quorumPath, deps);
    for (const path of await pathsIn(ports.fileSystem, directory.shardsPath)) {
      if (!/[\\/]\d+$/.test(path)) continue;
      const store = await new ShardDirectory(ports.fileSystem, path).findStore();
      if (store !== undefined) keys += await countKeys(store, deps);
    }
  } catch (error) {
    throw refusal(
      isBitcaskError(error) && error.code === "BITCASK_INDEX_FULL"
        ? `this node's keys do not fit: ${limit}`
        : `this node's keys cannot be counted (${reasonOf(error)}). Keep --index disk until the store is repaired or replaced`,
    );
  }
  const bytes = keys * MIN_BYTES_PER_KEY;
  if (bytes <= memory.keyBytes) return;
  throw refusal(
    `this node's ${keys} keys need at least ${(bytes / MiB).toFixed(1)}MiB, and ${limit}`,
  );
}

/** Without a usable disk index, the keys are loaded from the data files, up to the memory limit. */
async function countKeys(path: string, { ports, shard, memory }: IndexModeDeps): Promise<number> {
  const options = {
    ...storeOptions(resolveShardOptions(shard), ports),
    maxKeydirBytes: Math.max(memory.keyBytes, MIN_KEYDIR_BYTES),
  };
  const count = async (index?: IndexMode): Promise<number> => {
    await using db = await Bitcask.open(path, { ...options, readOnly: true, index });
    return db.stats().keys;
  };
  return count().catch((error: unknown) =>
    isBitcaskError(error) && error.code === "BITCASK_NOT_FOUND" ? 0 : count("memory"),
  );
}

function refusal(reason: string): NodeError {
  return new NodeError("NODE_CONFIG_INVALID", `--index memory: ${reason}; nothing was converted`);
}
