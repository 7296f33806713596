/** Writes and deletes keys in steps, so that no delayed or repeated call undoes a later step. */

import type { RestoredKey, RestoreStep } from "@titan/proto";
import { isClientError } from "../errors.js";
import type { ClusterCalls } from "./cluster-calls.js";
import { mismatch } from "./errors.js";

/** Keys of one keyspace, in any number. A key without values is deleted. */
export interface KeyChanges {
  readonly keyspace: string;
  readonly keys: readonly RestoredKey[];
}

interface BatchLimits {
  readonly batchBytes: number;
  readonly batchOperations: number;
}

const BATCH: BatchLimits = { batchBytes: 512 * 1024, batchOperations: 2048 };
const BATCHES_IN_FLIGHT = 4;
/** The low part of a run is random, which orders writers that open at the same time. */
const RUN_SPACING = 2 ** 24;

export class SteppedWriter {
  readonly #calls: ClusterCalls;
  readonly #limits: BatchLimits;
  #at: RestoreStep;

  private constructor(calls: ClusterCalls, limits: BatchLimits, at: RestoreStep) {
    this.#calls = calls;
    this.#limits = limits;
    this.#at = at;
  }

  /** Fails where {@link open} would, and takes over from nobody. */
  static async check(calls: ClusterCalls, restoreId: string): Promise<void> {
    await fence(calls, { restoreId, run: 0, step: 0 });
  }

  /**
   * Takes over from all earlier writers with this ID, whose writes fail from then on.
   * @throws BackupError `BACKUP_MISMATCH` for an older release; ClientError
   */
  static async open(calls: ClusterCalls, restoreId: string): Promise<SteppedWriter> {
    const highest = await fence(calls, { restoreId, run: 0, step: 0 });
    const run =
      (Math.floor(highest / RUN_SPACING) + 1) * RUN_SPACING + calls.random.nextInt(RUN_SPACING);
    const at = { restoreId, run, step: 0 };
    await fence(calls, at);
    return SteppedWriter.after(calls, at);
  }

  /** For a caller that chooses its own runs. The first step is the one after `at`. */
  static async after(calls: ClusterCalls, at: RestoreStep): Promise<SteppedWriter> {
    const { limits = BATCH } = await calls.read("getStatus", {});
    const batchBytes = Math.min(BATCH.batchBytes, limits.batchBytes);
    const batchOperations = Math.min(BATCH.batchOperations, limits.batchOperations);
    return new SteppedWriter(calls, { batchBytes, batchOperations }, at);
  }

  /**
   * Writes one step, in concurrent batches. It must not give a key two different states, and the
   * next step may begin only once it has succeeded. After a failure, write it again.
   * @returns how many keys were kept because of `onlyAbsent`
   * @throws ClientError; see {@link isSuperseded}
   */
  async step(
    changes: Iterable<KeyChanges> | AsyncIterable<KeyChanges>,
    { onlyAbsent = false }: { readonly onlyAbsent?: boolean } = {},
  ): Promise<number> {
    const at = this.#next();
    const inFlight: Promise<{ readonly kept: number }>[] = [];
    let kept = 0;
    try {
      for await (const { keyspace, keys: all } of changes) {
        for (const keys of inBatches(all, this.#limits)) {
          const write = this.#calls.write("writeStep", { at, keyspace, keys, onlyAbsent });
          write.catch(() => {});
          if (inFlight.push(write) >= BATCHES_IN_FLIGHT)
            kept += (await inFlight.shift())?.kept ?? 0;
        }
      }
      for (const answer of await Promise.all(inFlight)) kept += answer.kept;
      return kept;
    } finally {
      await Promise.allSettled(inFlight);
    }
  }

  /** Makes all shards refuse the steps so far. @returns false if another writer has taken over */
  async fence(): Promise<boolean> {
    return (await fence(this.#calls, this.#next())) === this.#at.run;
  }

  #next(): RestoreStep {
    this.#at = { ...this.#at, step: this.#at.step + 1 };
    return this.#at;
  }
}

/** Whether a write failed because another writer has taken over. */
export function isSuperseded(error: unknown): boolean {
  return isClientError(error) && error.metadata["restore"] === "superseded";
}

export function bytesOf({ key, values }: RestoredKey): number {
  return values.reduce((sum, { value }) => sum + value.length, key.length);
}

async function fence(calls: ClusterCalls, at: RestoreStep): Promise<number> {
  try {
    return (await calls.write("fenceSteps", { at })).highestRun;
  } catch (error) {
    if (!isClientError(error) || error.code !== "CLIENT_UNIMPLEMENTED") throw error;
    throw mismatch("this cluster runs an older release, which cannot do this: upgrade every node");
  }
}

function* inBatches(all: readonly RestoredKey[], limits: BatchLimits): Generator<RestoredKey[]> {
  let keys: RestoredKey[] = [];
  let bytes = 0;
  for (const one of all) {
    const size = bytesOf(one);
    const isFull = keys.length >= limits.batchOperations || bytes + size > limits.batchBytes;
    if (isFull && keys.length > 0) {
      yield keys;
      keys = [];
      bytes = 0;
    }
    keys.push(one);
    bytes += size;
  }
  if (keys.length > 0) yield keys;
}
