/** What the calls that use a read-only transaction on the program's behalf have in common. */
import { classifyError } from "../api/errors.js";
import type { Key, Transaction, TransactionRange } from "../api/transaction.js";
import { COUNT, type Counting, KEYS_ONLY, type RunOptions } from "../calls/collections-contract.js";

const ATTEMPTS = 3;

export type KeyReader = Pick<Transaction<unknown, Key>, "view"> & Counting;

/** Runs a transaction as read-only, and starts it again if its snapshot is lost. */
export async function readSnapshot<Result>(
  run: (options: RunOptions) => Promise<Result>,
  options: RunOptions,
): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await run({ ...options, readOnly: true });
    } catch (error) {
      // A snapshot is lost if the process that owns a shared store exits, or if the replicas that
      // hold the snapshot exit.
      const isLost = classifyError(error).kind === "compacted";
      if (!isLost || attempt === ATTEMPTS) throw error;
    }
  }
}

/** Lists a range of a snapshot without its values. */
export function keysIn(
  tx: KeyReader,
  range: TransactionRange,
): AsyncIterable<{ readonly key: Key }> {
  const hint = { [KEYS_ONLY]: true };
  return tx.view({ values: "bytes" }).entries({ ...range, ...hint });
}

export async function countKeysIn(tx: KeyReader, range: TransactionRange): Promise<number> {
  const counted = await tx[COUNT]?.(range);
  if (counted !== undefined) return counted;
  let count = 0;
  for await (const _ of keysIn(tx, range)) count += 1;
  return count;
}
