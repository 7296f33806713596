/**
 * A shard's replicated state, in its own store. The Raft log is the durable copy, so
 * commands only change a buffer (`buffered-store.ts`), and the store is synced when the log is compacted.
 *
 * Invariant: whenever other code runs, reads show exactly the commands up to `appliedIndex`.
 */

import type { ApplyResults, Command, OnDiskStateMachine, TakenSnapshot } from "@titan/raft";
import { isIndexDamage } from "../model/kv/engine-failure.js";
import { toStoreKey } from "../model/kv/keyspace.js";
import { KvError } from "../model/kv/kv-error.js";
import { waitFor } from "../model/waiting.js";
import { hasTrait, keysNamedBy } from "./commands/command-codec.js";
import { CommandRunner } from "./commands/command-runner.js";
import { SessionTable } from "./commands/session-table.js";
import { toHistoryFile } from "./history/earlier-history.js";
import { type HistoryLoaderDeps, prepareHistory } from "./history/history-loader.js";
import { installSnapshot, type ReceivedSnapshot } from "./install-snapshot.js";
import { lostStore } from "./replica-errors.js";
import { type ShardChecksum, ShardChecksums } from "./shard-checksums.js";
import { storeOptions } from "./shard-options.js";
import type { ShardHistory } from "./shard-replica.js";
import { BufferedStore } from "./state/buffered-store.js";
import { ChangeHistory } from "./state/change-history.js";
import { ShardState } from "./state/shard-state.js";
import { readShardHead } from "./state/system-keys.js";
import { openShardStore, type StoreOptions } from "./store/bitcask-store.js";
import { ShardDirectory } from "./store/shard-directory.js";
import { takeSnapshot } from "./store/shard-snapshot.js";
import type { ShardStore, StoreReader, StoreStats, StoreView } from "./store/shard-store.js";
import { isLoss, isStoreError } from "./store/store-errors.js";

export interface ShardMachineDeps extends HistoryLoaderDeps {
  /** The replica's own directory, created if missing. */
  readonly directory: string;
  /** Whether this is the only replica. @default false */
  readonly isAlone?: () => boolean;
  /** Set if the store is known to be unusable: the machine then opens without state. */
  readonly lostBy?: Error | undefined;
  /** The commit index recorded in the group's log. @default 0 */
  readonly committed?: () => number;
  /** Syncs a log that does not sync each write, so that a synced store is never ahead of it. */
  readonly syncLog?: () => Promise<void>;
  /** Called with each attempt to write to a full disk. */
  readonly onStalled?: (error: unknown) => void;
  /** Called when the store cannot be closed cleanly. The log still has everything. */
  readonly onCloseFailed?: (error: unknown) => void;
}

interface Opened {
  /** Excludes the changes buffered in `store`. */
  readonly db: ShardStore;
  readonly store: BufferedStore;
  readonly state: ShardState;
  readonly runner: CommandRunner;
}

/** A command that walks keys has to sort the buffered ones, so a larger buffer is written first. */
const MAX_WALKED_BYTES = 2048;
const LARGE_RESULT_BYTES = 4096;

export class ShardMachine implements OnDiskStateMachine {
  readonly kind = "on-disk";
  /** A snapshot reads a checkpoint of the store. */
  readonly snapshotIsCopy = true;
  readonly history: ChangeHistory;
  readonly #deps: ShardMachineDeps;
  readonly #directory: ShardDirectory;
  readonly #storeOptions: StoreOptions;
  readonly #sessions = new SessionTable();
  readonly #checksums: ShardChecksums;
  readonly #listeners = new Set<() => void>();
  #opened: Opened | undefined;
  #isAwaited: ((index: Command["index"]) => boolean) | undefined;
  #appliedIndex = 0;
  #revision = 0;
  #nowMs = 0;
  #latestChange = 0;
  #failGroup: ((error: unknown) => void) | undefined;
  #loadHistory: (() => Promise<void>) | undefined;
  /** Index damage that was found before the store was attached. */
  #earlyDamage: Error | undefined;
  #committedAtOpen = 0;
  #isClosed = false;
  #isStopping = false;
  #loss: KvError | undefined;

  constructor(deps: ShardMachineDeps) {
    this.#deps = deps;
    this.#directory = new ShardDirectory(deps.ports.fileSystem, deps.directory);
    this.#storeOptions = {
      ...storeOptions(deps.options, deps.ports),
      // The node reopens a failed group, which rebuilds the index. The timer leaves the failed call.
      onIndexDamage: (error) => {
        if (this.#opened === undefined) this.#earlyDamage = error;
        else deps.ports.clock.schedule(0, () => this.#failGroup?.(error));
      },
    };
    this.history = new ChangeHistory(deps.options.history, deps.options.recentValues);
    this.#checksums = new ShardChecksums(deps.ports.clock);
  }

  /** The revision of the last visible change, or the history's floor. */
  get latestChange(): number {
    return this.#latestChange;
  }

  /**
   * Set when the disk has lost something that a command needs, and other replicas exist. This one
   * then skips commands and refuses reads, but still votes and keeps its log, until a snapshot from
   * another replica brings its state back.
   */
  get loss(): KvError | undefined {
    return this.#loss;
  }

  /** Why this replica will apply no more commands, if it will not. */
  get refusal(): KvError | undefined {
    return this.#loss ?? (this.#isClosed ? notOpen() : undefined);
  }

  /** Statistics that include buffered keys; undefined if the store is closed or has failed. */
  stats(): StoreStats | undefined {
    try {
      return this.#opened?.store.addTo(this.#opened.db.stats());
    } catch (error) {
      if (!isStoreError(error)) throw error;
      return undefined;
    }
  }

  /** The records as of `appliedIndex`. @throws KvError `NOT_SERVING` */
  get db(): StoreReader {
    return this.#require().store;
  }

  get usage(): BufferedStore["usage"] | undefined {
    return this.#opened?.store.usage;
  }

  /** The keys on hold. @throws KvError `NOT_SERVING` when the machine is not open */
  get holds(): ShardState["holds"] {
    return this.#require().state.holds;
  }

  /** Only commands may change it. @throws KvError `NOT_SERVING` */
  get state(): ShardState {
    return this.#require().state;
  }

  get prepared(): ShardState["prepared"] | undefined {
    return this.#opened?.state.prepared;
  }

  get hasLocks(): boolean {
    return this.#opened !== undefined && this.#opened.state.prepared.size > 0;
  }

  /** Every command up to here shows in reads, and none after. */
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

  /** Before this time of the shard's clock no key expires. */
  get earliestExpiryMs(): number {
    return this.#opened?.state.earliestExpiryMs ?? Infinity;
  }

  /** Before this time of the shard's clock no key, hold or session ends. */
  get earliestDueMs(): number {
    const opened = this.#opened;
    if (opened === undefined) return Infinity;
    const { earliestExpiryMs, holds } = opened.state;
    return Math.min(earliestExpiryMs, holds.earliestEndMs, this.#sessions.earliestIdleMs);
  }

  /** The number of internal records in the store. */
  get ownRecords(): number {
    return 1 + this.#sessions.records + (this.#opened?.state.ownRecords ?? 0);
  }

  /** The applied changes after `from`. @throws storage errors */
  changes(from: number, page: { readonly changes: number; readonly bytes: number }): ShardHistory {
    const { db } = this;
    return this.history.read(from, this.#revision, page, (key) => db.getSync(key));
  }

  /** Loads the changes from before the restart. @returns undefined once done */
  loadWatchHistory(): Promise<void> | undefined {
    return this.#loadHistory?.();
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

  /** The digest as of a checksum command; undefined if this run has not applied it. */
  checksum(index: number): Promise<ShardChecksum | undefined> {
    return this.#checksums.of(index);
  }

  async open(fail?: (error: unknown) => void): Promise<number> {
    this.#failGroup = fail;
    this.#committedAtOpen = this.#deps.committed?.() ?? 0;
    let cause: unknown = this.#deps.lostBy;
    try {
      if (cause === undefined) return await this.#open();
      await this.#directory.open();
    } catch (error) {
      if (!isLoss(error) || this.#isAlone) throw error;
      cause = error;
    }
    await this.#markStateLost(cause);
    return this.#deps.committed?.() ?? 0;
  }

  prefetch(keyspace: number, keys: readonly Uint8Array[]): Promise<void> | undefined {
    return this.#opened?.db.prefetch?.(keys.map((key) => toStoreKey(keyspace, key)));
  }

  /** Synchronous, unless index blocks have to be loaded or the buffer has to be written first. */
  apply(
    commands: readonly Command[],
    isAwaited?: (index: Command["index"]) => boolean,
  ): ApplyResults | Promise<ApplyResults> {
    this.#isAwaited = isAwaited;
    const loading = this.#opened?.db.prefetch?.(commands.flatMap(({ data }) => keysNamedBy(data)));
    return loading?.then(() => this.#apply(commands)) ?? this.#apply(commands);
  }

  #apply(commands: readonly Command[]): ApplyResults | Promise<ApplyResults> {
    const results: Uint8Array[] = [];
    let rest: Promise<void> | undefined;
    try {
      if (this.#loss === undefined) {
        const isDone = !this.#require().store.mustWrite && this.#run(commands, results);
        if (!isDone) rest = this.#writeAndRun(commands, results);
      }
    } catch (error) {
      rest = this.#fail(error);
    }
    if (rest === undefined) return this.#finishBatch(commands, results);
    return rest.then(() => this.#finishBatch(commands, results));
  }

  async sync(): Promise<number> {
    // Without its state the log is all that this replica has, so it must not be compacted.
    if (this.#loss !== undefined) return 0;
    const index = this.#appliedIndex;
    const { db, store } = this.#require();
    // During the replay of the log, loading would delay the shards that are still opening.
    if (index > this.#committedAtOpen) this.#startLoadingHistory();
    await this.#deps.syncLog?.();
    await store.write();
    await db.sync();
    // Compaction must wait until the history is read from the log. Only shutdown blocks on that.
    if (this.#isStopping) await this.loadWatchHistory();
    return this.#loadHistory === undefined ? index : 0;
  }

  /** A frozen view with at least the commands applied so far. The caller releases it. */
  async pin(): Promise<StoreView> {
    return this.#require().store.snapshot();
  }

  async snapshot(): Promise<TakenSnapshot> {
    const { db, store } = this.#require();
    await this.loadWatchHistory();
    await store.write();
    const { fileSystem } = this.#deps.ports;
    const index = this.#appliedIndex;
    const history = this.history.encode((key) => db.getSync(key), { withReferences: false });
    const path = this.#directory.beginCheckpoint();
    return { index, chunks: await takeSnapshot(fileSystem, path, db, history) };
  }

  async restore(snapshot: ReceivedSnapshot): Promise<void> {
    await this.loadWatchHistory();
    const old = this.#opened;
    const oldPath = this.#directory.store;
    this.#earlyDamage = undefined;
    const db = await installSnapshot(snapshot, this.#directory, this.#storeOptions, this.history);
    this.#checksums.forget();
    try {
      this.#attach(db);
    } catch (error) {
      await db.close().catch(() => undefined);
      throw error;
    }
    this.#loss = undefined;
    old?.store.abandon(notOpen());
    await old?.db.close();
    await this.#directory.remove(oldPath);
    for (const listener of this.#listeners) listener();
  }

  /**
   * Stops waiting for a full disk, and leaves the unwritten commands to the log. It must be called
   * only once the group is closing, since a running one would take that for a failure.
   */
  giveUpWaiting(): void {
    this.#isStopping = true;
    this.#opened?.store.giveUpWaiting();
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.giveUpWaiting();
    this.#checksums.forget();
    const opened = this.#opened;
    if (opened === undefined) return;
    const { db, store } = opened;
    try {
      let history: Uint8Array;
      try {
        await store.write();
        await this.loadWatchHistory();
        history = this.history.encode((key) => db.getSync(key), { withReferences: true });
      } finally {
        await db.close();
      }
      // The history is saved last, so that it is never ahead of the store.
      await this.#directory.saveHistory(toHistoryFile(this.#revision, history));
    } catch (error) {
      this.#deps.onCloseFailed?.(error);
      // The log is compacted only after `sync`, so no data is lost, and watches can restart. One
      // shard's disk must not block shutdown.
    } finally {
      this.#opened = undefined;
      for (const listener of this.#listeners) listener();
    }
  }

  async #open(mayRetry = true): Promise<number> {
    this.#earlyDamage = undefined;
    const created = (await this.#directory.open()) ? undefined : await this.#directory.begin();
    const db = await openShardStore(created?.path ?? this.#directory.store, this.#storeOptions);
    try {
      if (created !== undefined) {
        await this.#directory.take(created.number);
        await this.#directory.takeHistory(0);
        return this.#attach(db);
      }
      this.#loadHistory = await prepareHistory(this.#deps, this.history, db, this.#directory, {
        onDue: () => this.#startLoadingHistory(),
        onLoaded: () => {
          this.#latestChange = this.history.latest;
          this.#loadHistory = undefined;
        },
      });
      return this.#attach(db);
    } catch (error) {
      // Otherwise its lock would make every later attempt fail.
      await db.close().catch(() => undefined);
      if (mayRetry && isIndexDamage(error)) return this.#open(false);
      throw error;
    }
  }

  /**
   * Runs the commands that have no result yet, and makes their effects visible.
   * @returns false if it stopped because the buffer has to be written
   */
  #run(commands: readonly Command[], results: Uint8Array[]): boolean {
    const { runner, state, store } = this.#require();
    const { flushBytes } = this.#deps.options;
    let mustWrite = false;
    while (!mustWrite && results.length < commands.length) {
      const { index, data } = commands[results.length] as Command;
      mustWrite = store.bytes >= (hasTrait(data, "walksKeys") ? MAX_WALKED_BYTES : flushBytes);
      if (mustWrite) break;
      const result = runner.run(index, data);
      // A replica that catches up would otherwise hold the values that a whole batch has read.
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
    const { db, runner, store } = this.#require();
    try {
      do {
        await store.write();
        if (runner.takeChecksum()) this.#checksums.begin(this.#revision, db.snapshot());
      } while (store.mustWrite || !this.#run(commands, results));
    } catch (error) {
      await this.#fail(error);
    }
  }

  #finishBatch(commands: readonly Command[], results: readonly Uint8Array[]): ApplyResults {
    for (const listener of this.#listeners) listener();
    return results.length === commands.length ? results : commands.map((_, at) => results[at]);
  }

  /** Discards a partly applied command. @throws the error, unless a peer can repair the state */
  async #fail(error: unknown): Promise<void> {
    this.#opened?.store.abandon(error);
    if (!isLoss(error) || this.#isAlone) throw error;
    await this.#markStateLost(error);
  }

  get #isAlone(): boolean {
    return this.#deps.isAlone?.() ?? false;
  }

  async #markStateLost(cause: unknown): Promise<void> {
    this.#loss = lostStore(cause);
    this.#checksums.forget();
    const opened = this.#opened;
    this.#opened = undefined;
    await opened?.db.close().catch(() => undefined);
  }

  /** Resumes from the state in `db`. @returns the index of its last command */
  #attach(db: ShardStore): number {
    if (this.#earlyDamage !== undefined) throw this.#earlyDamage;
    const head = readShardHead(db);
    this.#sessions.load(db);
    const store = new BufferedStore(db, {
      clock: this.#deps.ports.clock,
      options: this.#deps.options,
      onStalled: (error) => this.#deps.onStalled?.(error),
      onFailed: (error) => this.#failGroup?.(error),
    });
    if (this.#isStopping) store.giveUpWaiting();
    const state = new ShardState(store, this.history, head, () => this.#isAlone);
    const runner = new CommandRunner({ db: store, state, sessions: this.#sessions });
    this.#opened = { db, store, state, runner };
    this.#appliedIndex = head.index;
    this.#revision = state.revision;
    this.#nowMs = head.nowMs;
    this.#latestChange = this.history.latest;
    return head.index;
  }

  #startLoadingHistory(): void {
    this.loadWatchHistory()?.catch((error: unknown) => this.#failGroup?.(error));
  }

  #require(): Opened {
    if (this.#loss !== undefined) throw this.#loss;
    if (this.#opened === undefined) throw notOpen();
    return this.#opened;
  }
}

function notOpen(): KvError {
  return new KvError({ code: "NOT_SERVING", message: "the shard's store is not open" });
}
