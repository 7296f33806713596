/** Removes many keys in batches of bounded size. */
import type { Bitcask } from "../bitcask.js";
import { BitcaskError, isBitcaskError } from "../errors.js";
import type { BatchOperation, SyncMode } from "../options.js";
import { isOutOfSpace } from "../system/io-errors.js";

export interface DeleteRangeOptions {
  /** @default the store's */
  readonly sync?: SyncMode | undefined;
  /** Most bytes of one batch; the store's `maxBatchBytes`, when that is set. @default 1 MiB */
  readonly maxBatchBytes?: number | undefined;
}

interface Progress {
  hasDeleted: boolean;
}

/** An upper bound of the bytes that a delete takes in a batch besides its key. */
const RECORD_OVERHEAD_BYTES = 64;
const BATCH_BYTES = 1024 * 1024;

/**
 * Deletes the keys of a scan. Not atomic: each batch is, and a crash or an error may leave keys
 * behind. A key put meanwhile may be deleted when it was there as the scan sees it.
 */
export async function deleteRange(
  store: Bitcask,
  keys: AsyncIterable<Uint8Array>,
  { sync, maxBatchBytes = BATCH_BYTES }: DeleteRangeOptions = {},
): Promise<void> {
  const limit = Math.min(BATCH_BYTES, maxBatchBytes);
  let operations: BatchOperation[] = [];
  let bytes = 0;
  let mergeCount = 0;
  const progress: Progress = { hasDeleted: false };
  try {
    for await (const key of keys) {
      const size = key.length + RECORD_OVERHEAD_BYTES;
      if (operations.length > 0 && bytes + size > limit) {
        mergeCount += await deleteAll(store, operations, sync, progress);
        operations = [];
        bytes = 0;
      }
      operations.push({ type: "delete", key });
      bytes += size;
    }
    mergeCount += await deleteAll(store, operations, sync, progress);
    // Earlier merges had to keep the tombstones, which would never trigger a merge by themselves.
    if (mergeCount > 0) await mergeWhatFits(store);
  } catch (error) {
    throw progress.hasDeleted ? partlyDeleted(error) : error;
  }
}

/** Gives the outcome "unknown" to a failure after other keys of the same call were deleted. */
export function partlyDeleted(cause: unknown): unknown {
  if (!isBitcaskError(cause)) return cause;
  const message = `${cause.message} (other keys of the same call were deleted)`;
  return new BitcaskError({
    code: cause.code,
    message,
    file: cause.file,
    cause,
    outcome: "unknown",
  });
}

/**
 * On a full disk: deletes in smaller batches as many as there is room for, merges, and goes on.
 * @returns how often it merged
 */
async function deleteAll(
  store: Bitcask,
  operations: readonly BatchOperation[],
  sync: SyncMode | undefined,
  progress: Progress,
): Promise<number> {
  let mergeCount = 0;
  let done = 0;
  let count = operations.length;
  let doneAtMerge: number | undefined;
  do {
    try {
      await store.batch(operations.slice(done, done + count), { sync });
      done += count;
      progress.hasDeleted ||= count > 0;
    } catch (error) {
      // An adapter that was given an open store does not know its maximum batch size.
      const isTooLarge = isBitcaskError(error) && error.code === "BITCASK_BATCH_TOO_LARGE";
      if (!isOutOfSpace(error) && !(isTooLarge && count > 1)) throw error;
      count = Math.floor(count / 2);
      if (count > 0) continue;
      if (done === doneAtMerge) throw error;
      await mergeWhatFits(store);
      mergeCount += 1;
      doneAtMerge = done;
      count = operations.length - done;
    }
  } while (done < operations.length);
  return mergeCount;
}

async function mergeWhatFits(store: Bitcask): Promise<void> {
  try {
    await store.merge();
  } catch (error) {
    if (!isOutOfSpace(error)) throw error;
  }
}
