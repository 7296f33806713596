/**
 * Writes and deletes keys in numbered steps, so that no delayed or repeated call undoes a later
 * step.
 *
 * For example, step 4 puts a key, and step 5 deletes it. If a duplicate of the put arrives
 * afterwards, the shard refuses it, because it has seen a higher step. A *fence* raises that
 * position without writing keys. Steps belong to a *run*, whose number is above those of all
 * earlier restores of the same keyspaces.
 */

import { PageGrowth } from "@titan/platform";
import type { FenceStepsResponse, NodeCapacity, RestoredKey, RestoreStep } from "@titan/proto";
import type { ClusterCalls } from "../model/cluster-calls.js";
import { isClientError } from "../model/connection.js";
import { checksumOf } from "../model/manifest.js";

/** Any number of keys of one keyspace. A key without values is deleted. */
export interface KeyChanges {
  readonly keyspace: string;
  readonly keys: readonly RestoredKey[];
  /** Called once these keys, and all before them in the step, are written. */
  readonly onWritten?: () => Promise<void>;
}

interface BatchLimits {
  readonly batchBytes: number;
  readonly batchOperations: number;
}

export const BATCH: BatchLimits = { batchBytes: 512 * 1024, batchOperations: 2048 };
/** A distant cluster is sent more batches at a time. */
export const BATCHES_IN_FLIGHT = { near: 4, most: 16 };
const FENCES_IN_FLIGHT = 16;
/** A fence at this position changes nothing, and only reads the highest run. */
const UNSTARTED = { run: 0, step: 0 };
/**
 * The low bits of a run number are random, so that writers that open at the same time get different
 * runs.
 */
const RUN_SPACING = 2 ** 24;

/**
 * The keyspaces of a restore. Each has its own restore ID, so restores that share a keyspace are
 * ordered.
 */
export type Scope = readonly { readonly name: string; readonly quorum?: object | undefined }[];
type Fenced = readonly { readonly restoreId: string; readonly isQuorum: boolean }[];
type Nodes = readonly Pick<NodeCapacity, "status">[];
export type Position = Omit<RestoreStep, "restoreId"> & { readonly restoreId?: string };

export class SteppedWriter {
  /** A replica that has not confirmed the takeover, and may have quorum writes of an earlier run. */
  unfencedNode: string | undefined;
  readonly #calls: ClusterCalls;
  readonly #limits: BatchLimits;
  readonly #fenced: Fenced;
  /** The current position. If it has no `restoreId`, each keyspace uses its own. */
  #at: Position;

  private constructor(calls: ClusterCalls, limits: BatchLimits, at: Position, fenced: Fenced) {
    this.#calls = calls;
    this.#limits = limits;
    this.#at = at;
    this.#fenced = fenced;
  }

  /** Makes the same checks as {@link open}, without taking over from another writer. */
  static async check(calls: ClusterCalls): Promise<FenceStepsResponse> {
    return fence(calls, [{ restoreId: restoreIdOf(""), isQuorum: false }], UNSTARTED);
  }

  /**
   * Takes over from all earlier writers of these keyspaces, whose writes to them fail from then on.
   * @param resumed continues an interrupted run instead, which takes over from no other restore
   * @throws ClientError
   */
  static async open(
    calls: ClusterCalls,
    scope: Scope,
    nodes: Nodes = [],
    resumed?: Position,
  ): Promise<SteppedWriter> {
    const [fenced, limits] = [fencedOf(scope), await limitsOf(calls, nodes)];
    if (resumed !== undefined) return new SteppedWriter(calls, limits, resumed, fenced);
    const highest = await SteppedWriter.highestRun(calls, scope);
    const run =
      (Math.floor(highest / RUN_SPACING) + 1) * RUN_SPACING + calls.random.nextInt(RUN_SPACING);
    const writer = new SteppedWriter(calls, limits, { run, step: 0 }, fenced);
    const { unfencedNode } = await fence(calls, fenced, writer.position);
    if (highest > 0) writer.unfencedNode = unfencedNode;
    return writer;
  }

  /** The run of the latest restore of any of these keyspaces, or 0. */
  static async highestRun(calls: ClusterCalls, scope: Scope): Promise<number> {
    return (await fence(calls, fencedOf(scope), UNSTARTED)).highestRun;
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

  get position(): Position {
    return this.#at;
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
    const [calls, limits, position] = [this.#calls, this.#limits, this.#next()];
    let kept = 0;
    async function* writes(): AsyncGenerator<Write> {
      for await (const { keyspace, keys: all, onWritten } of changes) {
        const at = { ...position, restoreId: position.restoreId ?? restoreIdOf(keyspace) };
        const batches = [...inBatches(all, limits)];
        for (const keys of batches) {
          const request = { at, keyspace, keys, onlyAbsent, ordered: true };
          const send = () => calls.write("writeStep", request).then((one) => (kept += one.kept));
          const bytes = keys.reduce((sum, key) => sum + bytesOf(key), 0);
          yield { send, bytes, onWritten: keys === batches.at(-1) ? onWritten : undefined };
        }
      }
    }
    await sendAll(calls, writes());
    return kept;
  }

  /** Makes the cluster refuse the steps so far. @returns false if another writer has taken over */
  async fence(): Promise<boolean> {
    return (await fence(this.#calls, this.#fenced, this.#next())).highestRun <= this.#at.run;
  }

  #next(): Position {
    this.#at = { ...this.#at, step: this.#at.step + 1 };
    return this.#at;
  }
}

interface Write {
  readonly send: () => Promise<unknown>;
  readonly bytes: number;
  readonly onWritten: KeyChanges["onWritten"] | undefined;
}

/**
 * Sends a few writes at a time, and reports them in order. No write is in flight when the promise
 * settles.
 */
async function sendAll(
  { clock, isNear }: ClusterCalls,
  writes: AsyncIterable<Write>,
): Promise<void> {
  const { near, most } = BATCHES_IN_FLIGHT;
  const growth = new PageGrowth(clock, BATCH.batchBytes, isNear ? 1 : most / near);
  const inFlight: Promise<Write>[] = [];
  const settleOldest = async () => (await inFlight.shift())?.onWritten?.();
  try {
    for await (const write of writes) {
      const sent = growth.step(write.send, () => growth.pages * write.bytes).then(() => write);
      sent.catch(() => {});
      inFlight.push(sent);
      while (inFlight.length >= near * growth.pages) await settleOldest();
    }
    while (inFlight.length > 0) await settleOldest();
  } finally {
    await Promise.allSettled(inFlight);
  }
}

/** Whether a write failed because another writer has taken over. */
export function isSuperseded(error: unknown): boolean {
  return isClientError(error) && error.metadata["restore"] === "superseded";
}

export function bytesOf({ key, values }: RestoredKey): number {
  return values.reduce((sum, { value }) => sum + value.length, key.length);
}

function fencedOf(scope: Scope): Fenced {
  return scope.map(({ name, quorum }) => ({ restoreId: restoreIdOf(name), isQuorum: !!quorum }));
}

function restoreIdOf(keyspace: string): string {
  return checksumOf([keyspace]).slice(0, 16);
}

/** The batch limits that all nodes accept, since any node may receive a batch. */
async function limitsOf(calls: ClusterCalls, nodes: Nodes): Promise<BatchLimits> {
  const statuses = [await calls.read("getStatus", {}), ...nodes.map(({ status }) => status)];
  const all = [BATCH, ...statuses.flatMap((status) => status?.limits ?? [])];
  return {
    batchBytes: Math.min(...all.map(({ batchBytes }) => batchBytes)),
    batchOperations: Math.min(...all.map(({ batchOperations }) => batchOperations)),
  };
}

/** @returns the last answer, with the highest run in any of the keyspaces */
async function fence(calls: ClusterCalls, scope: Fenced, position: Position) {
  let result: FenceStepsResponse = { highestRun: 0 };
  const raise = async (restoreId: string, quorum = false): Promise<void> => {
    const answer = await calls.write("fenceSteps", { at: { ...position, restoreId }, quorum });
    result = { ...answer, highestRun: Math.max(result.highestRun, answer.highestRun) };
  };
  for (let from = 0; from < scope.length; from += FENCES_IN_FLIGHT)
    await Promise.all(
      scope.slice(from, from + FENCES_IN_FLIGHT).map((one) => raise(one.restoreId)),
    );
  // One quorum fence serves all keyspaces, once their steps are raised.
  const quorum = scope.find(({ isQuorum }) => isQuorum);
  if (quorum !== undefined && position !== UNSTARTED) await raise(quorum.restoreId, true);
  return result;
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
