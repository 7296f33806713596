/** A shard's replica on this node: its Raft group, its state, and its leader's upkeep. */

import type { BitcaskStats, Snapshot } from "@titan/bitcask";
import { type GroupOptions, isRaftHostError, type RaftGroup, type RaftHost } from "@titan/raft";
import { traced } from "../model/call-trace.js";
import { keyspacePrefix } from "../model/kv/keyspace.js";
import type { KvError } from "../model/kv/kv-error.js";
import { groupOfShard } from "../model/map/cluster-map.js";
import {
  checkLimits,
  limitsRefusal,
  type RequestScope,
  timedOut,
  unlessCancelled,
} from "../model/request-scope.js";
import type { ClusterTime } from "../model/time/cluster-clock.js";
import { sleep, waitFor } from "../model/waiting.js";
import {
  COMMAND_HEADER_BYTES,
  hasTrait,
  mayAddKeys,
  stampCommand,
  writesNothing,
} from "./commands/command-codec.js";
import { ReadBarrier } from "./read-barrier.js";
import {
  assertRunning,
  damageOf,
  isDamage,
  lostAnswer,
  memoryFull,
  notLeader,
  tooShort,
  toShardError,
} from "./replica-errors.js";
import type { ShardChecksum } from "./shard-checksums.js";
import { ShardClock, waitsForTime } from "./shard-clock.js";
import { removeShardDirectory } from "./shard-directory.js";
import { ShardMachine, type ShardMachineDeps } from "./shard-machine.js";
import { resolveShardOptions, type ShardOptions } from "./shard-options.js";
import { readKeys, readPage } from "./shard-reads.js";
import {
  type Freshness,
  type PageSize,
  type ReadEntry,
  type ShardHistory,
  type ShardPage,
  type ShardRange,
  type ShardReplica,
  type ShardStatus,
} from "./shard-replica.js";
import { shardStatus } from "./shard-status.js";
import { ShardUpkeeper } from "./shard-upkeep.js";
import type { ShardUsage } from "./state/shard-usage.js";

interface ShardReplicaInit extends Omit<ShardMachineDeps, "options" | "lostBy"> {
  readonly shard: number;
  /** The nodes that found the group, if this node is one of them; see `GroupInit.founders`. */
  readonly founders?: readonly number[];
  readonly time: ClusterTime;
  /** Keyspaces whose keys are to be removed, by the cluster map. @default none */
  readonly droppedKeyspaces?: () => readonly number[];
  readonly options?: ShardOptions;
  readonly group?: GroupOptions;
  /** Whether keys take all the memory that they may on this node. @default never */
  readonly isMemoryFull?: () => boolean;
  /** Why the leader must not propose a command, such as full disks. @default nothing */
  readonly refusalOf?: (command: Uint8Array) => KvError | undefined;
  readonly quotas?: {
    readonly isEmpty: boolean;
    admitWrite(
      shard: number,
      command: Uint8Array,
      limits: RequestScope,
      send: (limits: RequestScope) => Promise<Uint8Array>,
    ): Promise<Uint8Array>;
  };
}

/** A checkpoint costs a sync of the store, and bounds the entries that a start reads again. */
const CHECKPOINTS = { checkpointEntries: 2048 } as const;

/** @throws what `RaftHost.openGroup` and the store throw */
export async function openShardReplica(
  host: RaftHost,
  init: ShardReplicaInit,
  lostBy?: Error,
): Promise<OpenShardReplica> {
  const machine = new ShardMachine({ ...init, lostBy, options: resolveShardOptions(init.options) });
  const { founders } = init;
  let group: RaftGroup;
  try {
    group = await host.openGroup({
      group: groupOfShard(init.shard),
      stateMachine: machine,
      ...(founders && { founders: { voters: founders } }),
      options: { compaction: CHECKPOINTS, ...init.group },
    });
  } catch (error) {
    // The host closes only what it has opened.
    await machine.close();
    // Damage at the end of a store looks like a torn write and is cut off. If the log no longer has
    // those commands, the other replicas have. A store ahead of its log is another matter: then the
    // log has lost what it acknowledged.
    const isMismatch = isRaftHostError(error) && error.code === "RAFT_HOST_STATE_MISMATCH";
    const isBehind = isMismatch && machine.appliedIndex < (init.committed?.() ?? 0);
    if (isBehind && !lostBy && !init.isAlone?.()) return openShardReplica(host, init, error);
    throw error;
  }
  return new OpenShardReplica(host, init, machine, group);
}

/** An answer ends behind the revision that reaches one of these bounds. */
const CHANGES_PAGE = { changes: 4096, bytes: 1024 * 1024 } as const;
/** Only a leader of an older release puts a shard's clock further ahead of the cluster's. */
const AHEAD_MS = 5_000;
const MARK_MS = 60_000;
/** How often a command that waits for the time to be confirmed looks again. */
const GUESS_LOOK_MS = 50;
/** An expiry that is overdue by more than this is waiting for a leader. */
const OVERDUE_MS = 200;
/** A read waits no longer for an expiry, as an older leader may go by another time. */
const MOST_OVERDUE_MS = 2_000;
/**
 * A group notices a timeout up to one tick late. Its timeout is shortened by that, so that the
 * caller is still there to hear the reason.
 */
const TICK_MS = 100;
const MOST_TICK_SHARE = 0.1;
const UPKEEP_LIMITS: RequestScope = { timeoutMs: 5_000 };

export class OpenShardReplica implements ShardReplica {
  readonly shard: number;
  readonly group: RaftGroup;
  readonly #host: RaftHost;
  readonly #init: ShardReplicaInit;
  readonly #machine: ShardMachine;
  readonly #clock: ShardClock;
  readonly #barrier: ReadBarrier;
  readonly #upkeep: ShardUpkeeper;
  /** The damage that a read has met. */
  #damage: KvError | undefined;

  constructor(host: RaftHost, init: ShardReplicaInit, machine: ShardMachine, group: RaftGroup) {
    this.shard = init.shard;
    this.group = group;
    this.#host = host;
    this.#init = init;
    this.#machine = machine;
    this.#clock = new ShardClock(init.time, machine.nowMs);
    this.#barrier = new ReadBarrier(group, machine, init.ports.clock);
    this.#upkeep = new ShardUpkeeper({
      clock: init.ports.clock,
      now: () => this.#clock.nowMs(),
      isLeader: () => this.isLeader,
      earliestDueMs: () => this.#earliestDueMs(),
      keyspacesToClear: () =>
        (init.droppedKeyspaces?.() ?? []).filter((keyspace) => this.holdsKeyspace(keyspace)),
      propose: (command) => this.propose(command, UPKEEP_LIMITS),
    });
    machine.onChange(() => {
      this.#clock.hear(machine.nowMs);
      this.#upkeep.poke();
    });
  }

  get isLeader(): boolean {
    return this.group.role === "leader";
  }

  get leader(): number | undefined {
    return this.group.leader;
  }

  get stalenessMs(): number {
    return this.#barrier.stalenessMs;
  }

  /** What this replica's disk has lost, if anything: another replica is to take its place. */
  get damage(): KvError | undefined {
    return this.#machine.loss ?? this.#damage ?? damageOf(this.group);
  }

  get keyMemoryBytes(): number {
    return this.#machine.stats()?.keydirUsedBytes ?? 0;
  }

  /** What keyspaces hold as of `appliedIndex`; undefined while the store is not open. */
  get usage(): ShardUsage | undefined {
    return this.#machine.usage;
  }

  get appliedIndex(): number {
    return this.#machine.appliedIndex;
  }

  /** False when the damage is such that this replica answers nothing any more. */
  get hasState(): boolean {
    return this.#machine.loss === undefined;
  }

  propose(command: Uint8Array, limits: RequestScope): Promise<Uint8Array> {
    const { group } = this;
    const { loss } = this.#machine;
    const mayLead = this.isLeader && loss === undefined;
    const refusal = mayLead ? limitsRefusal(limits) : notLeader(loss ? undefined : group.leader);
    if (refusal !== undefined) return Promise.reject(refusal);
    if (command.length < COMMAND_HEADER_BYTES) return Promise.reject(tooShort());
    if (waitsForTime(this.#init.time, command)) return this.#proposeOnceAgreed(command, limits);
    if (this.#init.isMemoryFull?.() === true && this.#addsKeys(command)) {
      return Promise.reject(memoryFull());
    }
    const overLimit = this.#init.refusalOf?.(command);
    if (overLimit !== undefined) return Promise.reject(overLimit);
    const { quotas } = this.#init;
    const result =
      quotas === undefined || quotas.isEmpty
        ? this.#submit(command, limits)
        : quotas.admitWrite(this.shard, command, limits, (left) => this.#submit(command, left));
    return unlessCancelled(traced(limits, "raft.propose", this.shard, result), limits, "unknown");
  }

  async read(
    keyspace: number,
    keys: readonly Uint8Array[],
    freshness: Freshness,
    limits: RequestScope,
  ): Promise<readonly ReadEntry[]> {
    this.#assertState();
    await traced(limits, "raft.read", this.shard, this.#barrier.pass(freshness, limits));
    if (freshness.type === "linearizable" && this.#isOverdue()) await this.#passDue(limits);
    const step = limits.trace?.begin("store.read", this.shard);
    try {
      return this.#look(() => readKeys(this.#machine, keyspace, keys, this.#clock.nowMs()));
    } finally {
      step?.end();
    }
  }

  async scan(
    range: ShardRange,
    size: PageSize,
    freshness: Freshness,
    limits: RequestScope,
  ): Promise<ShardPage> {
    this.#assertState();
    await traced(limits, "raft.read", this.shard, this.#barrier.pass(freshness, limits));
    if (freshness.type === "linearizable" && this.#isOverdue()) await this.#passDue(limits);
    const { clock } = this.#init.ports;
    const pause = () => sleep(clock, 0).then(() => checkLimits(limits));
    const step = limits.trace?.begin("store.read", this.shard);
    try {
      const page = await readPage(this.#machine, range, size, pause, this.#clock.nowMs());
      return { ...page, nowMs: Math.max(page.nowMs, this.#clock.nowMs()) };
    } catch (error) {
      throw this.#noted(error);
    } finally {
      step?.end();
    }
  }

  async changes(from: number | "now", waitMs: number, limits: RequestScope): Promise<ShardHistory> {
    assertRunning(this.group, this.#machine.loss);
    const machine = this.#machine;
    if (from === "now") {
      await this.#barrier.pass({ type: "linearizable" }, limits);
      return { type: "changes", changes: [], progress: machine.revision };
    }
    checkLimits(limits);
    if (from < machine.history.floor) await machine.recallHistory();
    this.group.expectCommits(waitMs);
    const isThere = (): boolean => machine.history.floor > from || machine.latestChange > from;
    if (!isThere() && waitMs > 0) {
      const delayMs = Math.min(waitMs, limits.timeoutMs);
      await waitFor(this.#init.ports.clock, delayMs, limits.signal, (wake) =>
        machine.onChange(() => {
          if (isThere()) wake();
        }),
      );
    }
    return this.#look(() => machine.changes(from, CHANGES_PAGE));
  }

  /** The digest as of the checksum command at `index`; undefined if this run has not applied it. */
  async checksum(index: number, limits: RequestScope): Promise<ShardChecksum | undefined> {
    assertRunning(this.group, this.#machine.loss);
    const known = this.#damage;
    const atLeast = { type: "stale", maxStalenessMs: 0, atLeast: index } as const;
    await this.#barrier.pass(atLeast, limits);
    try {
      const checksum = await unlessCancelled(this.#machine.checksum(index), limits, "not-applied");
      // Everything could be read, so the damaged value has been overwritten since.
      if (checksum !== undefined && this.#damage === known) this.#damage = undefined;
      return checksum;
    } catch (error) {
      throw this.#noted(error);
    }
  }

  /** A frozen view of the store, which the caller releases, and the shard's time. */
  async pin(
    freshness: Freshness,
    limits: RequestScope,
  ): Promise<{ view: Snapshot; nowMs: number }> {
    this.#assertState();
    await this.#barrier.pass(freshness, limits);
    return new Promise((resolve, reject) => {
      // A full disk can hold up the view for any time.
      let isLate = false;
      const cancel = this.#init.ports.clock.schedule(limits.timeoutMs, () => {
        isLate = true;
        reject(timedOut("not-applied"));
      });
      const take = (view: Snapshot): void =>
        isLate ? view.release() : resolve({ view, nowMs: this.#clock.nowMs() });
      const fail = (error: unknown): never => {
        throw this.#noted(error);
      };
      this.#machine.pin().finally(cancel).then(take, fail).catch(reject);
    });
  }

  holdsKeyspace(keyspace: number): boolean {
    return this.#look(() => {
      const [first] = this.#machine.db.keysSync({ prefix: keyspacePrefix(keyspace) });
      return first !== undefined;
    });
  }

  storeStats(): BitcaskStats | undefined {
    return this.#machine.stats();
  }

  status(): ShardStatus {
    return shardStatus(this.shard, this.group.status(), this.#machine);
  }

  async close(): Promise<void> {
    this.#upkeep.stop();
    await this.#end(this.#host.closeGroup(this.group.id));
  }

  /** Closes a group that this node has been removed from, and deletes all of it from disk. */
  async destroy(): Promise<void> {
    this.#upkeep.stop();
    await this.#end(this.#host.removeGroup(this.group.id));
    await removeShardDirectory(this.#init.ports.fileSystem, this.#init.directory);
  }

  /** Keeps a group that is `closing` from waiting for a full disk. */
  async #end(closing: Promise<void>): Promise<void> {
    this.#machine.giveUpWaiting();
    await closing;
  }

  /**
   * A reopened replica catches up on time from the cluster's clock. It cannot where the shard's
   * clock is ahead of that, so there the log has to record the time now and then.
   */
  #earliestDueMs(): number {
    const { earliestDueMs, nowMs } = this.#machine;
    const isMarked = earliestDueMs !== Infinity && this.#clock.aheadMs > AHEAD_MS;
    return isMarked ? Math.min(earliestDueMs, nowMs + MARK_MS) : earliestDueMs;
  }

  /** Whether the log still has to say that a key's time is over. */
  #isOverdue(): boolean {
    const { earliestExpiryMs, nowMs } = this.#machine;
    if (earliestExpiryMs === Infinity || earliestExpiryMs <= nowMs) return false;
    return earliestExpiryMs + OVERDUE_MS < this.#clock.nowMs();
  }

  /**
   * Keys expire only when a leader says so in the log. While one is being elected, a read waits
   * rather than show keys whose time is long over.
   */
  async #passDue(limits: RequestScope): Promise<void> {
    // The upkeep's timer stands still while the machine sleeps.
    this.#upkeep.poke();
    const mostMs = Math.min(limits.timeoutMs / 2, MOST_OVERDUE_MS);
    await waitFor(this.#init.ports.clock, mostMs, limits.signal, (wake) =>
      this.#machine.onChange(() => {
        if (!this.#isOverdue()) wake();
      }),
    );
    checkLimits(limits);
  }

  async #proposeOnceAgreed(command: Uint8Array, limits: RequestScope): Promise<Uint8Array> {
    const { time, ports } = this.#init;
    const endMs = ports.clock.monotonicMs() + limits.timeoutMs;
    const waitMs = time.isAgreed ? Math.min(GUESS_LOOK_MS, limits.timeoutMs) : limits.timeoutMs;
    await waitFor(ports.clock, waitMs, limits.signal, (wake) => {
      if (!time.isAgreed) void time.agreed.then(wake);
    });
    return this.propose(command, { ...limits, timeoutMs: endMs - ports.clock.monotonicMs() });
  }

  #look<Result>(look: () => Result): Result {
    try {
      return look();
    } catch (error) {
      throw this.#noted(error);
    }
  }

  #submit(command: Uint8Array, { timeoutMs }: RequestScope): Promise<Uint8Array> {
    // The lead may have passed while the command waited for its quota.
    if (!this.isLeader) return Promise.reject(notLeader(this.leader));
    stampCommand(command, this.#clock.nowMs());
    const inTimeMs = timeoutMs - Math.min(TICK_MS, timeoutMs * MOST_TICK_SHARE);
    return this.#send(command, inTimeMs, hasTrait(command, "freesSpace"));
  }

  #send(command: Uint8Array, timeoutMs: number, freesSpace: boolean): Promise<Uint8Array> {
    return this.group.propose(command, { timeoutMs, freesSpace }).then(
      ({ result }) => {
        // An empty result means that the replica lost its state; the others applied the command.
        if (result.length === 0) throw lostAnswer(this.#machine.loss);
        return result;
      },
      (error: unknown) => {
        const isShort = isRaftHostError(error) && error.code === "RAFT_HOST_NO_SPACE";
        // Decoding the whole command is worth it only when the disk is full.
        if (isShort && !freesSpace && writesNothing(command)) {
          return this.#send(command, timeoutMs, true);
        }
        throw toShardError(error, this.group.leader);
      },
    );
  }

  #addsKeys(command: Uint8Array): boolean {
    const { db } = this.#machine;
    return mayAddKeys(command, (key) => db.has(key));
  }

  /** Translates an error for callers, and remembers it if it shows damage. */
  #noted(error: unknown): unknown {
    const told = toShardError(error, this.leader);
    if (isDamage(told)) this.#damage ??= told;
    return told;
  }

  /** A replica without state refuses at once, since it would never catch up. */
  #assertState(): void {
    const { loss } = this.#machine;
    if (loss !== undefined) throw loss;
  }
}
