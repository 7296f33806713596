/** The portable interface of all stores and clients. `requests.ts` has its argument types. */

import type { Change, InputOf, UncheckedValues, ValueOf, ValuesOption } from "../values/values.js";
import type * as kv from "./requests.js";
import type { CallOptions, Key, KeyOr, KeysOption, StoredEntry } from "./requests.js";
import type { Transaction, TransactionOptions } from "./transaction.js";
import type { KeyWatchEvent, Watch, WatchEvent, WatchOptions } from "./watch.js";

/**
 * What the typed store, the shared store and the clients have in common. Code that takes this type
 * runs on all of them, and `classifyError` interprets their errors. See docs/guide/portable.md.
 *
 * @typeParam V values
 * @typeParam K keys as they come back; calls take text and bytes alike
 * @typeParam W values as they may be written, such as a schema's input
 */
export interface KeyValueStore<V, K extends Key = string, W = NoInfer<V>> extends AsyncDisposable {
  /**
   * The value of `key`; `undefined` when it has none.
   * @example const name = await db.get("name", { timeoutMs: 500 });
   */
  get(key: Key, options?: CallOptions): Promise<V | undefined>;

  /**
   * As `get`, with the key and the time left to live.
   * @example const ttlMs = (await db.getEntry("sessions/7"))?.ttlMs;
   */
  getEntry(key: Key, options?: CallOptions): Promise<StoredEntry<V, K> | undefined>;

  /**
   * The values of `keys` in their order, as of one instant. Missing keys give `undefined`.
   * @example const [a, b] = await db.getMany(["a", "b"]);
   */
  getMany(
    keys: readonly Key[],
    options?: CallOptions & kv.DecodeOptions & kv.ConsistentOption,
  ): Promise<(V | undefined)[]>;

  /**
   * Whether `key` has a value.
   * @example const isSignedIn = await db.has("sessions/7");
   */
  has(key: Key, options?: CallOptions): Promise<boolean>;

  /**
   * Stores `value`, replacing what was there, its time to live included.
   * @example await db.put("sessions/7", "ada", { ttlMs: 60_000 });
   */
  put(key: Key, value: W, options?: kv.PutOptions): Promise<unknown>;

  /**
   * Stores entries, `[key, value]` pairs or a `Map`. After a failure some may have been written.
   * @example await db.putMany(Object.entries({ a: "1", b: "2" }));
   */
  putMany(
    entries: Iterable<kv.PutEntry<W> | readonly [Key, W]>,
    options?: kv.PutOptions,
  ): Promise<void>;

  /**
   * Removes `key`, and returns whether it had a value.
   * @example const existed = await db.delete("sessions/7");
   */
  delete(key: Key, options?: CallOptions): Promise<boolean>;

  /**
   * Applies all operations in order, or none.
   * @example await db.batch([{ type: "put", key: "b", value: "1" }, { type: "delete", key: "a" }]);
   */
  batch(operations: readonly kv.WriteOperation<W>[], options?: CallOptions): Promise<unknown>;

  /**
   * Compare and set: changes `key` if it is as expected. A mismatch is a result, not an error.
   * @example const { applied } = await db.cas("owner", { expected: "absent", value: "ada" });
   */
  cas(key: Key, request: kv.CasRequest<W>, options?: CallOptions): Promise<kv.CasResult<V, K>>;

  /**
   * Atomically does `then` if all conditions of `if` hold, and `otherwise` if one does not.
   * @example await db.txn({ if: [{ key: "a", value: "1" }], then: [{ type: "delete", key: "b" }] });
   */
  txn(request: kv.TxnRequest<W>, options?: CallOptions): Promise<kv.TxnResult<V, K>>;

  /**
   * Runs `callback` as one serializable transaction, and returns its result. It runs again if
   * something that it read has changed, so it should have no side effects. If it throws, nothing is
   * written. With `readOnly` it runs on a snapshot, and never conflicts.
   * @example await db.transaction(async (tx) => tx.put("b", (await tx.get("a")) ?? ""));
   */
  transaction<T>(
    callback: (tx: Transaction<V, K, W>) => T | PromiseLike<T>,
    options?: TransactionOptions,
  ): Promise<T>;

  /**
   * Atomically replaces the value by what `change` returns, and returns the value afterwards.
   * `undefined` leaves it as it is, and `REMOVE` deletes the key. `change` may run more than once.
   * @example await db.update("name", (name) => name?.toUpperCase());
   */
  update(key: Key, change: Change<V, W>, options?: kv.UpdateOptions): Promise<V | undefined>;

  /**
   * Adds the integer `delta` to a counter, which is decimal text. A missing key counts as 0.
   * @example const { value } = await db.increment("visits", 1, { initialTtlMs: 60_000 });
   */
  increment(key: Key, delta?: number, options?: kv.IncrementOptions): Promise<kv.IncrementResult>;

  /**
   * Makes `key` expire `ttlMs` from now, and returns whether it exists.
   * @example await db.expire("sessions/7", 60_000);
   */
  expire(key: Key, ttlMs: number, options?: CallOptions): Promise<boolean>;

  /**
   * Removes the time to live of `key`, and returns whether it exists.
   * @example await db.persist("sessions/7");
   */
  persist(key: Key, options?: CallOptions): Promise<boolean>;

  /**
   * Gives the first entries of a range to this caller only, and removes or holds them.
   * @example const [job] = await db.take({ prefix: "jobs/", holdMs: 30_000, waitMs: 1_000 });
   */
  take(options: kv.TakeOptions): Promise<StoredEntry<V, K>[]>;

  /**
   * Deletes the keys of a range in steps, and returns their number. After a failure, call it again.
   * @example await db.deleteRange({ prefix: "sessions/" });
   */
  deleteRange(options: kv.DeleteRangeOptions): Promise<number>;

  /**
   * Reads a range in byte order. To see one instant on every backend, use a read-only transaction.
   * @example for await (const { key, value } of db.entries({ gte: "m" })) console.log(key, value);
   */
  entries(options?: kv.ScanOptions): AsyncIterableIterator<StoredEntry<V, K>>;

  /**
   * As `entries`, but yields keys and reads no values.
   * @example for await (const key of db.keys({ reverse: true, limit: 10 })) console.log(key);
   */
  keys(options?: kv.ScanOptions): AsyncIterableIterator<K>;

  /**
   * As `entries`, but yields only the values.
   * @example for await (const job of db.values({ prefix: "jobs/" })) console.log(job);
   */
  values(options?: kv.ScanOptions): AsyncIterableIterator<V>;

  /**
   * Yields the changes of a key or range. It starts when the first event is requested.
   * @example for await (const event of db.watch({ prefix: "jobs/" })) console.log(event.type);
   */
  watch(options: WatchOptions & { readonly keysOnly: true }): Watch<KeyWatchEvent<K>>;
  watch(
    options?: WatchOptions & { readonly keysOnly?: false | undefined },
  ): Watch<WatchEvent<V, K>>;
  watch(options?: WatchOptions): Watch<WatchEvent<V, K> | KeyWatchEvent<K>>;
  // The second overload is repeated, because `ReturnType` uses the last one.
  watch(
    options?: WatchOptions & { readonly keysOnly?: false | undefined },
  ): Watch<WatchEvent<V, K>>;

  /**
   * The same data with other types of values or keys. Closing a view does nothing.
   * @example const users = db.view<{ name: string }>({ values: "json" });
   */
  view<const O extends ValuesOption, Keys extends KeysOption = never>(options: {
    readonly values: O;
    readonly keys?: Keys | undefined;
  }): KeyValueStore<ValueOf<O>, KeyOr<Keys, K>, InputOf<O>>;
  view<T>(options: {
    readonly values: UncheckedValues<T>;
    readonly keys?: undefined;
  }): KeyValueStore<T, K, T>;
  view<Keys extends KeysOption = never>(options?: {
    readonly values?: undefined;
    readonly keys?: Keys | undefined;
  }): KeyValueStore<V, KeyOr<Keys, K>, W>;

  /**
   * Releases the files or connections. Await running calls first, because a client ends them.
   * @example await db.close();
   */
  close(): Promise<void>;
}
