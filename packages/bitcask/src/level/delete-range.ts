/** Removes many keys in batches of bounded size. */
import type { Bitcask } from "../bitcask.js";
import type { BatchOperation, SyncMode } from "../options.js";
import { isOutOfSpace } from "../system/io-errors.js";

export interface DeleteRangeOptions {
  /** @default the store's */
  readonly sync?: SyncMode | undefined;
  /** Most bytes of one batch; the store's `maxBatchBytes`, when that is set. @default 1 MiB */
  readonly maxBatchBytes?: number | undefined;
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
  for await (const key of keys) {
    const size = key.length + RECORD_OVERHEAD_BYTES;
    if (operations.length > 0 && bytes + size > limit) {
      mergeCount += await deleteAll(store, operations, sync);
      operations = [];
      bytes = 0;
    }
    operations.push({ type: "delete", key });
    bytes += size;
  }
  mergeCount += await deleteAll(store, operations, sync);
  // Earlier merges had to keep the tombstones, which would never trigger a merge by themselves.
  if (mergeCount > 0) await mergeWhatFits(store);
}

/**
 * On a full disk: deletes in smaller batches as many as there is room for, merges, and goes on.
 * @returns how often it merged
 */
async function deleteAll(
  store: Bitcask,
  operations: readonly BatchOperation[],
  sync: SyncMode | undefined,
): Promise<number> {
  let mergeCount = 0;
  let done = 0;
  let count = operations.length;
  let doneAtMerge: number | undefined;
  do {
    try {
      await store.batch(operations.slice(done, done + count), { sync });
      done += count;
    } catch (error) {
      if (!isOutOfSpace(error)) throw error;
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
