/**
 * Schedules a node's background repair of *quorum keyspaces*, which use leaderless, Dynamo-style
 * replication. Nothing runs until the first such keyspace is created.
 *
 * Each periodic *pass* fetches records lost to corruption from other replicas, refreshes the Merkle
 * (hash) trees, sends the records of moved shards to their new replicas, removes dropped and expired
 * data, and runs anti-entropy. A slower loop runs *rounds* of tombstone collection.
 *
 * The *map* records which nodes store each shard (its *holders*), and its version is the *epoch*. The
 * *meta group* is the Raft group that stores the map.
 */

import { type Random, randomHex } from "@titan/platform";
import { KvError } from "../../model/kv/kv-error.js";
import type { Logger } from "../../model/logger.js";
import { type ClusterMap, holdersOf } from "../../model/map/cluster-map.js";
import type { MapView } from "../../model/map/map-source.js";
import type { ClusterTime } from "../../model/time/cluster-clock.js";
import { BackgroundLoop, sharedController, type Timers } from "../../model/waiting.js";
import type { Quorum } from "../replication/quorum.js";
import { compareWith } from "./anti-entropy.js";
import { removeDropped, removeExpired } from "./cleanup.js";
import { type CollectionStall, Collector, type RepairMeta } from "./collector.js";
import { handOver } from "./handover.js";
import { LocalRecords } from "./local-records.js";
import { RecordIndex } from "./record-index.js";
import { recoverFromSalvage } from "./refill.js";
import { type RepairAnswer, RepairCalls, type RepairMessage } from "./repair-calls.js";
import { type RepairContext, ZERO_COUNTERS } from "./repair-context.js";
import { repairService } from "./repair-service.js";
import { Tasks } from "./tasks.js";
import { pollTransfers, type QuorumTransfers } from "./transfers.js";

interface QuorumRepairDeps {
  readonly self: number;
  readonly map: MapView;
  /** Returns this node's access to the meta group. It is not called before `start`. */
  readonly meta: () => RepairMeta;
  readonly quorum: Quorum;
  readonly isReachable: (node: number) => boolean;
  readonly clock: Timers;
  readonly clusterClock: Pick<ClusterTime, "nowMs" | "isGuess" | "expiry">;
  readonly random: Random;
  readonly logger: Pick<Logger, "debug" | "warn">;
  readonly intervalMs: number;
  readonly maxMarkedBytes: number;
}

const INTERVALS_PER_COLLECTION = 6;
/** Each pass rebuilds one hash tree branch of this depth, so 4,096 passes verify the whole store. */
const SCRUB_DIGITS = 3;
const SCRUB_BRANCHES = 16 ** SCRUB_DIGITS;

export class QuorumRepair {
  readonly #deps: QuorumRepairDeps;
  readonly #context: RepairContext;
  readonly #collector: Collector;
  readonly #tasks: Tasks;
  readonly #stopping = sharedController();
  readonly #passes: BackgroundLoop<void>;
  readonly #rounds: BackgroundLoop<boolean>;
  #passCount = 0;
  /** The number of shards when the latest pass began. */
  #indexedShards = 0;
  #comparedAtMs: number | undefined;

  /** Registers the handlers for requests from peers, so it must run before the transport starts. */
  constructor(deps: QuorumRepairDeps) {
    this.#deps = deps;
    const { self, map, quorum, clock, isReachable, intervalMs, maxMarkedBytes } = deps;
    const { epochs } = quorum;
    const { signal } = this.#stopping;
    const counters = { ...ZERO_COUNTERS };
    const records = new LocalRecords(quorum, clock, signal);
    const index = new RecordIndex(map, records);
    const handle = (message: RepairMessage): Promise<RepairAnswer> => serve(message);
    const peers = new RepairCalls({ self, epochs, clock, signal, counters, handle });
    this.#context = {
      self,
      map,
      epochs,
      records,
      index,
      peers,
      counters,
      isReachable,
      maxMarkedBytes,
    };
    this.#tasks = new Tasks(clock);
    const serve = repairService(this.#context, quorum, this.#tasks);
    this.#collector = new Collector(this.#context, deps);
    const collect = () => this.#attempt("tombstone collection", () => this.#collector.run());
    this.#passes = new BackgroundLoop(
      clock,
      () => this.#pass(),
      () => (this.#hasNewShards ? 0 : intervalMs),
    );
    this.#rounds = new BackgroundLoop(clock, collect, () => intervalMs * INTERVALS_PER_COLLECTION);
  }

  get stats() {
    const { self, index, counters } = this.#context;
    const { shards } = this.#deps.map.current;
    const nowMs = this.#deps.clock.monotonicMs();
    return {
      ...counters,
      intervalMs: this.#deps.intervalMs,
      /** Includes tombstones. */
      records: index.total("records"),
      tombstones: index.total("tombstones"),
      /** Records of shards that this node no longer holds. */
      misplacedRecords: shards
        .filter((place) => !holdersOf(place).includes(self))
        .reduce((sum, { shard }) => sum + (index.tree(shard)?.get("").records ?? 0), 0),
      /** Whether all hash trees have been built since the start. */
      isIndexed: shards.every(({ shard }) => index.tree(shard) !== undefined),
      /** The time since the last pass that reached every other holder. */
      sinceComparedMs: Math.floor(nowMs - (this.#comparedAtMs ?? nowMs)),
    };
  }

  /**
   * Returns how many records of a shard this node has, with tombstones, or undefined before indexing.
   */
  recordCount(shard: number): number | undefined {
    return this.#context.index.tree(shard)?.get("").records;
  }

  /** Returns the number of live keys in each shard that this node stores and has indexed. */
  keysByShard(): [shard: number, keys: number][] {
    const { self, index } = this.#context;
    return this.#deps.map.current.shards.flatMap((place): [number, number][] => {
      const root = holdersOf(place).includes(self) ? index.tree(place.shard)?.get("") : undefined;
      return root === undefined ? [] : [[place.shard, Math.max(0, root.records - root.tombstones)]];
    });
  }

  /** Says why tombstone collection is blocked, if it is. Only the meta group's leader reports this. */
  get stall(): CollectionStall | undefined {
    return this.#collector.stall;
  }

  start(): void {
    const { map, clock, intervalMs } = this.#deps;
    const startIfNeeded = (): void => {
      if (map.current.quorumFence === undefined) return;
      unsubscribe();
      this.#comparedAtMs = clock.monotonicMs();
      this.#passes.runIn(0);
      map.onChange(() => this.#passes.runIn(this.#hasNewShards ? 0 : undefined));
      this.#rounds.runIn(intervalMs * INTERVALS_PER_COLLECTION);
    };
    const unsubscribe = map.onChange(startIfNeeded);
    startIfNeeded();
  }

  /**
   * Whether a shard was split since the last pass began. The next pass then starts at once, because
   * the resulting shards cannot be counted or compared until it has built their hash trees.
   */
  get #hasNewShards(): boolean {
    return this.#deps.map.current.shards.length > this.#indexedShards;
  }

  async stop(): Promise<void> {
    this.#stopping.abort(new KvError({ code: "NOT_SERVING", message: "the node is stopping" }));
    await Promise.all([this.#passes.stop(), this.#rounds.stop(), this.#tasks.settled()]);
  }

  /**
   * Starts or polls the record transfers that must finish before the balancer completes a replica
   * move.
   */
  transfers(reachable: ReadonlySet<number>): Promise<QuorumTransfers> {
    return pollTransfers(this.#context.peers, this.#deps.map.current, reachable);
  }

  /**
   * Resolves when `node` has saved the map of `epoch` and has finished the writes that it began
   * earlier.
   */
  async adopt(node: number, epoch: number): Promise<void> {
    await this.#context.peers.call(node, epoch, { type: "adopt" });
  }

  async #pass(): Promise<void> {
    const { quorum, meta, clusterClock } = this.#deps;
    const context = this.#context;
    this.#indexedShards = this.#deps.map.current.shards.length;
    if (!(await this.#attempt("opening the store", () => quorum.store.open()))) return;
    if (quorum.salvage.isActive) await this.#attempt("refill", (map) => this.#recover(map));
    const pass = this.#passCount++;
    const scrubbed = (pass % SCRUB_BRANCHES).toString(16).padStart(SCRUB_DIGITS, "0");
    for (const { shard } of this.#deps.map.current.shards) {
      context.index.invalidate(shard, scrubbed);
      await this.#attempt("indexing", () => context.index.refresh(shard));
      await this.#attempt("handover", async (map) => {
        const place = map.shards[shard];
        if (place !== undefined) await handOver(context, map, place);
      });
    }
    await this.#attempt("removal of dropped keyspaces", (map) =>
      removeDropped(context, this.#deps.map.applied ?? map),
    );
    const isTimeConfirmed = !clusterClock.isGuess && meta().leader !== undefined;
    if (isTimeConfirmed && pass % INTERVALS_PER_COLLECTION === 0) {
      await this.#attempt("expiry", (map) => removeExpired(context, map, clusterClock.nowMs()));
    }
    await this.#rememberExpiries();
    await this.#compare();
  }

  async #recover(map: ClusterMap): Promise<void> {
    const { quorum, random, logger } = this.#deps;
    const removed = await recoverFromSalvage(this.#context, quorum, map, randomHex(random, 16));
    quorum.stats.damagedRecords += removed;
    if (removed === 0) return;
    logger.warn(
      { records: removed },
      "removed salvaged quorum records that no other replica has: each was either deleted earlier, or a write that is now lost",
    );
  }

  /**
   * Persists the current time if any stored value has expired. Another node may already have told a
   * client that the value is gone, so it must not reappear if this node restarts with an earlier
   * clock.
   */
  async #rememberExpiries(): Promise<void> {
    const { map, clusterClock } = this.#deps;
    const nowMs = clusterClock.expiry?.nowMs() ?? -Infinity;
    const hasExpired = map.current.shards.some(
      ({ shard }) => (this.#context.index.tree(shard)?.get("").expiresAtMs ?? Infinity) <= nowMs,
    );
    if (hasExpired) await clusterClock.expiry?.remember(nowMs);
  }

  async #compare(): Promise<void> {
    const { self, clock, isReachable } = this.#deps;
    const { shards } = this.#deps.map.current;
    const peers = new Set(
      shards.flatMap(({ replicas }) => (replicas.includes(self) ? replicas : [])),
    );
    peers.delete(self);
    let compared = 0;
    for (const peer of peers) {
      if (!isReachable(peer)) continue;
      if (await this.#attempt("anti-entropy", (map) => compareWith(this.#context, map, peer)))
        compared += 1;
    }
    if (compared === peers.size) this.#comparedAtMs = clock.monotonicMs();
  }

  /**
   * Runs one repair task and returns whether it succeeded. A failure is only counted and logged, since
   * the next pass repeats the task.
   */
  async #attempt(work: string, run: (map: ClusterMap) => Promise<unknown>): Promise<boolean> {
    const { map, logger } = this.#deps;
    const { signal } = this.#stopping;
    // If this node's map has diverged from its peers', keyspace numbers may differ, so repair is
    // unsafe.
    if (map.isForked === true) return false;
    try {
      signal.throwIfAborted();
      await run(map.current);
      return true;
    } catch (error) {
      if (signal.aborted) return false;
      this.#context.counters.failures += 1;
      if (error instanceof KvError) logger.debug({ work, error }, "quorum repair was postponed");
      else logger.warn({ work, error }, "quorum repair failed; retrying");
      return false;
    }
  }
}
