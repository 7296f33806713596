/**
 * The store's public API: it checks arguments, then hands over to `write-queue.ts`,
 * `record-reader.ts`, `scan.ts` and `merge.ts`, which `store.ts` wires together.
 */

import { type CallOptions, checkAsyncSteps } from "@titan/kv-common";
import { checkOptions } from "@titan/platform";
import {
  batchRecords,
  CALL_OPTIONS,
  checkCall,
  MERGE_OPTIONS,
  PUT_OPTIONS,
  toArray,
  toExpiry,
  toReadLimits,
  toSyncMode,
  WRITE_OPTIONS,
} from "../engine/call-arguments.js";
import { hasLimits, limitWait, limitWrites } from "../engine/call-deadline.js";
import type { MergeResult } from "../engine/merge/merge-runner.js";
import { MEMORY } from "../engine/open/directory.js";
import { type Memory, openInMemory } from "../engine/open/open-in-memory.js";
import { openStore } from "../engine/open/open-store.js";
import { readMany } from "../engine/read/read-many.js";
import type { RecordReader } from "../engine/read/record-reader.js";
import { Snapshot } from "../engine/read/snapshot.js";
import type { Store } from "../engine/store.js";
import { checkKey, checkValue } from "../model/bytes.js";
import { createCoding, RAW_CODING, type ViewOptions } from "../model/coding.js";
import type { Entry, KeyedEntry } from "../model/entries.js";
import { rejection, storeClosed, storeReadOnly } from "../model/errors.js";
import {
  type BatchOperation,
  type BitcaskOptions,
  checkOptionRecord,
  type MergeOptions,
  type PutOptions,
  type ReadOptions,
  resolveOptions,
  type ScanOptions,
  type WriteOptions,
} from "../model/options.js";
import type { BitcaskStats } from "../model/stats.js";
import { Changes } from "./atomic/atomic-calls.js";
import { deleteKey, writeRecords } from "./atomic/single-key.js";
import { streamBackup } from "./maintenance/backup.js";
import {
  type CheckpointOptions,
  type CheckpointReport,
  makeCheckpoint,
} from "./maintenance/checkpoint.js";
import type { CreateView, OpenBitcask } from "./signatures.js";
import { StoreApi } from "./store-api.js";
import { TypedBitcask, viewsOf } from "./typed-bitcask.js";

/**
 * Returns a store's write queue, for adapters. It returns `undefined` for a shared store, and for a
 * store from another copy of this package.
 */
export let queueOf: (db: Bitcask) => Store["queue"] | undefined;

/** @internal For the owner of a shared store. */
export let changesOf: (db: Bitcask) => Changes;

/** The name of a method that only Titan's server calls. */
export const PREFETCH: unique symbol = Symbol.for("@titan/bitcask.prefetch");

/**
 * An embedded key-value store. Keys and values are bytes; strings stand for their UTF-8 form.
 *
 * **Order.** Writes take effect in the order in which they were called, decided before the call
 * returns its promise. **Visibility.** Reads and scans see a write from the moment it is as durable
 * as it asked to be, which is when its promise resolves; never before. **Failures.** A rejected
 * write says in `outcome` whether it happened. After a failed write or fsync every call fails with
 * the same code until the store is reopened.
 *
 * The buffer of a key, value or bound can be reused as soon as the call has returned. A returned
 * key or value has a buffer of its own.
 */
export class Bitcask extends StoreApi<Uint8Array, Uint8Array, Uint8Array | string> {
  /** Gives `queueOf` and `changesOf` access to private fields without adding a public member. */
  static {
    queueOf = (db) => (#store in db ? db.#store.queue : undefined);
    changesOf = (db) => db.#changes;
  }

  /** The directory, as given to {@link Bitcask.open}. */
  readonly directory: string;
  readonly #store: Store;
  readonly #memory: Memory | undefined;
  readonly #changes: Changes;
  #closing: Promise<void> | undefined;
  /** Checkpoints in progress: closing waits for them. */
  readonly #copies = new Set<Promise<unknown>>();

  private constructor(directory: string, store: Store, memory?: Memory) {
    const changes = new Changes(
      store,
      (access) => void (access === "write" ? this.#writable() : this.#current("not-applied")),
      () => this.#readable(),
    );
    super(changes, RAW_CODING);
    this.#changes = changes;
    this.directory = directory;
    this.#store = store;
    this.#memory = memory;
  }

  /**
   * Opens the store in `directory`, creating it unless `createIfMissing` is off. With `values` or
   * `keys` it is a {@link TypedBitcask}; without them, a store of bytes. `":memory:"` opens a new
   * store in memory, which lasts until it is closed. With `encryption`, it first encrypts the files
   * that were written without a key.
   * @throws TypeError for a URL; BitcaskError `BITCASK_INCOMPATIBLE` for another database's
   *   directory, `BITCASK_LOCKED`, `BITCASK_CORRUPT`, `BITCASK_NEWER_FORMAT`,
   *   `BITCASK_NOT_FOUND`, `BITCASK_ACCESS_DENIED`, `BITCASK_DISK_FULL`, `BITCASK_INDEX_FULL`,
   *   `BITCASK_INCOMPLETE_COPY`, `BITCASK_ENCRYPTION_KEY_MISSING`, `BITCASK_ENCRYPTION_KEY_WRONG`,
   *   `BITCASK_TOO_MANY_FILES`, `BITCASK_READ_FAILED`, `BITCASK_WRITE_FAILED`,
   *   `BITCASK_SYNC_FAILED`
   */
  static open = ((directory: string, options?: BitcaskOptions & ViewOptions) =>
    Bitcask.#open(directory, options)) as OpenBitcask;

  static async #open(
    directory: string,
    options: BitcaskOptions & ViewOptions = {},
  ): Promise<unknown> {
    checkDirectory(directory);
    checkOptionRecord(options, "open()");
    const { values, keys, ...ofStore } = options;
    const coding = values === undefined && keys === undefined ? undefined : createCoding(options);
    const resolved = resolveOptions(coding === undefined ? options : ofStore);
    const mayCreate = resolved.createIfMissing && !resolved.readOnly;
    const db =
      mayCreate && directory === MEMORY
        ? new Bitcask(directory, ...(await openInMemory(options, resolved)))
        : new Bitcask(directory, await openStore(directory, resolved));
    return coding === undefined ? db : new TypedBitcask(db, db.#changes, coding, "owner");
  }

  /**
   * The same store with typed keys and values: `db.view({ values: "json" })`. Both are strings
   * unless the options say otherwise. Closing a view does nothing.
   */
  get view(): CreateView<string, string, string> {
    return viewsOf(this, this.#changes, RAW_CODING.options);
  }

  /**
   * Stores `value` under `key`. An empty value is stored like any other. Writes that complete
   * together may share one promise.
   * @throws BitcaskError `BITCASK_KEY_EMPTY`, `BITCASK_KEY_TOO_LARGE`, `BITCASK_VALUE_TOO_LARGE`,
   *   `BITCASK_INVALID_STRING`, `BITCASK_DISK_FULL`, `BITCASK_OVERLOADED`, `BITCASK_INDEX_FULL`,
   *   `BITCASK_TOO_MANY_FILES`, `BITCASK_READ_ONLY`, `BITCASK_CLOSED`, `BITCASK_WRITE_FAILED`,
   *   `BITCASK_SYNC_FAILED`
   */
  put(key: Uint8Array | string, value: Uint8Array | string, options?: PutOptions): Promise<void> {
    try {
      const store = this.#writable();
      checkKey(key, store.options.maxKeyBytes);
      checkValue(value, store.options.maxValueBytes);
      checkOptions(options, PUT_OPTIONS, "put()");
      const expiresAt = options ? toExpiry(options, store.time) : 0;
      if (hasLimits(options))
        return writeRecords(this.#changes.begin().state, [{ key, value, expiresAt }], options);
      return store.queue.put(key, value, expiresAt, toSyncMode(options, store.options.sync));
    } catch (error) {
      return rejection(error);
    }
  }

  /**
   * Removes `key`.
   * @returns whether it existed after the writes that were called before this one
   */
  delete(key: Uint8Array | string, options?: WriteOptions): Promise<boolean> {
    try {
      const store = this.#writable();
      checkKey(key, store.options.maxKeyBytes);
      checkOptions(options, WRITE_OPTIONS, "delete()");
      if (hasLimits(options)) return deleteKey(this.#changes.begin().state, key, options);
      return store.queue.delete(key, toSyncMode(options, store.options.sync));
    } catch (error) {
      return rejection(error);
    }
  }

  /**
   * Applies all operations in order, or none: also across a crash. Readers and scans see all of
   * them at once. An empty batch does nothing.
   * @throws BitcaskError `BITCASK_BATCH_TOO_LARGE` and those of {@link Bitcask.put}
   */
  batch(operations: readonly BatchOperation[], options?: WriteOptions): Promise<void> {
    try {
      const store = this.#writable();
      checkOptions(options, WRITE_OPTIONS, "batch()");
      const records = batchRecords(store, toArray(operations, "batch()", "operations"));
      if (hasLimits(options)) return writeRecords(this.#changes.begin().state, records, options);
      const sync = toSyncMode(options, store.options.sync);
      return records.length === 0 ? Promise.resolve() : store.queue.batch(records, sync);
    } catch (error) {
      return rejection(error);
    }
  }

  /**
   * The value of `key`, or `undefined`. Blocks for one read of the disk.
   * @throws BitcaskError `BITCASK_CORRUPT`, `BITCASK_READ_FAILED`, `BITCASK_UNKNOWN_CODEC`,
   *   `BITCASK_TOO_MANY_FILES`, `BITCASK_KEY_EMPTY`, `BITCASK_KEY_TOO_LARGE`,
   *   `BITCASK_INVALID_STRING`, `BITCASK_CLOSED`
   */
  getSync(key: Uint8Array | string): Uint8Array | undefined {
    const reader = this.#readerFor(key);
    return reader.handOut(reader.getSync(key));
  }

  /** As {@link Bitcask.getSync}, without blocking for large values. */
  get(key: Uint8Array | string, options?: CallOptions): Promise<Uint8Array | undefined> {
    try {
      const reader = this.#readerFor(key);
      if (options === undefined) return Promise.resolve(reader.handOut(reader.getSoon(key)));
      return this.#limit(toReadLimits(options, "get()"), () => reader.handOut(reader.getSoon(key)));
    } catch (error) {
      return rejection(error);
    }
  }

  /** As {@link Bitcask.getSync}, with the time of expiry. */
  getEntrySync(key: Uint8Array | string): Entry | undefined {
    const reader = this.#readerFor(key);
    const entry = reader.getEntrySync(key);
    return entry && { ...entry, value: reader.handOut(entry.value) };
  }

  /** As {@link Bitcask.get}, with the time of expiry. */
  async getEntry(key: Uint8Array | string, options?: CallOptions): Promise<Entry | undefined> {
    const reader = this.#readerFor(key);
    const entry = await this.#limit(toReadLimits(options, "getEntry()"), () =>
      reader.getEntry(key),
    );
    return entry && { ...entry, value: reader.handOut(entry.value) };
  }

  /**
   * The values of `keys`, in their order, all as of the call; `undefined` for missing keys. Blocks
   * for one read of the disk per small value. With `onDamage`, a damaged value does not fail the
   * others.
   */
  async getMany(
    keys: readonly (Uint8Array | string)[],
    options: ReadOptions = {},
  ): Promise<(Uint8Array | undefined)[]> {
    const store = this.#readable();
    return (await readMany(store, keys, options)).map((value) => store.reader.handOut(value));
  }

  /**
   * Loads the blocks of a disk index that hold `keys`, so that synchronous calls need not wait for
   * a slow disk. No result depends on it: invalid keys and read errors are left to those calls.
   * @returns `undefined` when there is nothing to wait for, as with a memory index
   */
  [PREFETCH](keys: readonly (Uint8Array | string)[]): Promise<void> | undefined {
    return this.#closing === undefined ? this.#store.keydir.prefetch?.(keys) : undefined;
  }

  /** Whether `key` exists. Reads no value, but a disk index may block and fail as in a get. */
  has(key: Uint8Array | string): boolean {
    return this.#readerFor(key).has(key);
  }

  /**
   * Entries in byte order of their keys, as of the first `next()`: later writes and merges do not
   * change them. The view ends with the last row, or when the loop is left. One that is abandoned
   * without `return()` ends when it is garbage-collected, or when the limit on open scans is
   * reached.
   * @throws BitcaskError `BITCASK_UNORDERED`, `BITCASK_SNAPSHOT_GONE`, `BITCASK_TOO_MANY_SNAPSHOTS`
   *   and those of {@link Bitcask.getSync}
   */
  entries(options?: ScanOptions): AsyncIterableIterator<KeyedEntry> {
    return this.#readable().scans.entries(options);
  }

  /** As {@link Bitcask.entries}, keys only. Reads no values. */
  keys(options?: ScanOptions): AsyncIterableIterator<Uint8Array> {
    return this.#readable().scans.keys(options);
  }

  /** As {@link Bitcask.entries}, values only. */
  values(options?: ScanOptions): AsyncIterableIterator<Uint8Array> {
    return this.#readable().scans.values(options);
  }

  /** The number of keys in a range as of the call, up to `limit`. Reads no values. */
  async count(options?: ScanOptions): Promise<number> {
    return this.#readable().scans.count(options);
  }

  /** As {@link Bitcask.entries}, blocking for each read: several times faster per row. */
  entriesSync(options?: ScanOptions): IterableIterator<KeyedEntry> {
    return this.#readable().scans.entriesSync(options);
  }

  /** As {@link Bitcask.keys}, without promises. */
  keysSync(options?: ScanOptions): IterableIterator<Uint8Array> {
    return this.#readable().scans.keysSync(options);
  }

  /**
   * A view of the store as it is now, for reads and scans that must be consistent with each other.
   * It has to be released.
   * @throws BitcaskError `BITCASK_TOO_MANY_SNAPSHOTS`: 4,096 are open
   */
  snapshot(): Snapshot {
    return new Snapshot(this.#readable());
  }

  /** Resolves once every write that resolved before the call is on stable storage. */
  sync(options?: CallOptions): Promise<void> {
    try {
      const { queue } = this.#writable();
      checkCall(options, CALL_OPTIONS, "sync()");
      return this.#limit(options, () => queue.sync());
    } catch (error) {
      return rejection(error);
    }
  }

  /**
   * Reclaims space: rewrites the live records of files that have dead bytes or an old encryption
   * key, and removes those files. The active file is sealed first if it has dead bytes. Reads and
   * writes continue. A call joins a running merge, unless it asks for `all` and that one does not.
   * With `all`, a memory index that has lost a quarter of its keys also shrinks, in one blocking
   * step. `timeoutMs` and `signal` end only the wait, and the merge continues.
   * @throws BitcaskError `BITCASK_DISK_FULL` when there is no room; the store is unharmed
   */
  async merge(options: MergeOptions = {}): Promise<MergeResult> {
    checkOptions(options, MERGE_OPTIONS, "merge()");
    const { merger, saver } = this.#writable();
    return this.#limit(options, async () => {
      if (options?.all !== true) return merger.mergeAll(false);
      const [, result] = await Promise.all([saver.shrinkIndex(), merger.mergeAll(true)]);
      return result;
    });
  }

  /**
   * Copies the store into `directory`, which must be new or empty. With hard links that takes
   * milliseconds at any size; without them (exFAT, another file system) files are copied. The copy
   * has every write that resolved before the call, and is durable when the promise resolves. A copy
   * that a crash interrupted is refused when opened.
   * @throws BitcaskError `BITCASK_TARGET_NOT_EMPTY`, `BITCASK_DISK_FULL` and others
   */
  async checkpoint(directory: string, options: CheckpointOptions = {}): Promise<CheckpointReport> {
    checkDirectory(directory);
    const store = this.#writable();
    const limit = limitWrites(store, options);
    return limit((begin) => {
      begin();
      const copy = makeCheckpoint(store, directory, options, this.#memory?.disk);
      this.#copies.add(copy);
      return copy.finally(() => this.#copies.delete(copy));
    });
  }

  /**
   * The live records as of the first `next()`, as a stream of bytes for {@link restore}: every
   * record is checked, and reads and writes continue. Chunks are of about 1 MiB and the caller may
   * keep them. End the loop, or call `return()`, to let merges remove the files again.
   * @throws BitcaskError `BITCASK_CORRUPT` at the first damaged record, those of a {@link Snapshot},
   *   and others
   */
  backup(options?: CallOptions): AsyncIterableIterator<Uint8Array> {
    checkCall(options, CALL_OPTIONS, "backup()");
    const chunks = streamBackup(this.#readable());
    const limited = hasLimits(options) ? this.#limitEach(options, chunks) : chunks;
    return checkAsyncSteps(limited, () => this.#store.checkCaller());
  }

  /** The store's current statistics; see {@link BitcaskStats}. */
  stats(): BitcaskStats {
    return this.#sound().stats();
  }

  /**
   * Completes queued writes, syncs, records the clean end and releases the directory. Idempotent.
   * It waits for each `deleteRange`, and for each `update` and `transaction` up to its `timeoutMs`.
   * @throws BitcaskError the error that stopped the store, such as `BITCASK_WRITE_FAILED` or
   *   `BITCASK_SYNC_FAILED`; everything is still released
   */
  close(): Promise<void> {
    const close = (): Promise<void> => (this.#closing ??= this.#closeAfterCalls());
    return this.#changes.closeAfterCallback(close) ?? close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #closeAfterCalls(): Promise<void> {
    const calls = [...this.#copies, ...this.#changes.stop()];
    if (calls.length > 0) await Promise.allSettled(calls);
    await this.#store.close().finally(() => this.#memory?.clear());
  }

  #limit<T>(options: CallOptions | undefined, start: () => T | Promise<T>): Promise<T> {
    return limitWait(this.#store, options, start);
  }

  async *#limitEach<T>(options: CallOptions, items: AsyncGenerator<T, void>): AsyncGenerator<T> {
    const next = () => this.#limit(options, () => items.next());
    try {
      for (let item = await next(); item.done !== true; item = await next()) yield item.value;
    } finally {
      // Not awaited, since it waits for the step that may have timed out.
      void items.return();
    }
  }

  #readable(): Store {
    this.#changes.refuseInLiveFunction();
    return this.#current();
  }

  #current(outcome?: "not-applied"): Store {
    const store = this.#sound(outcome);
    store.laterWrites?.assertNone();
    return store;
  }

  #sound(outcome?: "not-applied"): Store {
    if (this.#closing !== undefined) throw storeClosed(outcome);
    this.#store.health.assertSound();
    return this.#store;
  }

  #readerFor(key: Uint8Array | string): RecordReader {
    const store = this.#readable();
    checkKey(key, store.options.maxKeyBytes);
    return store.reader;
  }

  #writable(): Store {
    this.#changes.refuseInLiveFunction();
    if (this.#closing !== undefined) throw storeClosed("not-applied");
    if (this.#store.isReadOnly) throw storeReadOnly();
    this.#store.health.assertSound();
    return this.#store;
  }
}

export function checkDirectory(directory: unknown): void {
  if (typeof directory !== "string" || directory === "") {
    throw new TypeError("directory must be a non-empty string");
  }
}
