/** A read-only transaction that starts again if its snapshot is lost. */
import { classifyError, type RunOptions, type TransactionOptions } from "@titan/kv-common";

const ATTEMPTS = 3;

interface Transacting<Tx> {
  transaction<Result>(
    work: (tx: Tx) => Promise<Result>,
    options: TransactionOptions,
  ): Promise<Result>;
}

export async function readSnapshot<Tx, Result>(
  store: Transacting<Tx>,
  work: (tx: Tx) => Promise<Result>,
  options: RunOptions,
): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await store.transaction(work, { ...options, readOnly: true });
    } catch (error) {
      // A snapshot is lost if the process that owns a shared store exits, or if the replicas that
      // hold the snapshot exit.
      const isLost = classifyError(error).kind === "compacted";
      if (!isLost || attempt === ATTEMPTS) throw error;
    }
  }
}
