/** Implements `clear()` for the adapters, which select the keys to delete with their own scan. */
import { deleteInBatches } from "../engine/write/range-deletion.js";
import type { BatchOperation, WriteOptions } from "../model/options.js";
import { type Bitcask, queueOf } from "./bitcask.js";

interface DeleteKeysOptions extends WriteOptions {
  /**
   * The maximum size of a batch. Pass the store's `maxBatchBytes` if that is set. @default 1 MiB
   */
  readonly maxBatchBytes?: number | undefined;
}

/** An upper bound of the bytes that a delete takes in a batch besides its key. */
const RECORD_OVERHEAD_BYTES = 64;
const BATCH_BYTES = 1024 * 1024;

/** Deletes the keys of a scan. A key that another user of the store puts meanwhile may be deleted. */
export async function deleteKeys(
  store: Pick<Bitcask, "batch" | "merge">,
  keys: AsyncIterable<Uint8Array>,
  { sync, maxBatchBytes = BATCH_BYTES }: DeleteKeysOptions,
): Promise<void> {
  const limit = Math.min(BATCH_BYTES, maxBatchBytes);
  const operations: BatchOperation[] = [];
  const batch = async (maxKeys: number): Promise<number> => {
    await store.batch(operations.slice(0, maxKeys), { sync });
    return operations.splice(0, maxKeys).length;
  };
  const maxKeys = Math.ceil(limit / RECORD_OVERHEAD_BYTES);
  const host = { merge: () => store.merge(), queue: queueOf(store as Bitcask), maxKeys };
  await deleteInBatches(host, async (write) => {
    let bytes = 0;
    for await (const key of keys) {
      const size = key.length + RECORD_OVERHEAD_BYTES;
      if (bytes + size > limit) {
        while (operations.length > 0) await write(batch);
        bytes = 0;
      }
      operations.push({ type: "delete", key });
      bytes += size;
    }
    // An empty batch still fails in a store that is read-only or closed.
    do await write(batch);
    while (operations.length > 0);
  });
}
