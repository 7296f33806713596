/**
 * A storage adapter for Keyv. It implements Keyv 5's interface, which Keyv 6 also accepts. It
 * imports nothing from Keyv, so it works with either version.
 */

import { EventEmitter } from "node:events";
import { Clears, continuingScan, type RawEntry } from "@titan/kv-common";
import { checkEntry, KeyvNamespaces, toPut } from "@titan/kv-common/keyv";
import { reasonOf } from "@titan/platform";
import { pinDirectory } from "../api/adapter-directory.js";
import type { Bitcask } from "../api/bitcask.js";
import { deleteKeys } from "../api/delete-keys.js";
import { toArray } from "../engine/call-arguments.js";
import { forDeletion } from "../engine/read/scan-range.js";
import { partlyDeleted } from "../engine/write/range-deletion.js";
import { asBuffer } from "../model/bytes.js";
import type { ViewOptions } from "../model/coding.js";
import { isBitcaskError, notApplied } from "../model/errors.js";
import type { BatchOperation, BitcaskOptions } from "../model/options.js";
import type { SharedBytes } from "../shared/api/signatures.js";
import { openShared } from "../shared/open-shared.js";
import type { SharedOptions } from "../shared/settings.js";
import { type Access, AdaptedStore, type AnyStore } from "./adapted-store.js";
import { acquireStore, DirectoryUser, releaseStore } from "./shared-stores.js";

/** One entry of {@link KeyvBitcask.setMany}. */
export interface KeyvBitcaskEntry {
  readonly key: string;
  readonly value: unknown;
  /** As in {@link KeyvBitcask.set}. */
  readonly ttl?: number | undefined;
}

/** The options of the store. With `shared`, other processes may use it too; see `openShared`. */
export type KeyvBitcaskOptions =
  | (BitcaskOptions & { readonly shared?: false | undefined })
  | (SharedOptions & { readonly shared: true });

/** What Keyv reads from an adapter's `opts`. */
export interface KeyvBitcaskOpts {
  /** The store's directory. */
  url: string;
  dialect: string;
  [name: string]: unknown;
}

/**
 * Keeps Keyv's entries in a Bitcask store: durable, with exact expiry and without a server.
 *
 * Keys are stored as Keyv gives them, its namespace prefix included; values are strings, which is
 * what Keyv's serializers make. Use one adapter per Keyv instance, since Keyv writes its namespace
 * into the adapter; several adapters may share one open store or one directory.
 */
export class KeyvBitcask extends EventEmitter {
  /** The dialect is "sqlite", since Keyv 5 offers `iterator()` only for a fixed list of them. */
  readonly opts: KeyvBitcaskOpts;
  /** Set by Keyv 5. Bounds {@link KeyvBitcask.clear} and {@link KeyvBitcask.iterator}. */
  declare namespace?: string;
  /**
   * With `useKeyPrefix: false`, release 0.0.2 stored keys without their namespace. Whether such
   * keys are read, and removed by a write. @default false
   */
  declare legacyKeys?: boolean | undefined;
  /**
   * States that the store holds nothing but this adapter's entries, so that `clear()` and
   * `iterator()` may cover all keys if Keyv has no namespace. @default only in a directory that
   * this adapter alone uses, without `shared`
   */
  declare ownsAllKeys?: boolean | undefined;
  readonly #namespaces = new KeyvNamespaces(this);
  readonly #options: KeyvBitcaskOptions | undefined;
  readonly #directory: string;
  #release: (() => Promise<void>) | undefined;
  #released: Promise<void> | undefined;
  readonly #user: DirectoryUser | undefined;
  #store: AdaptedStore | undefined;
  readonly #clears = new Clears();
  #isDisconnected = false;

  /**
   * @param store an open store, which the caller closes; or a directory, opened at the
   *   first use and closed by {@link KeyvBitcask.disconnect}
   * @param options of the store; for a directory only
   * @throws TypeError for anything else
   */
  constructor(store: Bitcask | string, options?: KeyvBitcaskOptions);
  /** @param store from `openShared`, which the caller closes */
  constructor(store: SharedBytes);
  constructor(store: Bitcask | SharedBytes | string, options?: KeyvBitcaskOptions) {
    super();
    if (typeof store === "string") {
      if (store === "") throw new TypeError("the directory must not be empty");
    } else if (!isStore(store)) {
      throw new TypeError("expected a directory or an open Bitcask");
    } else if (options !== undefined) {
      throw new TypeError("options cannot be set for a store that is already open");
    }
    const { values, keys } = (options ?? {}) as ViewOptions;
    const isTyped = typeof store !== "string" && ("isRaw" in store ? !store.isRaw : "raw" in store);
    if (typeof (options?.shared ?? false) !== "boolean")
      throw new TypeError("shared must be true or false");
    if (isTyped || values !== undefined || keys !== undefined) {
      throw new TypeError("Keyv needs a store of bytes: omit values and keys, or pass db.raw");
    }
    this.#options = options;
    if (typeof store !== "string")
      this.#store = new AdaptedStore(Promise.resolve(store), "isRaw" in store);
    this.opts = { url: typeof store === "string" ? store : store.directory, dialect: "sqlite" };
    this.#directory = typeof store === "string" ? pinDirectory(store, options) : store.directory;
    this.#user =
      typeof store === "string" ? new DirectoryUser(this.#directory, options) : undefined;
  }

  /**
   * @throws BitcaskError; it is emitted as `"error"` as well, since Keyv 5 takes a failed read for
   *   a missing key
   */
  async get(key: string): Promise<string | undefined> {
    try {
      return await this.#read(await this.#opened([key]), key);
    } catch (error) {
      this.#namespaces.report(error);
      throw error;
    }
  }

  /** Reads all keys as of one moment. */
  async getMany(keys: readonly string[]): Promise<Array<string | undefined>> {
    const list = toArray(keys, "getMany()", "keys");
    const access = await this.#opened(list);
    const { store } = access;
    if (!("isRaw" in store)) return Promise.all(list.map((key) => this.#read(access, key)));
    const values = await store.getMany(list.map((key) => this.#namespaces.storedKey(key)));
    return list.map((key, index) => text(values[index]) ?? this.#legacyValue(access, key));
  }

  /**
   * @param ttl milliseconds until the key counts as absent, rounded up; none or infinite: never; a
   *   negative or zero one removes the key
   * @returns true
   * @throws TypeError when `value` is not a string
   */
  async set(key: string, value: unknown, ttl?: number): Promise<boolean> {
    const stored = { key: this.#namespaces.storedKey(key), value, ttl };
    if (this.#namespaces.mayBeLegacy(key) || this.#namespaces.markerFor([stored])) {
      await this.setMany([{ key, value, ttl }]);
      return true;
    }
    const operation = toOperation(stored);
    if (this.#clears.pending) await this.#clears.pending;
    const { store } = await this.#opened();
    if (operation.type === "delete") await store.delete(operation.key);
    else await store.put(operation.key, operation.value, { ttlMs: operation.ttlMs });
    return true;
  }

  /**
   * Sets all or none: one atomic batch, so no larger than the store's `maxBatchBytes`.
   * @returns true for each entry
   */
  async setMany(entries: readonly KeyvBitcaskEntry[]): Promise<boolean[]> {
    const list = toArray(entries, "setMany()", "entries");
    for (const entry of list) checkEntry(entry);
    const stored = list.map((entry) => ({
      ...entry,
      key: this.#namespaces.storedKey(entry.key),
    }));
    const operations = stored.map(toOperation);
    const marker = this.#namespaces.markerFor(stored);
    if (this.#clears.pending) await this.#clears.pending;
    const access = await this.#opened(
      list.map(({ key }) => key),
      marker?.key,
    );
    if (marker && access.getSync(marker.key) === undefined)
      operations.push({ type: "put", ...marker });
    for (const { key } of list) {
      if (this.#legacyValue(access, key) !== undefined) operations.push({ type: "delete", key });
    }
    await access.store.batch(operations);
    return list.map(() => true);
  }

  /** @returns whether the key existed */
  delete(key: string): Promise<boolean> {
    return this.#remove([key]).then((existed) => existed.includes(true));
  }

  /** @returns whether each key existed; for Keyv 5, whether any did */
  async deleteMany<Result extends boolean | boolean[]>(keys: readonly string[]): Promise<Result> {
    return this.#namespaces.deletionResult(await this.#remove(keys)) as Result;
  }

  /** @returns whether each legacy entry, which only Keyv 5 has, and each key existed */
  async #remove(keys: readonly string[]): Promise<boolean[]> {
    const list = toArray(keys, "deleteMany()", "keys");
    const stored = list.map((key) => this.#namespaces.storedKey(key));
    if (this.#clears.pending) await this.#clears.pending;
    const access = await this.#opened(list);
    const legacy = list.filter((key) => this.#legacyValue(access, key) !== undefined);
    const results = await Promise.allSettled(
      [...legacy, ...stored].map((key) => access.store.delete(key)),
    );
    const existed = results.map((result) => result.status === "fulfilled" && result.value);
    const errors = results.flatMap((result) =>
      result.status === "rejected" ? [result.reason as unknown] : [],
    );
    if (errors.length === 0) return existed;
    const uncertain = errors.find((error) => isBitcaskError(error) && error.outcome === "unknown");
    const [first] = errors;
    throw (
      uncertain ?? (existed.includes(true) && isBitcaskError(first) ? partlyDeleted(first) : first)
    );
  }

  async has(key: string): Promise<boolean> {
    return (await this.hasMany([key])).includes(true);
  }

  async hasMany(keys: readonly string[]): Promise<boolean[]> {
    const list = toArray(keys, "hasMany()", "keys");
    const access = await this.#opened(list);
    return Promise.all(
      list.map(async (key) => {
        const isLegacy = this.#legacyValue(access, key) !== undefined;
        return isLegacy || access.store.has(this.#namespaces.storedKey(key));
      }),
    );
  }

  /**
   * Removes the keys that the namespace has at the call; without a namespace, all keys. It
   * leaves out collections and queues.
   * @throws TypeError if Keyv instances with different namespaces share this adapter, or without a
   *   namespace unless {@link KeyvBitcask.ownsAllKeys}
   */
  async clear(): Promise<void> {
    const scope = this.#namespaces.scope();
    await this.#clears.run(async () => {
      const known = this.#namespaces.knownLegacyKeys();
      const access = await this.#opened(known);
      this.#namespaces.assertOwns(scope, this.#hasStoreToItself);
      const { store } = access;
      const { maxBatchBytes } = this.#options ?? {};
      const legacy = known.filter((key) => this.#legacyValue(access, key) !== undefined);
      const scan = continuingScan<Uint8Array>((gt) =>
        store.keys(forDeletion({ prefix: scope.prefix, gt })),
      );
      const scoped = scope.filter(scan, (key) => store.get(key));
      async function* keys(): AsyncGenerator<Uint8Array, void> {
        yield* scoped;
        for (const key of legacy) yield Buffer.from(key);
      }
      await deleteKeys(store, keys(), { maxBatchBytes });
    });
  }

  /**
   * Keys as Keyv gave them, with their values, in byte order, as of the first step. Legacy
   * entries follow them. After a shared store has changed owner, it may show later writes.
   * @param namespace only its keys. @default the adapter's
   * @throws TypeError where {@link KeyvBitcask.clear} does
   */
  async *iterator(namespace?: string): AsyncGenerator<[string, string], void, undefined> {
    const scope = this.#namespaces.scope(namespace);
    const legacy = new Set(this.#namespaces.knownLegacyKeys());
    const { store } = await this.#opened();
    this.#namespaces.assertOwns(scope, this.#hasStoreToItself);
    const entries = continuingScan<RawEntry>((last) =>
      store.entries({ prefix: scope.prefix, gt: last?.key }),
    );
    const read = (key: Uint8Array) => store.get(key);
    for await (const [key, entry] of scope.name(entries, (one) => one.key, read)) {
      if (key === undefined) continue;
      legacy.delete(key);
      yield [key, asBuffer(entry.value).toString("utf8")];
    }
    for (const key of legacy) {
      const value = await this.get(key);
      if (value !== undefined) yield [key, value];
    }
  }

  /** The last adapter of a directory closes its store. Later calls fail with `BITCASK_CLOSED`. */
  async disconnect(): Promise<void> {
    if (this.#clears.pending) await this.#clears.pending;
    this.#isDisconnected = true;
    this.#user?.leave();
    // Calls that are waiting for the store go first.
    await this.#store?.access([]);
    this.#released ??= this.#release?.();
    await this.#released;
  }

  get #hasStoreToItself(): boolean {
    return this.#options?.shared !== true && this.#user?.isAlone === true;
  }

  async #read(access: Access, key: string): Promise<string | undefined> {
    const stored = this.#namespaces.storedKey(key);
    const legacy = this.#legacyValue(access, key);
    return text(await access.store.get(stored)) ?? legacy;
  }

  /**
   * Reads a key that an earlier release stored without its namespace. It is synchronous, so that
   * calls reach the store in order.
   */
  #legacyValue({ getSync }: Access, key: string): string | undefined {
    if (!this.#namespaces.mayBeLegacy(key)) return undefined;
    return this.#namespaces.acceptLegacy(key, text(getSync(key)));
  }

  /**
   * Returns access to the store, and opens it on first use.
   * @param keys the keys whose legacy values the call needs
   */
  #opened(keys: readonly string[] = [], markerKey?: string): Promise<Access> {
    if (this.#isDisconnected) {
      return Promise.reject(notApplied("BITCASK_CLOSED", "the adapter is disconnected"));
    }
    this.#store ??= new AdaptedStore(this.#open(), this.#options?.shared === true);
    const lookups = keys.filter((key) => this.#namespaces.mayBeLegacy(key));
    return this.#store.access(markerKey === undefined ? lookups : [...lookups, markerKey]);
  }

  async #open(): Promise<AnyStore> {
    try {
      const { shared, ...options } = this.#options ?? {};
      if (shared === true) {
        const store = await openShared(this.#directory, options);
        this.#release = () => store.close();
        return store;
      }
      const acquired = acquireStore(this.#directory, options);
      const store = await acquired.store;
      this.#release = () => releaseStore(acquired);
      return store;
    } catch (error) {
      // The next call tries again, since a lock may be gone by then.
      this.#store = undefined;
      const isLocked = isBitcaskError(error) && error.code === "BITCASK_LOCKED";
      const advice =
        isLocked && this.#options?.shared !== true
          ? ". Adapters in this process share a store if their paths and options are equal; " +
            "with { shared: true }, so do those of all processes"
          : "";
      this.#namespaces.warn("the Keyv adapter cannot open its store: ", reasonOf(error) + advice);
      throw error;
    }
  }
}

/** Checks the shape: the package may be installed twice, or loaded by `import` and `require`. */
function isStore(candidate: unknown): candidate is AnyStore {
  if (typeof candidate !== "object" || candidate === null) return false;
  const members = candidate as Record<string, unknown>;
  const hasCalls = ["get", "put", "batch", "entries"].every(
    (name) => typeof members[name] === "function",
  );
  return hasCalls && typeof members["directory"] === "string";
}

function text(value: Uint8Array | undefined): string | undefined {
  return value && asBuffer(value).toString("utf8");
}

/** @throws TypeError for a value that is no string or a ttl that is no number */
function toOperation({ key, value, ttl }: KeyvBitcaskEntry): BatchOperation {
  const put = toPut(key, value, ttl);
  if (put === undefined) return { type: "delete", key };
  return { type: "put", key, value: put.value, ttlMs: put.ttlMs };
}
