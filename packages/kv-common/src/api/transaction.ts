/** The public types of `transaction()`, shared by the store and the SDK. */

import type { InputOf, UncheckedValues, ValueOf, ValuesOption } from "../values/values.js";
import type { Key, OrderedRange, StoredEntry } from "./requests.js";

export type { Key };

export interface TransactionOptions {
  /**
   * The deadline for all attempts together, and for the wait behind other transactions.
   * @default 5000, or the client's `timeoutMs`, from the end of that wait
   */
  readonly timeoutMs?: number | undefined;
  /** Ends the transaction with `…_ABORTED`. */
  readonly signal?: AbortSignal | undefined;
  /** Fails with `…_CONFLICT` after so many runs of the callback. @default no limit */
  readonly maxAttempts?: number | undefined;
  /**
   * Runs the callback on a snapshot. It never conflicts, blocks no writer and may read any amount.
   * It runs again only if a collection's index lacks outdated records, which are then upgraded
   * outside it. A write fails it with `…_TRANSACTION_MISUSED`. @default false
   */
  readonly readOnly?: boolean | undefined;
  /**
   * Allows the transaction to start from another's callback, as a batching writer's timer may. It
   * commits by itself, even if the other one fails or runs again. @default false
   */
  readonly independent?: boolean | undefined;
}

export interface TransactionRange extends OrderedRange {}
export interface TransactionEntry<V, K extends Key = string> extends StoredEntry<V, K> {}

export interface TransactionPutOptions {
  /** Milliseconds that the value lives after the commit. @default it does not expire */
  readonly ttlMs?: number | undefined;
  /** A key that exists keeps its expiry, or its lack of one. Not with `ttlMs`. @default false */
  readonly keepTtl?: boolean | undefined;
  /** As `ttlMs` if the put creates the key, and otherwise as `keepTtl`. */
  readonly initialTtlMs?: number | undefined;
}

/**
 * The argument of a transaction's callback, valid until the callback returns. Reads see the
 * transaction's own writes and return copies. Writes are buffered until the commit.
 */
export interface Transaction<V = string, K extends Key = string, W = V> {
  /** 1 in the first run of the callback, 2 after one conflict, and so on. */
  readonly attempt: number;
  get(key: Key): Promise<V | undefined>;
  /** As `get`, with the time that the key had left to live when the transaction first read it. */
  getEntry(key: Key): Promise<TransactionEntry<V, K> | undefined>;
  getMany(keys: readonly Key[]): Promise<(V | undefined)[]>;
  /**
   * Reads a range, with the transaction's writes as of the first `next()`. Another caller's insert,
   * change or deletion is a conflict only in the part that the loop has reached.
   */
  entries(range?: TransactionRange): AsyncIterableIterator<TransactionEntry<V, K>>;
  put(key: Key, value: W, options?: TransactionPutOptions): void;
  delete(key: Key): void;
  /** The same transaction with other values, for keys that hold another type. */
  view<const O extends ValuesOption>(options: {
    readonly values: O;
  }): Transaction<ValueOf<O>, K, InputOf<O>>;
  /** The same transaction with JSON of an unchecked type: `tx.view<User>({ values: "json" })`. */
  view<T>(options: { readonly values: UncheckedValues<T> }): Transaction<T, K>;
}

export type TransactionCallback<T, V = string, K extends Key = string, W = V> = (
  tx: Transaction<V, K, W>,
) => T | PromiseLike<T>;

/** The options of a store or client that limit how calls wait. See docs/guide/transactions.md. */
export interface SchedulingOptions {
  /**
   * Refuses a transaction, or a write or query of a collection, that has waited this many milliseconds
   * for other calls. Its error is of the kind `overloaded`, and nothing is applied. Set it in servers,
   * whose requests keep coming. @default no limit, so that a queue that moves finishes
   */
  readonly maxWaitMs?: number | undefined;
  /**
   * The most calls of `transaction` and of a collection's `update` that are in progress at once. Set it
   * if their callbacks use a pool of connections. @default no limit
   */
  readonly maxConcurrentTransactions?: number | undefined;
}
