/** Opens ":memory:": an ordinary store on a file system of its own, which is loaded on demand. */
import { type FileSystem, yieldToEventLoop } from "@titan/platform";
import type { BitcaskOptions, ResolvedOptions } from "../../model/options.js";
import type { Store } from "../store.js";
import { assertNoStoreNamedMemory } from "./directory.js";
import { openStore } from "./open-store.js";

/** Merges free whole files, so small ones keep memory close to the size of the live data. */
const DATA_FILE_BYTES = 8 * 1024 * 1024;

export interface Memory {
  /** Where checkpoints go. */
  readonly disk: FileSystem;
  /** To be called once the store is closed. */
  clear(): void;
}

export async function openInMemory(
  given: BitcaskOptions,
  options: ResolvedOptions,
): Promise<[Store, Memory]> {
  await assertNoStoreNamedMemory(options.fileSystem);
  const { createMemoryPorts } = await import("@titan/platform/memory-ports");
  const { clear, ...ports } = createMemoryPorts(yieldToEventLoop);
  const store = await openStore("/:memory:", {
    ...options,
    ...ports,
    dataFileMaxBytes: given.dataFileMaxBytes ?? DATA_FILE_BYTES,
    // A value cache and a saved index would only duplicate data that is in memory already.
    valueCacheBytes: given.valueCacheBytes ?? 0,
    indexImage: false,
  });
  return [store, { disk: options.fileSystem, clear }];
}
