import { openStore } from "../../engine/open/open-store.js";
import { isBitcaskError } from "../../model/errors.js";
import type { ResolvedOptions } from "../../model/options.js";

/**
 * Builds the disk index of a restored or repaired store, which a read-only opening cannot do.
 * The store is complete without it, so a failure is only a warning.
 * @returns the warnings
 */
export async function buildIndex(directory: string, options: ResolvedOptions): Promise<string[]> {
  const overrides = {
    index: "disk",
    readOnly: false,
    createIfMissing: false,
    autoMerge: false,
  } as const;
  try {
    const store = await openStore(directory, { ...options, ...overrides });
    await store.close();
    return [];
  } catch (error) {
    if (!isBitcaskError(error)) throw error;
    return [
      `the disk index will be built by repair or when the store is next opened for writing: ${error.message}`,
    ];
  }
}
