/**
 * Deletes many keys in batches, even on a full disk. Each batch is atomic, but the whole is not.
 *
 * A deletion needs space for its tombstones. If a batch of 1,000 keys does not fit, it is tried with
 * 500, then 250, and so on. If not even one key fits, a merge frees the space of the keys that have
 * been deleted so far, and the deletion continues with full batches.
 */
import { BitcaskError, isBitcaskError } from "../../model/errors.js";
import { isOutOfSpace, unlessFull } from "../../model/system/io-errors.js";
import type { WriteQueue } from "./write-queue.js";

interface DeletionHost {
  merge(): Promise<unknown>;
  /** Absent for a store from another copy of this package. */
  readonly queue: WriteQueue | undefined;
  /** The maximum number of keys in a batch. */
  readonly maxKeys: number;
  /** The message of a failure that came after some keys were deleted. */
  describe?(message: string, deleted: number): string;
}

/** Deletes the next keys, up to a limit. @returns how many */
type Batch = (maxKeys: number) => Promise<number>;

/**
 * Runs `walk`, which passes each batch to `write`. On a full disk, `write` deletes in smaller batches
 * as many keys as there is room for, merges, and goes on.
 * @returns how many keys were deleted
 * @throws BitcaskError `BITCASK_DISK_FULL` if not even a merge makes room for one key
 */
export async function deleteInBatches(
  host: DeletionHost,
  walk: (write: (batch: Batch) => Promise<void>) => Promise<void>,
): Promise<number> {
  const { queue } = host;
  let keys = host.maxKeys;
  let deleted = 0;
  let hasMerged = false;
  /** Set once the disk was found full. */
  let releaseSpace: (() => void) | undefined;
  const merge = (): Promise<void> => unlessFull(host.merge(), () => Promise.resolve());
  const write = async (batch: Batch): Promise<void> => {
    const attempt = (): Promise<number> => batch(keys);
    for (let mayMerge = true; ;) {
      try {
        deleted += await (queue && releaseSpace ? queue.first(attempt) : attempt());
        return;
      } catch (error) {
        // An adapter that was given an open store does not know its maximum batch size.
        const isTooLarge = isBitcaskError(error) && error.code === "BITCASK_BATCH_TOO_LARGE";
        const isFull = isOutOfSpace(error);
        if (isFull) releaseSpace ??= queue?.claimSpace();
        if ((isFull || isTooLarge) && keys > 1) {
          keys = Math.floor(keys / 2);
          continue;
        }
        if (!isFull || !mayMerge) throw error;
      }
      mayMerge = false;
      hasMerged = true;
      await merge();
      keys = host.maxKeys;
    }
  };
  try {
    await walk(write);
    // Merge once more. The earlier merges had to keep the tombstones, and those alone would never
    // trigger a merge.
    if (hasMerged) await merge();
    return deleted;
  } catch (error) {
    if (deleted === 0 || !isBitcaskError(error)) throw error;
    throw partlyDeleted(error, host.describe?.(error.message, deleted));
  } finally {
    releaseSpace?.();
  }
}

/** Gives the outcome "unknown" to a failure after other keys of the same call were deleted. */
export function partlyDeleted(
  cause: BitcaskError,
  message = `${cause.message} (other keys of the same call were deleted)`,
): BitcaskError {
  const { code, file } = cause;
  return new BitcaskError({ code, message, file, cause, outcome: "unknown" });
}
