/**
 * A shard's replicated state, in a Bitcask store of its own. The Raft log is the durable copy, so
 * commands only change a buffer (`buffered-store.ts`), and the store is synced when the log is cut.
 *
 * Invariant: whenever other code runs, reads show exactly the commands up to `appliedIndex`.
 */
import {
  type Bitcask,
  type BitcaskPorts,
  type BitcaskStats,
  isBitcaskError,
  type Snapshot,
} from "@titan/bitcask";
import type { ApplyResults, Command, OnDiskStateMachine, TakenSnapshot } from "@titan/raft";
import { KvError } from "../model/kv/kv-error.js";
import { hasTrait } from "./commands/command-codec.js";
import { CommandRunner } from "./commands/command-runner.js";
import { SessionTable } from "./commands/session-table.js";
import { loadEarlier, toHistoryFile } from "./history/earlier-history.js";
import { isLoss, lostStore } from "./replica-errors.js";
import { type ShardChecksum, ShardChecksums } from "./shard-checksums.js";
import { ShardDirectory } from "./shard-directory.js";
import {
  openShardStore,
  type ResolvedShardOptions,
  reencryptStore,
  storeOptions,
} from "./shard-options.js";
import type { ShardHistory } from "./shard-replica.js";
import { readSnapshot, takeSnapshot } from "./shard-snapshot.js";
import { BufferedStore, type StoreReader } from "./state/buffered-store.js";
import { ChangeHistory } from "./state/change-history.js";
import { ShardState } from "./state/shard-state.js";
import { encodeHead, HEAD_KEY, readShardHead } from "./state/system-keys.js";

export interface ShardMachineDeps {
  /** The replica's own directory, which is made if it is missing. */
  readonly directory: string;
  readonly ports: BitcaskPorts;
  readonly options: ResolvedShardOptions;
  /** Whether there is no other replica that could take this one's place. @default there is one */
  readonly isAlone?: () => boolean;
  /** Set if the store is known to be of no use: the machine then opens without state. */
  readonly lostBy?: Error | undefined;
  /** All commands up to here are committed, as the group's log knows. @default 0 */
  readonly committed?: () => number;
  /** The commands of the log up to an index, the newest first. @default none */
  readonly commands?: (through: number) => Iterable<Command>;
  /** Syncs a log that does not sync each write, so that a synced store is never ahead of it. */
  readonly syncLog?: () => Promise<void>;
  /** Called with each attempt to write to a full disk. */
  readonly onStalled?: (error: unknown) => void;
  /** Called when the store cannot be closed cleanly. The log still has everything. */
  readonly onCloseFailed?: (error: unknown) => void;
}

interface Opened {
  /** It lacks what is buffered in `store`. */
  readonly db: Bitcask;
  readonly store: BufferedStore;
  readonly state: ShardState;
  readonly runner: CommandRunner;
}

/** A command that walks keys has to sort the buffered ones, so a larger buffer is written first. */
const MAX_WALKED_BYTES = 2048;
/** The earlier history is loaded after one to two times this, so that shards take turns. */
const RECALL_MS = 3_000;
/** How much larger than in memory a history may be in a file. */
const HISTORY_FILE_OVERHEAD_BYTES = 1024 * 1024;

export class ShardMachine implements OnDiskStateMachine {
  readonly kind = "on-disk";
  readonly history: ChangeHistory;
  readonly #deps: ShardMachineDeps;
  readonly #directory: ShardDirectory;
  readonly #sessions = new SessionTable();
  readonly #checksums: ShardChecksums;
  readonly #listeners = new Set<() => void>();
  #opened: Opened | undefined;
  #appliedIndex = 0;
  #revision = 0;
  #nowMs = 0;
  #latestChange = 0;
  #failGroup: ((error: unknown) => void) | undefined;
  #recall: (() => Promise<void>) | undefined;
  #isClosed = false;
  #isGivenUp = false;
  #loss: KvError | undefined;

  constructor(deps: ShardMachineDeps) {
    this.#deps = deps;
    this.#directory = new ShardDirectory(deps.ports.fileSystem, deps.directory);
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

  /** Figures of the store, buffered keys included; undefined when it is not open, or has failed. */
  stats(): BitcaskStats | undefined {
    if (this.#opened === undefined) return undefined;
    try {
      const stats = this.#opened.db.stats();
      const { keys, bytes, indexBytes } = this.#opened.store.growth();
      const keydirUsedBytes = Math.max(0, stats.keydirUsedBytes + indexBytes);
      return {
        ...stats,
        keys: stats.keys + keys,
        liveBytes: stats.liveBytes + bytes,
        keydirUsedBytes,
      };
    } catch (error) {
      if (!isBitcaskError(error)) throw error;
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

  /** Records of the shard's own among the keys of the store. */
  get ownRecords(): number {
    return 1 + this.#sessions.records + (this.#opened?.state.ownRecords ?? 0);
  }

  /** Changes behind `from`, up to what shows in reads. @throws what reading the store throws */
  changes(from: number, page: { readonly changes: number; readonly bytes: number }): ShardHistory {
    const { db } = this;
    return this.history.read(from, this.#revision, page, (key) => db.getSync(key));
  }

  /** Adds the changes from before the opening to the history. @returns undefined once done */
  recallHistory(): Promise<void> | undefined {
    return this.#recall?.();
  }

  /** Calls `listener` after commands or a snapshot. @returns a function that ends the calls */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** The digest as of a checksum command; undefined if this run has not applied it. */
  checksum(index: number): Promise<ShardChecksum | undefined> {
    return this.#checksums.of(index);
  }

  async open(fail?: (error: unknown) => void): Promise<number> {
    this.#failGroup = fail;
    let cause: unknown = this.#deps.lostBy;
    try {
      if (cause === undefined) return await this.#open();
      await this.#directory.open();
    } catch (error) {
      if (!isLoss(error) || this.#isAlone) throw error;
      cause = error;
    }
    await this.#lose(cause);
    return this.#deps.committed?.() ?? 0;
  }

  /** Answers at once, unless the buffer has to be written first. */
  apply(commands: readonly Command[]): ApplyResults | Promise<ApplyResults> {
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
    if (rest === undefined) return this.#answer(commands, results);
    return rest.then(() => this.#answer(commands, results));
  }

  async sync(): Promise<number> {
    // Without its state the log is all that this replica has, so it must not be cut.
    if (this.#loss !== undefined) return 0;
    const index = this.#appliedIndex;
    const { db, store } = this.#require();
    this.#beginRecall();
    await this.#deps.syncLog?.();
    await store.write();
    await db.sync();
    // The log is not cut until the history has been read from it. Only a stop waits for that.
    if (this.#isGivenUp) await this.recallHistory();
    return this.#recall === undefined ? index : 0;
  }

  /** A frozen view with at least the commands applied so far. The caller releases it. */
  async pin(): Promise<Snapshot> {
    await this.#require().store.write();
    return this.#require().db.snapshot();
  }

  async snapshot(): Promise<TakenSnapshot> {
    const { db, store } = this.#require();
    await this.recallHistory();
    await store.write();
    const { fileSystem } = this.#deps.ports;
    const index = this.#appliedIndex;
    const history = this.history.encode((key) => db.getSync(key), { withReferences: false });
    const options = storeOptions(this.#deps.options, this.#deps.ports);
    const deps = { fileSystem, options, directory: this.#directory };
    return { index, chunks: await takeSnapshot(deps, db, history) };
  }

  async restore(snapshot: {
    readonly index: number;
    readonly chunks: AsyncIterable<Uint8Array>;
  }): Promise<void> {
    await this.recallHistory();
    const { number, path } = await this.#directory.begin();
    const old = this.#opened;
    const oldPath = this.#directory.store;
    let db: Bitcask | undefined;
    let mayBeCurrent = false;
    try {
      const history = await readSnapshot(this.#deps.ports.fileSystem, path, snapshot.chunks);
      db = await this.#openStore(path);
      await reencryptStore(db, this.#deps.options.store.encryption);
      const head = { ...readShardHead(db), index: snapshot.index };
      await db.batch([{ type: "put", key: HEAD_KEY, value: encodeHead(head) }], { sync: "always" });
      this.history.load(history);
      mayBeCurrent = true;
      await this.#directory.take(number);
    } catch (error) {
      await db?.close().catch(() => undefined);
      // The next opening removes whichever store `current` does not name.
      if (!mayBeCurrent) await this.#directory.remove(path).catch(() => undefined);
      throw error;
    }
    this.#checksums.forget();
    this.#use(db);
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
    this.#isGivenUp = true;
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
        await this.recallHistory();
        history = this.history.encode((key) => db.getSync(key), { withReferences: true });
      } finally {
        await db.close();
      }
      // The history is saved last, so that it is never ahead of the store.
      await this.#directory.saveHistory(toHistoryFile(this.#revision, history));
    } catch (error) {
      this.#deps.onCloseFailed?.(error);
      // Nothing is lost: the log is cut only behind a `sync`, and without a history watches begin
      // anew. One shard's disk must not keep the node from ending.
    } finally {
      this.#opened = undefined;
      for (const listener of this.#listeners) listener();
    }
  }

  async #open(): Promise<number> {
    if (!(await this.#directory.open())) {
      const { number, path } = await this.#directory.begin();
      const db = await this.#openStore(path);
      await this.#directory.take(number);
      await this.#directory.takeHistory(0);
      return this.#use(db);
    }
    const db = await this.#openStore(this.#directory.store);
    await this.#prepareRecall(db);
    return this.#use(db);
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
      results.push(runner.run(index, data));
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

  #answer(commands: readonly Command[], results: readonly Uint8Array[]): ApplyResults {
    for (const listener of this.#listeners) listener();
    return results.length === commands.length ? results : commands.map((_, at) => results[at]);
  }

  /** The buffer may hold half of a command now. @throws the error, unless a peer can mend it */
  async #fail(error: unknown): Promise<void> {
    this.#opened?.store.abandon(error);
    if (!isLoss(error) || this.#isAlone) throw error;
    await this.#lose(error);
  }

  get #isAlone(): boolean {
    return this.#deps.isAlone?.() ?? false;
  }

  async #lose(cause: unknown): Promise<void> {
    this.#loss = lostStore(cause);
    this.#checksums.forget();
    const opened = this.#opened;
    this.#opened = undefined;
    await opened?.db.close().catch(() => undefined);
  }

  #openStore(path: string): Promise<Bitcask> {
    return openShardStore(path, this.#deps.options, this.#deps.ports);
  }

  /** Goes on from what `db` holds. @returns the index of its last command */
  #use(db: Bitcask): number {
    const head = readShardHead(db);
    this.#sessions.load(db);
    const store = new BufferedStore(db, {
      clock: this.#deps.ports.clock,
      options: this.#deps.options,
      onStalled: (error) => this.#deps.onStalled?.(error),
      onFailed: (error) => this.#failGroup?.(error),
    });
    if (this.#isGivenUp) store.giveUpWaiting();
    const state = new ShardState(store, this.history, head, () => this.#isAlone);
    const runner = new CommandRunner({ db: store, state, sessions: this.#sessions });
    this.#opened = { db, store, state, runner };
    this.#appliedIndex = head.index;
    this.#revision = state.revision;
    this.#nowMs = head.nowMs;
    this.#latestChange = this.history.latest;
    return head.index;
  }

  #beginRecall(): void {
    this.recallHistory()?.catch((error: unknown) => this.#failGroup?.(error));
  }

  async #prepareRecall(db: Bitcask): Promise<void> {
    const { options, ports, commands } = this.#deps;
    const head = readShardHead(db);
    // The history is indexed by revision.
    const index = head.index + (head.revisionOffset ?? 0);
    this.history.reset(index);
    const most = 2 * options.history.bytes + HISTORY_FILE_OVERHEAD_BYTES;
    const file = await this.#directory.takeHistory(most);
    const log = commands?.(head.index) ?? [];
    const source = { index: head.index, file, view: db.snapshot(), commands: log };
    const cancel = ports.clock.schedule(RECALL_MS + ports.random.nextInt(RECALL_MS), () => {
      this.#beginRecall();
    });
    const load = async (): Promise<void> => {
      cancel();
      const earlier = new ChangeHistory(options.history, options.recentValues);
      await loadEarlier(earlier, source, ports.clock);
      this.history.prepend(earlier, index);
      this.#latestChange = this.history.latest;
      this.#recall = undefined;
    };
    let loading: Promise<void> | undefined;
    this.#recall = () => (loading ??= load());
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
