/** Writes and deletes keys in steps, so that no delayed or repeated call undoes a later step. */

import type { NodeCapacity, RestoredKey, RestoreStep } from "@titan/proto";
import type { ClusterCalls } from "../model/cluster-calls.js";
import { isClientError } from "../model/connection.js";
import { mismatch } from "../model/errors.js";
import { checksumOf } from "../model/manifest.js";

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
const FENCES_IN_FLIGHT = 16;
/** A fence at this position only reads. */
const UNSTARTED = { run: 0, step: 0 };
/** The low part of a run is random, which orders writers that open at the same time. */
const RUN_SPACING = 2 ** 24;

/** The keyspaces of a live restore. Each has its own ID, so restores that share one are ordered. */
type Scope = readonly { readonly name: string; readonly isQuorum: boolean }[];
type Fenced = readonly { readonly restoreId: string; readonly isQuorum: boolean }[];
type Nodes = readonly Pick<NodeCapacity, "status">[];
type Position = Omit<RestoreStep, "restoreId"> & { readonly restoreId?: string };

export class SteppedWriter {
  readonly #calls: ClusterCalls;
  readonly #limits: BatchLimits;
  readonly #fenced: Fenced;
  /** Without a `restoreId`, each keyspace has its own. */
  #at: Position;

  private constructor(calls: ClusterCalls, limits: BatchLimits, at: Position, fenced: Fenced) {
    this.#calls = calls;
    this.#limits = limits;
    this.#at = at;
    this.#fenced = fenced;
  }

  /** Fails where {@link open} would, and takes over from nobody. */
  static async check(calls: ClusterCalls): Promise<void> {
    await fence(calls, [{ restoreId: restoreIdOf(""), isQuorum: false }], UNSTARTED);
  }

  /**
   * Takes over from all earlier writers of these keyspaces, whose writes to them fail from then on.
   * @throws BackupError `BACKUP_MISMATCH` for an older release; ClientError
   */
  static async open(calls: ClusterCalls, scope: Scope, nodes: Nodes = []): Promise<SteppedWriter> {
    const fenced = scope.map(({ name, isQuorum }) => ({ restoreId: restoreIdOf(name), isQuorum }));
    const highest = await fence(calls, fenced, UNSTARTED);
    const run =
      (Math.floor(highest / RUN_SPACING) + 1) * RUN_SPACING + calls.random.nextInt(RUN_SPACING);
    const at = { run, step: 0 };
    await fence(calls, fenced, at);
    return new SteppedWriter(calls, await limitsOf(calls, nodes), at, fenced);
  }

  /** For a caller that chooses its own ID and runs. The first step is the one after `at`. */
  static async after(
    calls: ClusterCalls,
    at: RestoreStep,
    nodes: Nodes = [],
  ): Promise<SteppedWriter> {
    const fenced = [{ restoreId: at.restoreId, isQuorum: false }];
    return new SteppedWriter(calls, await limitsOf(calls, nodes), at, fenced);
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
    const position = this.#next();
    const inFlight: Promise<{ readonly kept: number }>[] = [];
    let kept = 0;
    try {
      for await (const { keyspace, keys: all } of changes) {
        const at = { ...position, restoreId: position.restoreId ?? restoreIdOf(keyspace) };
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

  /** Makes the cluster refuse the steps so far. @returns false if another writer has taken over */
  async fence(): Promise<boolean> {
    return (await fence(this.#calls, this.#fenced, this.#next())) <= this.#at.run;
  }

  #next(): Position {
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

function restoreIdOf(keyspace: string): string {
  return checksumOf([keyspace]).slice(0, 16);
}

/** What every node accepts, since any may receive a batch. */
async function limitsOf(calls: ClusterCalls, nodes: Nodes): Promise<BatchLimits> {
  const statuses = [await calls.read("getStatus", {}), ...nodes.map(({ status }) => status)];
  const all = [BATCH, ...statuses.flatMap((status) => status?.limits ?? [])];
  return {
    batchBytes: Math.min(...all.map(({ batchBytes }) => batchBytes)),
    batchOperations: Math.min(...all.map(({ batchOperations }) => batchOperations)),
  };
}

/** @returns the highest run in any of the keyspaces */
async function fence(calls: ClusterCalls, scope: Fenced, position: Position): Promise<number> {
  const raise = async (restoreId: string, quorum = false): Promise<number> => {
    const at = { ...position, restoreId };
    return (await calls.write("fenceSteps", { at, quorum })).highestRun;
  };
  try {
    let highest = 0;
    for (let from = 0; from < scope.length; from += FENCES_IN_FLIGHT) {
      const some = scope.slice(from, from + FENCES_IN_FLIGHT);
      highest = Math.max(highest, ...(await Promise.all(some.map((one) => raise(one.restoreId)))));
    }
    // One quorum fence serves all keyspaces, once their steps are raised.
    const quorum = scope.find(({ isQuorum }) => isQuorum);
    if (quorum !== undefined && position !== UNSTARTED) await raise(quorum.restoreId, true);
    return highest;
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
