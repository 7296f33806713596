/**
 * Opens and removes this node's replicas to match the cluster map.
 *
 * For example, the map records a move of shard 7 from node 1 to node 4. Node 4 opens an empty
 * replica, which Raft fills. When the map no longer lists node 1, that node confirms that it has
 * also left the Raft group, and only then deletes its replica.
 *
 * Work on one shard is serial, and failures are retried with backoff.
 */

import { KeyTurns } from "@titan/kv-common";
import { backoffMs, equalJitterMs, type Random } from "@titan/platform";
import { type ClusterMap, holdersOf } from "../../model/map/cluster-map.js";
import type { OpenShardReplica } from "../../shard/running-replica.js";
import type { StoreFailure } from "./store-failure.js";
import type { WorkerDeps } from "./worker-deps.js";

interface ReplicaReconcilerDeps extends Pick<WorkerDeps, "self" | "map" | "clock" | "logger"> {
  readonly random: Random;
  /** After a failed write or sync the node shuts down, so nothing is retried. */
  readonly storeFailure: Pick<StoreFailure, "failBy" | "hasFailed">;
  /** Provides the cloned stores from which the new shards of splits start. See `ShardClones`. */
  readonly clones: {
    awaitsParent(
      shard: number,
      replicaOf: (shard: number) => OpenShardReplica | undefined,
    ): boolean;
    claim(shard: number): Promise<boolean>;
  };
  /** @param founders the group's initial members, if this node is one of them */
  readonly open: (
    shard: number,
    founders: readonly number[] | undefined,
  ) => Promise<OpenShardReplica>;
  /** Whether the group's leader confirms this node's removal; false if it cannot be reached. */
  readonly isExpelled: (shard: number) => Promise<boolean>;
  readonly listDivergent: () => Promise<readonly string[]>;
  readonly onOpened: (replica: OpenShardReplica) => void;
}

class Slot {
  replica: OpenShardReplica | undefined;
  /** The work in progress. */
  task: Promise<void> | undefined;
  failures = 0;
  /** Why the last attempt to open the replica failed. */
  failure: unknown;
  cancel: (() => void) | undefined;
}

const RETRY = { baseMs: 100, maxMs: 10_000 };
/** How many replicas open or close concurrently, so that the first ones are ready early. */
const CONCURRENCY = 8;
/**
 * The expected time to open or close a replica. After twice this time, the next replica in the
 * queue stops waiting for it.
 */
const EXPECTED_MS = 30_000;
/**
 * The delay before a stopped replica is reopened. It doubles while replicas keep failing, and is
 * reset after `calmMs` without a failure.
 */
const REOPEN = { baseMs: 5_000, maxMs: 40_000, calmMs: 60_000 };

export class ReplicaReconciler {
  readonly #deps: ReplicaReconcilerDeps;
  readonly #slots = new Map<number, Slot>();
  /** Shards of which this node has files, though the map may not give it a replica. */
  readonly #leftOver = new Set<number>();
  /** The functions that cancel the timers of {@link ReplicaReconciler.reopen}, by shard. */
  readonly #reopenings = new Map<number, () => void>();
  readonly #queues: KeyTurns;
  #queued = 0;
  #divergent: readonly string[] = [];
  #endListening: () => void = () => undefined;
  #isStopped = false;
  #stopsInARow = 0;
  /** The disk counts as unreliable until this time on the monotonic clock. */
  #suspectUntilMs = -Infinity;

  constructor(deps: ReplicaReconcilerDeps) {
    this.#deps = deps;
    this.#queues = new KeyTurns(deps.clock);
  }

  /** @param present the shards of which there is something on disk */
  start(present: Iterable<number>): void {
    for (const shard of present) this.#leftOver.add(shard);
    this.#endListening = this.#deps.map.onChange((map) => this.#reconcileAll(map));
    this.#reconcileAll(this.#deps.map.current);
    void this.#findDivergent();
  }

  /** The replica of a shard, if it is open here. */
  replica(shard: number): OpenShardReplica | undefined {
    return this.#slots.get(shard)?.replica;
  }

  /** Whether this node has a replica of a shard, which may not be open yet. */
  hasReplica(shard: number): boolean {
    return this.#slots.has(shard) || this.#leftOver.has(shard);
  }

  replicas(): readonly OpenShardReplica[] {
    return [...this.#slots.values()].flatMap(({ replica }) => replica ?? []);
  }

  /** Whether all replicas that the map assigns to this node are open. */
  get isSettled(): boolean {
    const { map, self } = this.#deps;
    return map.current.shards.every(
      (shard) => !holdersOf(shard).includes(self) || this.replica(shard.shard) !== undefined,
    );
  }

  /**
   * Whether all replicas are healthy. Transferring leadership to a broken one would pause writes.
   */
  get canAllLead(): boolean {
    return !this.hasFailures && this.replicas().every(({ hasState }) => hasState);
  }

  /** Whether a replica has stopped or cannot be opened, or one has stopped lately. */
  get hasFailures(): boolean {
    const hasStopped = this.replicas().some(({ group }) => group.state !== "running");
    return this.#isDiskSuspect || this.unopened().size > 0 || hasStopped;
  }

  /** Reconciles a shard now, without waiting for its next retry. */
  nudge(shard: number): void {
    if (shard >= this.#deps.map.current.shards.length) return;
    const task = this.#slots.get(shard)?.task;
    if (task === undefined) this.#wake(shard);
    else void task.then(() => this.#wake(shard));
  }

  /** Reopens a replica that has stopped for a transient reason, after a delay. */
  reopen(shard: number): void {
    this.#stopsInARow = this.#isDiskSuspect ? this.#stopsInARow + 1 : 1;
    this.#suspectUntilMs = this.#deps.clock.monotonicMs() + REOPEN.calmMs;
    this.#reopenIn(backoffMs(this.#stopsInARow, REOPEN), shard);
  }

  get #isDiskSuspect(): boolean {
    return this.#deps.clock.monotonicMs() < this.#suspectUntilMs;
  }

  #reopenIn(delayMs: number, shard: number): void {
    if (this.#isStopped) return;
    this.#reopenings.get(shard)?.();
    const cancel = this.#deps.clock.schedule(delayMs, () => {
      const slot = this.#slots.get(shard);
      if (slot?.task !== undefined) return this.#reopenIn(RETRY.baseMs, shard);
      if (slot?.replica?.group.state !== "failed") return;
      slot.task = this.#closeReplica(slot).then(() => {
        slot.task = undefined;
        this.#wake(shard);
      });
    });
    this.#reopenings.set(shard, cancel);
  }

  /** Shards whose replicas could not be opened the last time, and why. */
  unopened(): ReadonlyMap<number, unknown> {
    const failed = [...this.#slots].filter(([, { failure }]) => failure !== undefined);
    return new Map(failed.map(([shard, { failure }]) => [shard, failure]));
  }

  /**
   * The directories that keep divergent replicas, such as `7.divergent`. The list is refreshed in
   * the background, so a deleted directory disappears from the next call's result.
   */
  keptDivergent(): readonly string[] {
    if (this.#divergent.length > 0) void this.#findDivergent();
    return this.#divergent;
  }

  async #findDivergent(): Promise<void> {
    try {
      this.#divergent = await this.#deps.listDivergent();
    } catch {
      // Ignore the error. A new node has no directory to list, and the replicas report a failing
      // disk themselves.
    }
  }

  async close(): Promise<void> {
    this.#isStopped = true;
    this.#endListening();
    for (const cancel of this.#reopenings.values()) cancel();
    for (const slot of this.#slots.values()) slot.cancel?.();
    for (const slot of this.#slots.values()) await slot.task;
    // Each replica syncs its own files, which a disk does best several at a time.
    const close = (slot: Slot) => this.#inQueue(() => this.#closeReplica(slot));
    await Promise.all([...this.#slots.values()].map(close));
  }

  /** Runs `work` in the next of {@link CONCURRENCY} queues. */
  #inQueue<Result>(work: () => Promise<Result>): Promise<Result> {
    const turn = this.#queues.join([String(this.#queued++ % CONCURRENCY)], EXPECTED_MS);
    return turn.begun.then(work).finally(() => turn.end());
  }

  async #closeReplica(slot: Slot): Promise<void> {
    const { replica } = slot;
    slot.replica = undefined;
    try {
      await replica?.close();
    } catch (error) {
      // Nothing is lost, because the Raft log has all of the replica's writes.
      this.#deps.logger.warn({ error, shard: replica?.shard }, "a replica did not close cleanly");
    }
  }

  #reconcileAll(map: ClusterMap): void {
    for (const { shard } of map.shards) this.#wake(shard);
  }

  #wake(shard: number): void {
    const slot = this.#slots.get(shard);
    if (this.#isStopped || this.#deps.storeFailure.hasFailed || slot?.task !== undefined) return;
    if (slot === undefined && !this.#isWanted(shard) && !this.#leftOver.has(shard)) return;
    const known = this.#slots.getOrInsertComputed(shard, () => new Slot());
    known.cancel?.();
    known.task = this.#work(shard, known)
      .then(
        (isDone) => (isDone ? undefined : RETRY.maxMs / 10),
        (error: unknown) => this.#onFailure(shard, known, error),
      )
      .then((pauseMs) => {
        known.task = undefined;
        if (this.#isStopped) return;
        if (pauseMs !== undefined) {
          known.cancel = this.#deps.clock.schedule(pauseMs, () => this.#wake(shard));
        } else if (this.#isWanted(shard) !== (known.replica !== undefined)) this.#wake(shard);
        else if (known.replica === undefined) this.#slots.delete(shard);
      });
  }

  /** @returns false if the work must be retried later */
  async #work(shard: number, slot: Slot): Promise<boolean> {
    const { self, map, open, isExpelled, onOpened, clones, logger } = this.#deps;
    if (slot.replica === undefined) {
      const { founders, replicas, origin } = this.#place(shard);
      if (origin && clones.awaitsParent(shard, (parent) => this.replica(parent))) return false;
      // A child shard that was bootstrapped without a clone would lack its parent's keys.
      const isFounder = origin
        ? await clones.claim(shard)
        : replicas.includes(self) && founders.includes(self);
      const replica = await this.#inQueue(async () =>
        this.#isStopped ? undefined : open(shard, isFounder ? founders : undefined),
      );
      if (replica === undefined) return false;
      slot.replica = replica;
      slot.failures = 0;
      slot.failure = undefined;
      this.#leftOver.add(shard);
      onOpened(replica);
      return true;
    }
    if (this.#isWanted(shard)) return true;
    // Keep a replica whose history has forked, because it may hold the only copy of acknowledged
    // writes.
    const isKept = (): boolean => slot.replica?.isForked === true || map.isForked === true;
    if (isKept()) return false;
    const { epoch } = map.current;
    const { voters, votersOutgoing, learners } = slot.replica.status();
    const isMember = [...voters, ...votersOutgoing, ...learners].includes(self);
    if (isMember && !(await isExpelled(shard))) return false;
    // The leader's response may be outdated if the map has changed meanwhile.
    if (map.current.epoch !== epoch || this.#isStopped) return false;
    if (isKept()) return false;
    const { replica } = slot;
    slot.replica = undefined;
    await replica.destroy();
    void this.#findDivergent();
    this.#leftOver.delete(shard);
    logger.info({ shard }, "removed a replica that moved to another node");
    return true;
  }

  #onFailure(shard: number, slot: Slot, error: unknown): number | undefined {
    slot.failures += 1;
    slot.failure = error;
    this.#deps.storeFailure.failBy(error);
    if (this.#deps.storeFailure.hasFailed) return undefined;
    const { logger, random } = this.#deps;
    logger.error(
      { error, shard, failures: slot.failures },
      "could not open or remove a replica; retrying",
    );
    return equalJitterMs(random, slot.failures + 1, RETRY);
  }

  #isWanted(shard: number): boolean {
    return holdersOf(this.#place(shard)).includes(this.#deps.self);
  }

  #place(shard: number) {
    const place = this.#deps.map.current.shards[shard];
    if (place === undefined) throw new Error(`the map has no shard ${shard}`);
    return place;
  }
}
