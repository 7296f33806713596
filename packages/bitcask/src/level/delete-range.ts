/** Removes many keys in batches of bounded size. */
import { type Bitcask, queueOf } from "../api/bitcask.js";
import { FullDiskDeletion } from "../engine/write/full-disk-deletion.js";
import { BitcaskError, isBitcaskError } from "../model/errors.js";
import type { BatchOperation, SyncMode } from "../model/options.js";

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
  const operations: BatchOperation[] = [];
  let bytes = 0;
  let deleted = 0;
  const deletion = new FullDiskDeletion(
    { merge: () => store.merge(), queue: queueOf(store) },
    Math.ceil(limit / RECORD_OVERHEAD_BYTES),
  );
  const deleteSome = async (maxKeys: number): Promise<void> => {
    await store.batch(operations.slice(0, maxKeys), { sync });
    deleted += operations.splice(0, maxKeys).length;
  };
  const deleteAll = async (): Promise<void> => {
    do await deletion.next(deleteSome);
    while (operations.length > 0);
  };
  try {
    for await (const key of keys) {
      const size = key.length + RECORD_OVERHEAD_BYTES;
      if (operations.length > 0 && bytes + size > limit) {
        await deleteAll();
        bytes = 0;
      }
      operations.push({ type: "delete", key });
      bytes += size;
    }
    await deleteAll();
    await deletion.finish();
  } catch (error) {
    throw deleted > 0 ? partlyDeleted(error) : error;
  } finally {
    deletion.release();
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
