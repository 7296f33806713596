import { Clears, ManagedKeys } from "@titan/kv-common";
import {
  type AbstractChainedBatch,
  type AbstractClearOptions,
  AbstractLevel,
} from "abstract-level";
import { pinDirectory } from "../api/adapter-directory.js";
import { toTextRange } from "../api/atomic/range-walk.js";
import { Bitcask } from "../api/bitcask.js";
import { deleteKeys } from "../api/delete-keys.js";
import type { MergeResult } from "../engine/merge/merge-runner.js";
import { MEMORY } from "../engine/open/directory.js";
import { forDeletion } from "../engine/read/scan-range.js";
import { Fences, type Scope } from "../engine/write/fences.js";
import { isBitcaskError } from "../model/errors.js";
import type { BatchOperation, BitcaskOptions } from "../model/options.js";
import type { BitcaskStats } from "../model/stats.js";
import { openShared } from "../shared/open-shared.js";
import {
  BitcaskLevelSnapshot,
  EntryIterator,
  type IteratorRequest,
  KeyIterator,
  type LevelStore,
  type SnapshotRequest,
  SnapshotScan,
  sourceOf,
  ValueIterator,
} from "./iterators.js";
import { BitcaskLevelError, toLevelError } from "./level-error.js";
import {
  assertNoneIgnored,
  type BitcaskLevelBatchOperation,
  type BitcaskLevelBatchOptions,
  type BitcaskLevelDelOptions,
  type BitcaskLevelPutOptions,
  type ClassicOptions,
  checkClearOptions,
  checkSublevelOptions,
  type LevelRange,
  toPutOptions,
  toScanOptions,
  toStoreOptions,
  toSyncMode,
} from "./level-options.js";
import { inFormat, type LevelFormat, type LevelKey, toStoredKey } from "./stored-key.js";
import { Sublevel } from "./sublevel.js";

/** What the database can do, for abstract-level and for plugins that ask. */
const MANIFEST = {
  encodings: { utf8: true, buffer: true, view: true },
  has: true,
  getSync: true,
  permanence: true,
  createIfMissing: true,
  errorIfExists: true,
  implicitSnapshots: true,
  explicitSnapshots: true,
  signals: { iterators: true },
  additionalMethods: { sync: true, merge: true, stats: true },
};

/**
 * The features of a shared store. Another process may have the files open, so there are no
 * synchronous reads.
 */
const SHARED_MANIFEST = {
  ...MANIFEST,
  getSync: false,
  additionalMethods: { sync: true, merge: true },
};

/** Each key of a collection or queue has this byte. */
const HASH = 0x23;

export interface ReadRequest extends SnapshotRequest {
  readonly valueEncoding: LevelFormat;
}

export interface WriteRequest {
  readonly sync?: unknown;
  readonly ttlMs?: unknown;
}

export type LevelOperation = WriteRequest &
  (
    | { readonly type: "put"; readonly key: LevelKey; readonly value: LevelKey }
    | { readonly type: "del"; readonly key: LevelKey }
  );

export interface ClearRequest extends LevelRange, WriteRequest, SnapshotRequest {
  /** Most keys to delete; -1 for no limit. */
  readonly limit: number;
}

/**
 * A Bitcask store as an abstract-level database. Everything of that interface works: sublevels,
 * hooks, events, encodings and explicit snapshots (`db.snapshot()`) included.
 *
 * Batches are atomic, also across a crash. Iterators see the database as it was when they were
 * made, seeks included. Writes use the store's `sync` setting (`"always"` by default), unless
 * they pass their own `{ sync }`. Errors have abstract-level's codes, the store's error as
 * `cause` and, for writes, `outcome`.
 */
export class BitcaskLevel<KDefault = string, VDefault = string> extends AbstractLevel<
  string | Buffer | Uint8Array,
  KDefault,
  VDefault
> {
  readonly #location: string;
  readonly #directory: string;
  readonly #isShared: boolean;
  #store: LevelStore | undefined;
  /** Clears run one at a time, because each has a scan open. */
  readonly #clears = new Clears();
  readonly #fences = new Fences<() => void>();
  #options: BitcaskOptions = {};

  /**
   * Opens by itself, right after the constructor; operations until then wait.
   * @param location the store's directory
   * @throws TypeError when `location` is not a non-empty string, or is a URL
   */
  constructor(location: string, options?: ClassicOptions<KDefault, VDefault>) {
    if (typeof location !== "string" || location === "") {
      throw new TypeError("location must be a non-empty string");
    }
    const { shared = false, ...others } = options ?? {};
    if (typeof shared !== "boolean") throw new TypeError("shared must be true or false");
    super(shared ? SHARED_MANIFEST : MANIFEST, "shared" in Object(options) ? others : options);
    this.#isShared = shared;
    this.#location = location;
    this.#directory = pinDirectory(location, options);
  }

  /** The directory, as given to the constructor. */
  get location(): string {
    return this.#location;
  }

  override put(key: KDefault, value: VDefault): Promise<void>;
  override put<K = KDefault, V = VDefault>(
    key: K,
    value: V,
    options: BitcaskLevelPutOptions<K, V>,
  ): Promise<void>;
  override put(
    key: KDefault,
    value: VDefault,
    options: BitcaskLevelPutOptions<KDefault, VDefault> = {},
  ): Promise<void> {
    return super.put(key, value, options);
  }

  override del(key: KDefault): Promise<void>;
  override del<K = KDefault>(key: K, options: BitcaskLevelDelOptions<K>): Promise<void>;
  override del(key: KDefault, options: BitcaskLevelDelOptions<KDefault> = {}): Promise<void> {
    return super.del(key, options);
  }

  override batch(
    operations: Array<BitcaskLevelBatchOperation<this, KDefault, VDefault>>,
  ): Promise<void>;
  override batch<K = KDefault, V = VDefault>(
    operations: Array<BitcaskLevelBatchOperation<this, K, V>>,
    options: BitcaskLevelBatchOptions<K, V>,
  ): Promise<void>;
  override batch(): AbstractChainedBatch<this, KDefault, VDefault>;
  override batch(
    ...args: [] | [Array<BitcaskLevelBatchOperation<this, KDefault, VDefault>>, object?]
  ): Promise<void> | AbstractChainedBatch<this, KDefault, VDefault> {
    // The number of arguments matters to abstract-level, even when they are undefined.
    if (args.length === 0) return super.batch();
    const [operations, options] = args;
    const { ttlMs, ...others }: BitcaskLevelBatchOptions<KDefault, VDefault> = options ?? {};
    if (ttlMs === undefined || !Array.isArray(operations))
      return super.batch(operations, options ?? {});
    // abstract-level would let an operation's `ttlMs: undefined` override the batch's.
    return super.batch(
      operations.map((operation) => withExpiry(operation, ttlMs)),
      others,
    );
  }

  /** @throws TypeError for options that would remove more keys than they say */
  override async clear<K = KDefault>(options?: AbstractClearOptions<K>): Promise<void> {
    checkClearOptions(options);
    return super.clear(options ?? {});
  }

  /** Resolves once every write that resolved before the call is on stable storage. */
  async sync(): Promise<void> {
    if (this.status === "opening") return this.deferAsync(() => this.sync());
    return this.#use((store) => store.sync());
  }

  /** Reclaims dead bytes now instead of in the background; see `Bitcask.merge`. */
  async merge(): Promise<MergeResult> {
    if (this.status === "opening") return this.deferAsync(() => this.merge());
    return this.#use((store) => store.merge());
  }

  /**
   * The store's current statistics.
   * @throws BitcaskLevelError `LEVEL_DATABASE_NOT_OPEN`,
   * `LEVEL_NOT_SUPPORTED`
   */
  stats(): BitcaskStats {
    return this.#unshared("stats").stats();
  }

  /** @throws BitcaskLevelError; TypeError, RangeError for options that the store does not take */
  protected async _open(options: Readonly<Record<string, unknown>>): Promise<void> {
    this.#options = toStoreOptions(options);
    const open: Open = this.#isShared ? openShared : Bitcask.open;
    try {
      const directory = this.#directory;
      if (options["errorIfExists"] === true) await assertMissing(open, directory, this.#options);
      this.#store = await open(directory, this.#options);
    } catch (error) {
      if (
        options["multithreading"] === true &&
        isBitcaskError(error) &&
        error.code === "BITCASK_LOCKED"
      ) {
        const message = `${error.message}. Instead of multithreading, pass { shared: true }`;
        throw new BitcaskLevelError({ code: "LEVEL_LOCKED", message, cause: error });
      }
      if (!isBitcaskError(error) || error.code !== "BITCASK_NOT_FOUND") throw toLevelError(error);
      const message = `the database does not exist: ${this.#location}`;
      throw new BitcaskLevelError({ code: "LEVEL_DATABASE_MISSING", message, cause: error });
    }
  }

  protected async _close(): Promise<void> {
    // When one clear ends, it may start another that was waiting for it.
    while (this.#clears.pending) await this.#clears.pending;
    await this.#use((store) => {
      this.#store = undefined;
      return store.close();
    });
  }

  protected _get(key: LevelKey, options: ReadRequest): Promise<string | Uint8Array | undefined> {
    return this.#use(async (store) => {
      const value = await sourceOf(store, options).get(toStoredKey(key));
      return value && inFormat(value, options.valueEncoding);
    });
  }

  protected _getSync(key: LevelKey, options: ReadRequest): string | Uint8Array | undefined {
    try {
      const value = (
        sourceOf(this.#unshared("getSync"), options) as Pick<Bitcask, "getSync">
      ).getSync(toStoredKey(key));
      return value && inFormat(value, options.valueEncoding);
    } catch (error) {
      throw toLevelError(error);
    }
  }

  protected _getMany(
    keys: readonly LevelKey[],
    options: ReadRequest,
  ): Promise<Array<string | Uint8Array | undefined>> {
    return this.#use(async (store) => {
      const values = await sourceOf(store, options).getMany(keys.map(toStoredKey));
      return values.map((value) => value && inFormat(value, options.valueEncoding));
    });
  }

  protected _has(key: LevelKey, options: SnapshotRequest): Promise<boolean> {
    return this.#use((store) => sourceOf(store, options).has(toStoredKey(key)));
  }

  protected _hasMany(keys: readonly LevelKey[], options: SnapshotRequest): Promise<boolean[]> {
    return this.#use((store) => {
      const source = sourceOf(store, options);
      return Promise.all(keys.map(async (key) => source.has(toStoredKey(key))));
    });
  }

  protected _sublevel(name: string, options?: object): object {
    checkSublevelOptions(options);
    return new Sublevel(this, name, options);
  }

  protected _snapshot(options: object): object {
    return new BitcaskLevelSnapshot(
      options,
      this.#useSync((store) => store.snapshot()),
    );
  }

  protected _put(key: LevelKey, value: LevelKey, options: WriteRequest): Promise<void> {
    return this.#write([{ key }], (store) =>
      store.put(toStoredKey(key), value, toPutOptions(options)),
    );
  }

  protected _del(key: LevelKey, options: WriteRequest): Promise<void> {
    return this.#write([{ key }], async (store) => {
      await store.delete(toStoredKey(key), { sync: toSyncMode(options.sync) });
    });
  }

  protected _batch(operations: readonly LevelOperation[], options: WriteRequest): Promise<void> {
    return this.#write(operations, (store) => {
      // A chained batch does not copy the options of `write()` into its operations.
      if (operations.some(({ type }) => type === "put")) assertNoneIgnored(options);
      const batch = operations.map((one) => toBatchOperation(withExpiry(one, options.ttlMs)));
      return store.batch(batch, { sync: toSyncMode(options.sync) });
    });
  }

  protected async _clear(options: ClearRequest): Promise<void> {
    const limit = options.limit < 0 ? undefined : options.limit;
    const scan = { ...toScanOptions(options), limit: undefined, consistent: false };
    const fence = this.#useSync(() => toTextRange(scan));
    // A limit counts only the keys that reads see.
    const selection = limit === undefined ? forDeletion(scan) : scan;
    const clear = (store: LevelStore): Promise<void> =>
      deleteKeys(store, ownKeys(store, sourceOf(store, options).keys(selection), limit), {
        sync: toSyncMode(options.sync),
        maxBatchBytes: this.#options.maxBatchBytes,
      });
    const release = (): void => {
      for (const offer of this.#fences.remove(fence)) offer();
    };
    return this.#inOrder(fence, () => {
      this.#fences.ranges.add(fence);
      return this.#clears.run(() => this.#use(clear).finally(release));
    });
  }

  protected _iterator(request: IteratorRequest): object {
    return new EntryIterator(this, this.#scan(request, request.values !== false));
  }

  protected _keys(request: IteratorRequest): object {
    return new KeyIterator(this, this.#scan(request, false));
  }

  protected _values(request: IteratorRequest): object {
    return new ValueIterator(this, this.#scan(request, true));
  }

  #scan(request: IteratorRequest, hasValues: boolean): SnapshotScan {
    return this.#useSync((store) => new SnapshotScan(store, request, hasValues));
  }

  #opened(): LevelStore {
    if (this.#store !== undefined) return this.#store;
    const message = "the database is not open";
    throw new BitcaskLevelError({ code: "LEVEL_DATABASE_NOT_OPEN", message });
  }

  #unshared(call: string): Bitcask {
    if (!this.#isShared) return this.#opened() as Bitcask;
    const message = `${call}() is synchronous, which a shared database does not support`;
    throw new BitcaskLevelError({ code: "LEVEL_NOT_SUPPORTED", message });
  }

  #write(
    keys: readonly { readonly key: LevelKey }[],
    work: (store: LevelStore) => Promise<void>,
  ): Promise<void> {
    if (this.#fences.ranges.size === 0) return this.#use(work);
    const scope = keys.map(({ key }) => ({ key: toStoredKey(key) }));
    return this.#inOrder(scope, () => this.#use(work));
  }

  /**
   * Starts a write once all clears that cover one of its keys have ended, and all earlier waiting
   * writes have started.
   */
  #inOrder(scope: Scope, start: () => Promise<void>): Promise<void> {
    return new Promise((resolve) => {
      const offer = (): void => {
        if (this.#fences.heldCount > 0 || this.#fences.stops(scope)) this.#fences.hold(offer, []);
        else resolve(start());
      };
      offer();
    });
  }

  /** Runs `work` on the open store, and translates its errors. */
  async #use<T>(work: (store: LevelStore) => T | Promise<T>): Promise<T> {
    try {
      return await work(this.#opened());
    } catch (error) {
      throw toLevelError(error);
    }
  }

  #useSync<T>(work: (store: LevelStore) => T): T {
    try {
      return work(this.#opened());
    } catch (error) {
      throw toLevelError(error);
    }
  }
}

/** The first `limit` of the keys that belong to no collection or queue. */
async function* ownKeys(
  store: LevelStore,
  keys: AsyncIterable<Uint8Array>,
  limit: number = Number.POSITIVE_INFINITY,
): AsyncGenerator<Uint8Array> {
  if (limit === 0) return;
  const managed = new ManagedKeys((key) => store.get(key));
  let count = 0;
  for await (const key of keys) {
    if (key.includes(HASH) && (await managed.has(key))) continue;
    yield key;
    if (++count >= limit) return;
  }
}

/** Gives an operation the expiry of its batch, unless it has its own. */
function withExpiry<Operation>(operation: Operation, ttlMs: unknown): Operation {
  if (ttlMs === undefined || Object(operation).ttlMs !== undefined) return operation;
  return { ...operation, ttlMs };
}

function toBatchOperation(operation: LevelOperation): BatchOperation {
  const key = toStoredKey(operation.key);
  if (operation.type === "del") return { type: "delete", key };
  assertNoneIgnored(operation);
  return { type: "put", key, value: operation.value, ttlMs: operation.ttlMs as number | undefined };
}

type Open = (location: string, options: BitcaskOptions) => Promise<LevelStore>;

async function assertMissing(open: Open, location: string, options: BitcaskOptions): Promise<void> {
  if (location === MEMORY) return;
  let existing: LevelStore;
  try {
    existing = await open(location, { ...options, createIfMissing: false });
  } catch (error) {
    if (isBitcaskError(error) && error.code === "BITCASK_NOT_FOUND") return;
    throw error;
  }
  await existing.close();
  const message = `the database already exists: ${location}`;
  throw new BitcaskLevelError({ code: "LEVEL_DATABASE_EXISTS", message });
}
