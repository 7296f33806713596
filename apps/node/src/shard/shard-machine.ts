/**
 * A shard's replicated state, in its own store. The Raft log is the durable copy, so
 * commands only change a buffer (`buffered-store.ts`), and the store is synced when the log is compacted.
 *
 * Invariant: whenever other code runs, reads show exactly the commands up to `appliedIndex`.
 *
 * A split first *seals* the shard against writes. Each replica then *clones* its store for the new
 * *child* shard before it applies the unseal command, and each half later *trims* the other's keys. A
 * *mark* is a command at which replicas keep a view of the store for a *cut*, a cluster-wide snapshot.
 */

import type { ApplyResults, Command, OnDiskStateMachine, TakenSnapshot } from "@titan/raft";
import { toStoreKey } from "../model/kv/keyspace.js";
import { KvError } from "../model/kv/kv-error.js";
import { waitFor } from "../model/waiting.js";
import { hasTrait, isUnseal, keysNamedBy } from "./commands/command-codec.js";
import { CommandRunner } from "./commands/command-runner.js";
import type { WriteId } from "./commands/definition.js";
import { isMarkResult } from "./commands/mark.js";
import { SessionTable } from "./commands/session-table.js";
import { MarkedViews } from "./cut/marked-views.js";
import type { ReceivedSnapshot } from "./install-snapshot.js";
import { type ShardChecksum, ShardChecksums } from "./shard-checksums.js";
import type { ShardHistory } from "./shard-replica.js";
import { type KeepClone, StoreCloner } from "./split/store-cloner.js";
import type { BufferedStore } from "./state/buffered-store.js";
import { ChangeHistory } from "./state/change-history.js";
import type { ReplicaLayout } from "./state/layout-record.js";
import { ShardState } from "./state/shard-state.js";
import { readShardHead } from "./state/system-keys.js";
import { takeSnapshot } from "./store/shard-snapshot.js";
import type { ShardStore, StoreReader, StoreStats, StoreView } from "./store/shard-store.js";
import { DamagedDirectory, isStoreError } from "./store/store-errors.js";
import { type LifecycleDeps, type Opened, StoreLifecycle } from "./store-lifecycle.js";

export interface ShardMachineDeps extends LifecycleDeps {
  /** Syncs a log that does not sync each write, so that a synced store is never ahead of it. */
  readonly syncLog?: () => Promise<void>;
  /** Whether the shard was split off another, so that its log alone cannot rebuild its state. */
  readonly isChild?: boolean;
  readonly keepClone?: KeepClone;
}

/**
 * A command that scans keys has to sort the buffered ones, so a buffer above this size is written
 * first.
 */
const MAX_WALKED_BYTES = 2048;
const LARGE_RESULT_BYTES = 4096;

export class ShardMachine implements OnDiskStateMachine {
  readonly kind = "on-disk";
  /** A snapshot reads a checkpoint of the store. */
  readonly snapshotIsCopy = true;
  readonly history: ChangeHistory;
  readonly marks: MarkedViews;
  readonly #deps: ShardMachineDeps;
  readonly #lifecycle: StoreLifecycle;
  readonly #sessions = new SessionTable();
  readonly #checksums: ShardChecksums;
  readonly #cloner: StoreCloner;
  readonly #listeners = new Set<() => void>();
  #isAwaited: ((index: Command["index"]) => boolean) | undefined;
  #appliedIndex = 0;
  #revision = 0;
  #nowMs = 0;
  #latestChange = 0;
  #committedAtOpen = 0;
  #hasSynced = false;

  constructor(deps: ShardMachineDeps) {
    this.#deps = deps;
    this.history = new ChangeHistory(deps.options.history, deps.options.recentValues);
    this.#checksums = new ShardChecksums(deps.ports.clock);
    this.marks = new MarkedViews(deps.ports.clock, () => this.prepared?.all() ?? []);
    this.#cloner = new StoreCloner(deps);
    this.#lifecycle = new StoreLifecycle(deps, {
      history: this.history,
      revision: () => this.#revision,
      attach: (db, store) => this.#attach(db, store),
      onDetach: () => {
        this.#checksums.forget();
        this.marks.forget();
      },
      onHistoryLoaded: () => (this.#latestChange = this.history.latest),
      onChange: () => this.#notify(),
    });
  }

  /** The revision of the last visible change, or where the watch history starts if it is empty. */
  get latestChange(): number {
    return this.#latestChange;
  }

  /**
   * Set when the disk has lost something that a command needs, and other replicas exist. This one
   * then skips commands and refuses reads, but still votes and keeps its log, until a snapshot from
   * another replica brings its state back.
   */
  get loss(): KvError | undefined {
    return this.#lifecycle.loss;
  }

  /** Why this replica will apply no more commands, if it will not. */
  get refusal(): KvError | undefined {
    return this.#lifecycle.refusal;
  }

  /** Statistics that include buffered keys; undefined if the store is closed or has failed. */
  stats(): StoreStats | undefined {
    try {
      return this.#lifecycle.opened?.store.addTo(this.#lifecycle.opened.db.stats());
    } catch (error) {
      if (!isStoreError(error)) throw error;
      return undefined;
    }
  }

  /** The records as of `appliedIndex`. @throws KvError `NOT_SERVING` */
  get db(): StoreReader {
    return this.#lifecycle.require().store;
  }

  get usage(): BufferedStore["usage"] | undefined {
    return this.lacksClone ? undefined : this.#lifecycle.opened?.store.usage;
  }

  /**
   * The keys that `take` calls have reserved.
   * @throws KvError `NOT_SERVING` if the machine is not open
   */
  get holds(): ShardState["holds"] {
    return this.#lifecycle.require().state.holds;
  }

  /**
   * The shard's state. Only commands may change it.
   * @throws KvError `NOT_SERVING`
   */
  get state(): ShardState {
    return this.#lifecycle.require().state;
  }

  get prepared(): ShardState["prepared"] | undefined {
    return this.#lifecycle.opened?.state.prepared;
  }

  get hasLocks(): boolean {
    return (this.prepared?.size ?? 0) > 0;
  }

  get layout(): ReplicaLayout | undefined {
    return this.#lifecycle.opened?.state.layout;
  }

  get generation(): number {
    return this.layout?.generation ?? 0;
  }

  get isSealed(): boolean {
    return this.layout?.seal !== undefined;
  }

  /** Whether this is a child that has neither a clone nor a snapshot yet. */
  get lacksClone(): boolean {
    return this.#deps.isChild === true && this.layout === undefined;
  }

  /** Whether the store is being cloned for a split. The unseal command waits until that is done. */
  get isCloning(): boolean {
    return this.#cloner.isRunning;
  }

  /** Resolves when this node has a durable clone for the current seal. */
  async clone(): Promise<void> {
    const opened = this.#lifecycle.require();
    const seal = opened.state.layout?.seal;
    if (seal === undefined) throw new Error("assertion: only a sealed store is cloned");
    await this.#cloner.clone(seal, opened);
  }

  /** Frees the disk space of the keys that were trimmed. */
  async reclaim(): Promise<void> {
    // The views of recent cuts still see those keys, so the index could not shrink.
    await this.marks.afterRecent();
    const { db, store } = this.#lifecycle.require();
    await store.write();
    // Loading the history holds a view of the store, which keeps its files.
    await this.loadWatchHistory();
    // A checksum audit holds a view too, so cancel it. A later audit will compare this replica.
    this.#checksums.forget();
    await db.reclaim();
    this.#checksums.forget();
  }

  /** Reads show every command up to this log index, and none after it. */
  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  /** The revision of `appliedIndex`. It is higher once a backup has been restored. */
  get revision(): number {
    return this.#revision;
  }

  /** The shard's clock as of {@link ShardMachine.appliedIndex}. */
  get nowMs(): number {
    return this.#nowMs;
  }

  /** No key expires before this time on the shard's clock. */
  get earliestExpiryMs(): number {
    return this.#lifecycle.opened?.state.earliestExpiryMs ?? Infinity;
  }

  /** No key, hold or session ends before this time on the shard's clock. */
  get earliestDueMs(): number {
    const opened = this.#lifecycle.opened;
    if (opened === undefined) return Infinity;
    const { earliestExpiryMs, holds } = opened.state;
    return Math.min(earliestExpiryMs, holds.earliestEndMs, this.#sessions.earliestIdleMs);
  }

  /** The number of internal records in the store. */
  get ownRecords(): number {
    return 1 + this.#sessions.records + (this.#lifecycle.opened?.state.ownRecords ?? 0);
  }

  /** The stored answer to a write that has been applied, if this replica can read it. */
  answerTo(writeId: WriteId): Uint8Array | undefined {
    try {
      return this.#lifecycle.opened?.runner.answerTo(writeId);
    } catch (error) {
      // Applying the repetition meets the same damage, and deals with it.
      if (error instanceof KvError || isStoreError(error)) return undefined;
      throw error;
    }
  }

  /** As `ShardReplica.refusalOfSession`. */
  refusalOfSession(sessionId: Uint8Array): KvError | undefined {
    const state = this.#lifecycle.opened?.state;
    const refusal = state && this.#sessions.finalRefusalOfNamed(state, sessionId);
    return refusal && new KvError(refusal);
  }

  /** The applied changes after `from`. @throws storage errors */
  changes(from: number, page: { readonly changes: number; readonly bytes: number }): ShardHistory {
    const { db, generation } = this;
    const history = this.history.read(from, this.#revision, page, (key) => db.getSync(key));
    return history.type === "changes" && generation > 0 ? { ...history, generation } : history;
  }

  /**
   * Loads the changes from before the restart.
   * @returns undefined if they are already loaded
   */
  loadWatchHistory(): Promise<void> | undefined {
    return this.#lifecycle.loadHistory();
  }

  /** Calls `listener` after commands or a snapshot. @returns a function that unsubscribes */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Waits for a change after which `condition` holds, for the timeout, or for cancellation. */
  waitUntil(condition: () => boolean, timeoutMs: number, signal?: AbortSignal): Promise<unknown> {
    return waitFor(this.#deps.ports.clock, timeoutMs, signal, (wake) =>
      this.onChange(() => {
        if (condition()) wake();
      }),
    );
  }

  /**
   * Returns the digest for the checksum command at `index`, if that was applied since the last start.
   */
  checksum(index: number): Promise<ShardChecksum | undefined> {
    return this.#checksums.of(index);
  }

  open(fail?: (error: unknown) => void): Promise<number> {
    this.#committedAtOpen = this.#deps.committed?.() ?? 0;
    return this.#lifecycle.open(fail);
  }

  prefetch(keyspace: number, keys: readonly Uint8Array[]): Promise<void> | undefined {
    return this.#lifecycle.opened?.db.prefetch?.(keys.map((key) => toStoreKey(keyspace, key)));
  }

  /**
   * Applies commands. It is synchronous, unless index blocks must be loaded or the buffer written
   * first.
   */
  apply(
    commands: readonly Command[],
    isAwaited?: (index: Command["index"]) => boolean,
  ): ApplyResults | Promise<ApplyResults> {
    this.#isAwaited = isAwaited;
    const loading = this.#lifecycle.opened?.db.prefetch?.(
      commands.flatMap(({ data }) => keysNamedBy(data)),
    );
    return loading?.then(() => this.#apply(commands)) ?? this.#apply(commands);
  }

  #apply(commands: readonly Command[]): ApplyResults | Promise<ApplyResults> {
    const results: Uint8Array[] = [];
    let rest: Promise<void> | undefined;
    try {
      if (this.#lifecycle.loss === undefined) {
        if (this.lacksClone) throw new DamagedDirectory("the store of a split shard is missing");
        const isDone = !this.#lifecycle.require().store.mustWrite && this.#run(commands, results);
        if (!isDone) rest = this.#writeAndRun(commands, results);
      }
    } catch (error) {
      rest = this.#lifecycle.fail(error);
    }
    if (rest === undefined) return this.#finishBatch(commands, results);
    return rest.then(() => this.#finishBatch(commands, results));
  }

  async sync(): Promise<number> {
    // If the state is lost, the log is all that this replica has, so it must not be compacted.
    if (this.#lifecycle.loss !== undefined) return 0;
    const index = this.#appliedIndex;
    const { db, store } = this.#lifecycle.require();
    // Do not load the history while the log is being replayed, since that would delay the shards
    // that are still opening. After a crash, earlier entries count towards the first checkpoint, which
    // may therefore come right after the replay.
    const isRecovering = !this.#hasSynced && db.stats().open?.staleLockTakenOver === true;
    if (!isRecovering && index > this.#committedAtOpen) this.#lifecycle.startLoadingHistory();
    this.#hasSynced = true;
    await this.#deps.syncLog?.();
    await store.write();
    const syncing = db.sync();
    this.#deps.watchWrite?.(syncing);
    await syncing;
    // Compaction must wait until the history is read from the log. Only shutdown blocks on that.
    if (this.#lifecycle.isStopping) await this.loadWatchHistory();
    return this.#lifecycle.isHistoryLoaded ? index : 0;
  }

  /** A frozen view with at least the commands applied so far. The caller releases it. */
  async pin(): Promise<StoreView> {
    return this.#lifecycle.require().store.snapshot();
  }

  async snapshot(): Promise<TakenSnapshot> {
    const { db, store } = this.#lifecycle.require();
    await this.loadWatchHistory();
    await store.write();
    const { fileSystem } = this.#deps.ports;
    const index = this.#appliedIndex;
    const history = this.history.encode((key) => db.getSync(key), { withReferences: false });
    const path = this.#lifecycle.directory.beginCheckpoint();
    return { index, chunks: await takeSnapshot(fileSystem, path, db, history) };
  }

  restore(snapshot: ReceivedSnapshot): Promise<void> {
    return this.#lifecycle.restore(snapshot);
  }

  /**
   * Stops waiting for space on a full disk. The unwritten commands remain in the log. Call it only
   * once the group is closing, since a running group would treat the failed write as a failure of
   * the replica.
   */
  giveUpWaiting(): void {
    this.#lifecycle.giveUpWaiting();
  }

  close(): Promise<void> {
    return this.#lifecycle.close();
  }

  /**
   * Runs the commands that have no result yet, and makes their effects visible.
   * @returns false if it stopped because the buffer has to be written
   */
  #run(commands: readonly Command[], results: Uint8Array[]): boolean {
    const { runner, state, store } = this.#lifecycle.require();
    const { flushBytes } = this.#deps.options;
    let mustWrite = false;
    while (!mustWrite && results.length < commands.length) {
      const { index, data, term } = commands[results.length] as Command;
      mustWrite = store.bytes >= (hasTrait(data, "walksKeys") ? MAX_WALKED_BYTES : flushBytes);
      mustWrite ||= this.#awaitsClone(data);
      if (mustWrite) break;
      const result = runner.run(index, data, term);
      // Nobody waits for the marks that are replayed after a restart.
      if (isMarkResult(result) && index > this.#committedAtOpen) {
        this.marks.pin(state.revision, () => store.viewAt(state.head));
      }
      // Drop large results that nobody awaits. A replica that is catching up would otherwise keep
      // all values that a batch has read.
      const isUnused = result.length > LARGE_RESULT_BYTES && this.#isAwaited?.(index) === false;
      results.push(isUnused ? new Uint8Array(0) : result);
      mustWrite = runner.hasChecksum || state.hasFailedRead;
    }
    if (state.index !== this.#appliedIndex) store.advance(state.head);
    this.#appliedIndex = state.index;
    this.#revision = state.revision;
    this.#nowMs = state.nowMs();
    this.#latestChange = this.history.latest;
    return !mustWrite;
  }

  async #writeAndRun(commands: readonly Command[], results: Uint8Array[]): Promise<void> {
    const { db, runner, store } = this.#lifecycle.require();
    try {
      do {
        await store.write();
        if (runner.takeChecksum()) this.#checksums.begin(this.#revision, db.snapshot());
        // A replica whose clone fails receives the child's state as a snapshot instead.
        if (this.#awaitsClone(commands[results.length]?.data))
          await this.clone().catch(() => undefined);
      } while (store.mustWrite || !this.#run(commands, results));
    } catch (error) {
      await this.#lifecycle.fail(error);
    }
  }

  #awaitsClone(next: Uint8Array | undefined): boolean {
    const seal = next !== undefined && isUnseal(next) ? this.layout?.seal : undefined;
    return seal !== undefined && !this.#cloner.hasTried(seal);
  }

  #finishBatch(commands: readonly Command[], results: readonly Uint8Array[]): ApplyResults {
    this.#notify();
    return results.length === commands.length ? results : commands.map((_, at) => results[at]);
  }

  #notify(): void {
    const seal = this.layout?.seal;
    // A failure can be ignored here: the leader asks for the clone's outcome, which retries it.
    if (seal !== undefined && !this.#cloner.hasBegun(seal)) this.clone().catch(() => undefined);
    for (const listener of this.#listeners) listener();
  }

  #attach(db: ShardStore, store: BufferedStore): Opened {
    const head = readShardHead(db);
    this.#sessions.load(db);
    const state = new ShardState(store, this.history, head, () => this.#deps.isAlone?.() ?? false);
    const runner = new CommandRunner({ db: store, state, sessions: this.#sessions });
    this.#appliedIndex = head.index;
    this.#revision = state.revision;
    this.#nowMs = head.nowMs;
    this.#latestChange = this.history.latest;
    return { db, store, state, runner };
  }
}
