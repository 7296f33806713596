/** Opens, replaces and closes a replica's store, and tracks whether its state has been lost. */

import { closeAfter } from "@titan/platform";
import { isIndexDamage } from "../model/kv/engine-failure.js";
import { KvError } from "../model/kv/kv-error.js";
import type { CommandRunner } from "./commands/command-runner.js";
import { toHistoryFile } from "./history/earlier-history.js";
import { HistoryJournal } from "./history/history-journal.js";
import { type HistoryLoaderDeps, prepareHistory } from "./history/history-loader.js";
import { installSnapshot, type ReceivedSnapshot } from "./install-snapshot.js";
import { lostStore } from "./replica-errors.js";
import { storeOptions } from "./shard-options.js";
import { adoptClone } from "./split/adopt-clone.js";
import { BufferedStore } from "./state/buffered-store.js";
import type { ChangeHistory } from "./state/change-history.js";
import type { ShardState } from "./state/shard-state.js";
import { openShardStore, type StoreOptions } from "./store/bitcask-store.js";
import { ShardDirectory } from "./store/shard-directory.js";
import type { ShardStore } from "./store/shard-store.js";
import { isLoss } from "./store/store-errors.js";

export interface LifecycleDeps extends HistoryLoaderDeps {
  /** The shard's number. If a split has cloned a store for this shard, that becomes its first state. */
  readonly shard?: number;
  /** The replica's own directory, created if missing. */
  readonly directory: string;
  /** Whether this is the only replica. @default false */
  readonly isAlone?: () => boolean;
  /** Set if the store is known to be unusable: the machine then opens without state. */
  readonly lostBy?: Error | undefined;
  /** The commit index recorded in the group's log. @default 0 */
  readonly committed?: () => number;
  /** See `RaftHost.watchWrite`. */
  readonly watchWrite?: (write: Promise<unknown>) => void;
  /** Called with each attempt to write to a full disk. */
  readonly onStalled?: (error: unknown) => void;
  /** Called when the store cannot be closed cleanly. The log still has everything. */
  readonly onCloseFailed?: (error: unknown) => void;
}

export interface Opened {
  /** The underlying store, without the changes buffered in `store`. */
  readonly db: ShardStore;
  readonly store: BufferedStore;
  readonly state: ShardState;
  readonly runner: CommandRunner;
}

/** The state machine that runs on the store. */
interface Owner {
  readonly history: ChangeHistory;
  revision(): number;
  /** Resumes from the state in a store that has just been opened. */
  attach(db: ShardStore, store: BufferedStore): Opened;
  /** Called before a store is closed, so that views of it are released. */
  onDetach(): void;
  onHistoryLoaded(): void;
  /** Called after the store was replaced or closed. */
  onChange(): void;
}

export class StoreLifecycle {
  readonly directory: ShardDirectory;
  readonly #deps: LifecycleDeps;
  readonly #owner: Owner;
  readonly #storeOptions: StoreOptions;
  readonly #journal: HistoryJournal;
  #opened: Opened | undefined;
  #loss: KvError | undefined;
  #phase: "running" | "stopping" | "closed" = "running";
  #failGroup: ((error: unknown) => void) | undefined;
  #loadHistory: (() => Promise<void>) | undefined;
  /** Index damage that was found before the store was attached. */
  #earlyDamage: Error | undefined;

  constructor(deps: LifecycleDeps, owner: Owner) {
    this.#deps = deps;
    this.#owner = owner;
    this.directory = new ShardDirectory(deps.ports.fileSystem, deps.directory);
    const { ports, directory, options } = deps;
    this.#journal = new HistoryJournal(ports.fileSystem, directory, owner.history, options.cipher);
    this.#storeOptions = {
      ...storeOptions(deps.options, deps.ports),
      // Fail the Raft group, so that the node reopens it and the index is rebuilt. The timer defers
      // that until the store call that found the damage has returned.
      onEvent: (event) => {
        if (event.type !== "index-damaged") return;
        const { error } = event;
        if (this.#opened === undefined) this.#earlyDamage = error;
        else deps.ports.clock.schedule(0, () => this.#failGroup?.(error));
      },
    };
  }

  get opened(): Opened | undefined {
    return this.#opened;
  }

  get loss(): KvError | undefined {
    return this.#loss;
  }

  get refusal(): KvError | undefined {
    return this.#loss ?? (this.#phase === "closed" ? notOpen() : undefined);
  }

  get isStopping(): boolean {
    return this.#phase !== "running";
  }

  get isHistoryLoaded(): boolean {
    return this.#loadHistory === undefined;
  }

  /** @throws KvError `NOT_SERVING` */
  require(): Opened {
    if (this.#loss !== undefined) throw this.#loss;
    if (this.#opened === undefined) throw notOpen();
    return this.#opened;
  }

  loadHistory(): Promise<void> | undefined {
    return this.#loadHistory?.();
  }

  startLoadingHistory(): void {
    this.loadHistory()?.catch((error: unknown) => this.#failGroup?.(error));
  }

  /** @returns the index of the last command in the store */
  async open(fail?: (error: unknown) => void): Promise<number> {
    this.#failGroup = fail;
    let cause: unknown = this.#deps.lostBy;
    try {
      if (cause === undefined) return await this.#open();
      await this.directory.open();
    } catch (error) {
      if (!isLoss(error) || this.#isAlone) throw error;
      cause = error;
    }
    await this.#markStateLost(cause);
    return this.#deps.committed?.() ?? 0;
  }

  async restore(snapshot: ReceivedSnapshot): Promise<void> {
    await this.loadHistory();
    const old = this.#opened;
    const oldPath = this.directory.store;
    this.#earlyDamage = undefined;
    const db = await installSnapshot(
      snapshot,
      this.directory,
      this.#storeOptions,
      this.#owner.history,
    );
    this.#owner.onDetach();
    try {
      this.#attach(db);
    } catch (error) {
      await db.close().catch(() => undefined);
      throw error;
    }
    this.#loss = undefined;
    old?.store.abandon(notOpen());
    await Promise.all([this.#journal.clear(), old?.db.close()]);
    await this.directory.remove(oldPath);
    this.#owner.onChange();
  }

  giveUpWaiting(): void {
    if (this.#phase === "running") this.#phase = "stopping";
    this.#opened?.store.giveUpWaiting();
  }

  async close(): Promise<void> {
    if (this.#phase === "closed") return;
    this.#phase = "closed";
    this.giveUpWaiting();
    this.#owner.onDetach();
    const opened = this.#opened;
    if (opened === undefined) return this.#owner.history.reset(this.#owner.revision());
    const { db, store } = opened;
    try {
      const history = await closeAfter(db, async () => {
        await store.write();
        await this.loadHistory();
        return this.#owner.history.encode((key) => db.getSync(key), { withReferences: true });
      });
      // The history is saved last, so that it is never ahead of the store.
      await this.directory.saveHistory(toHistoryFile(this.#owner.revision(), history));
      await this.#journal.clear();
    } catch (error) {
      this.#deps.onCloseFailed?.(error);
      // The log is compacted only after `sync`, so no data is lost, and watches can restart. One
      // shard's disk must not block shutdown.
    } finally {
      this.#opened = undefined;
      this.#owner.history.reset(this.#owner.revision());
      this.#owner.onChange();
      await this.#journal.close();
    }
  }

  /** Discards a partly applied command. @throws the error, unless a peer can repair the state */
  async fail(error: unknown): Promise<void> {
    this.#opened?.store.abandon(error);
    if (!isLoss(error) || this.#isAlone) throw error;
    await this.#markStateLost(error);
  }

  async #open(mayRetry = true): Promise<number> {
    this.#earlyDamage = undefined;
    const created = (await this.directory.open()) ? undefined : await this.directory.begin();
    const db = await openShardStore(created?.path ?? this.directory.store, this.#storeOptions);
    try {
      if (created !== undefined) {
        await this.directory.take(created.number);
        await this.directory.takeHistory(0);
        return this.#attach(db);
      }
      await adoptClone(db, this.#deps.shard);
      this.#loadHistory = await prepareHistory(
        this.#deps,
        this.#owner.history,
        db,
        { directory: this.directory, journal: this.#journal },
        {
          onDue: () => this.startLoadingHistory(),
          onLoaded: () => {
            this.#owner.onHistoryLoaded();
            this.#loadHistory = undefined;
          },
        },
      );
      return this.#attach(db);
    } catch (error) {
      // Close the store, or its directory lock would make every later attempt fail.
      await db.close().catch(() => undefined);
      await this.#journal.close();
      if (mayRetry && isIndexDamage(error)) return this.#open(false);
      throw error;
    }
  }

  get #isAlone(): boolean {
    return this.#deps.isAlone?.() ?? false;
  }

  async #markStateLost(cause: unknown): Promise<void> {
    this.#loss = lostStore(cause);
    this.#owner.onDetach();
    const opened = this.#opened;
    this.#opened = undefined;
    await opened?.db.close().catch(() => undefined);
    await this.#journal.clear();
  }

  /** @returns the index of the last command in `db` */
  #attach(db: ShardStore): number {
    if (this.#earlyDamage !== undefined) throw this.#earlyDamage;
    const store: BufferedStore = new BufferedStore(db, {
      clock: this.#deps.ports.clock,
      options: this.#deps.options,
      beforeWrite: ({ index, revisionOffset = 0, nowMs }) =>
        this.#journal.record(store, index + revisionOffset, nowMs),
      watchWrite: this.#deps.watchWrite,
      onStalled: (error) => this.#deps.onStalled?.(error),
      onFailed: (error) => this.#failGroup?.(error),
    });
    if (this.isStopping) store.giveUpWaiting();
    this.#opened = this.#owner.attach(db, store);
    return this.#opened.state.index;
  }
}

function notOpen(): KvError {
  return new KvError({ code: "NOT_SERVING", message: "the shard's store is not open" });
}
