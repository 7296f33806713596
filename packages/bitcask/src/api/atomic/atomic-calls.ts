import {
  type ActiveTransactionCallback,
  type Change,
  KeyTurns,
  listEntries,
  type TransactionCoding,
  type TransactionRunner,
} from "@titan/kv-common";
import { checkOptions, type OptionNames } from "@titan/platform";
import { PUT_OPTIONS, toSyncMode, WRITE_OPTIONS } from "../../engine/call-arguments.js";
import type { Store } from "../../engine/store.js";
import type { Coding } from "../../model/coding.js";
import type { Key, StoredEntry, TxnResult } from "../../model/entries.js";
import { notApplied } from "../../model/errors.js";
import type { PutOptions, WriteOptions } from "../../model/options.js";
import type { KeyWatchEvent, Watch, WatchEvent, WatchOptions } from "../watch/api.js";
import { StoreWatch } from "../watch/store-watch.js";
import { FrozenBackend } from "./frozen-backend.js";
import { LatestState } from "./latest-state.js";
import { deleteRange } from "./range-walk.js";
import type {
  CasRequest,
  CasResult,
  DeleteRangeOptions,
  IncrementOptions,
  IncrementResult,
  PutEntry,
  TakeOptions,
  TransactionOptions,
  TxnRequest,
  UpdateOptions,
  WriteOperation,
} from "./requests.js";
import { increment, setExpiry } from "./single-key.js";
import { Takes, takeDecoded } from "./takes.js";
import { casResult, casTransaction, decodeAnswers, transact } from "./transaction.js";
import { createRunner, StoreBackend, transactionCoding } from "./transaction-backend.js";
import { Update } from "./update.js";

const TRANSACTION_OPTIONS: OptionNames<TransactionOptions> = {
  timeoutMs: true,
  signal: true,
  maxAttempts: true,
  readOnly: true,
  independent: true,
  sync: true,
};
const ENTRY_FIELDS: OptionNames<PutEntry<unknown>> = {
  key: true,
  value: true,
  ttlMs: true,
  expiresAtMs: true,
};

/**
 * The calls that read and write in one step, for stores of bytes and typed stores alike. Each sees
 * the writes that were called before it, awaited or not, and fails if one of them is refused by the
 * disk. They block while they read a value. Besides the codes that they name, all can fail with
 * those of `put` and `get`.
 */
export abstract class AtomicCalls<V, K extends Key, W> {
  readonly #changes: Changes;
  readonly #coding: Coding<V, K, W>;
  readonly #transactionCoding: TransactionCoding<V, K, W>;

  protected constructor(changes: Changes, coding: Coding<V, K, W>) {
    this.#changes = changes;
    this.#coding = coding;
    this.#transactionCoding = transactionCoding(coding, changes.store.options);
  }

  abstract batch(operations: readonly WriteOperation<W>[], options?: WriteOptions): Promise<void>;

  /**
   * Stores entries, `[key, value]` pairs or a `Map` as one batch. The call's expiry applies to
   * entries without their own.
   * @throws BitcaskError `BITCASK_BATCH_TOO_LARGE`
   */
  async putMany(
    entries: Iterable<PutEntry<W> | readonly [Key, W]>,
    options: PutOptions = {},
  ): Promise<void> {
    checkOptions(options, PUT_OPTIONS, "putMany()");
    await this.batch(toPuts(entries, options), { sync: options.sync });
  }

  /**
   * Replaces the value of `key` with what `change` makes of it, losing no concurrent write.
   * `change` gets its own copy and may be async. It is called again if the key changes meanwhile,
   * so later calls may overtake this one. Returning `undefined` leaves the key as it is, and
   * `REMOVE` deletes it.
   * @returns the value afterwards
   * @throws what `change` throws; BitcaskError `BITCASK_TIMEOUT`, `BITCASK_ABORTED`,
   *   `BITCASK_DECODE_FAILED`. Nothing is written in these cases.
   */
  update(key: Key, change: Change<V, W>, options?: UpdateOptions): Promise<V | undefined> {
    return this.#changes.run(({ state, turns }) =>
      new Update(state, this.#coding, key, change, options).run(turns),
    );
  }

  /**
   * Runs `callback` as a serializable transaction over any keys, and returns its result once its
   * writes are stored as one batch. It runs again if anything that it read has changed, so it should
   * have no effects except through `tx`. In a read-only store it may only read. With `readOnly` it
   * runs once, on a snapshot, and can also fail with the codes of `snapshot()`.
   * @throws what `callback` throws; BitcaskError `BITCASK_TIMEOUT`, `BITCASK_ABORTED`,
   *   `BITCASK_CONFLICT`, `BITCASK_TRANSACTION_TOO_LARGE`, `BITCASK_TRANSACTION_MISUSED`. Nothing is
   *   written in these cases.
   */
  transaction<T, Fake extends "tx" = never>(
    callback: ActiveTransactionCallback<T, V, K, W, Fake>,
    options?: TransactionOptions,
  ): Promise<T> {
    return this.#changes.run(({ state, transactions }) => {
      checkOptions(options, TRANSACTION_OPTIONS, "transaction()");
      const backend = new StoreBackend(
        state,
        transactions,
        toSyncMode(options, state.store.options.sync),
      );
      const { timeoutMs, signal, maxAttempts, readOnly, independent } = options ?? {};
      const limits = { timeoutMs, signal, maxAttempts, readOnly, independent };
      return readOnly === true
        ? transactions.runReadOnly(
            new FrozenBackend(backend),
            this.#transactionCoding,
            callback,
            limits,
          )
        : transactions.run(backend, this.#transactionCoding, callback, limits);
    }, "read");
  }

  /**
   * Yields the changes of a key or range as they become visible. It starts when the first event is
   * requested, and keeps the process alive while it waits for one.
   * @throws BitcaskError `BITCASK_COMPACTED`, `BITCASK_ABORTED`, `BITCASK_DECODE_FAILED`,
   *   `BITCASK_READ_ONLY`; `BITCASK_CLOSED` after the last change of a store that was closed
   */
  watch(options: WatchOptions & { readonly keysOnly: true }): Watch<KeyWatchEvent<K>>;
  watch(
    options?: WatchOptions & { readonly keysOnly?: false | undefined },
  ): Watch<WatchEvent<V, K>>;
  watch(options?: WatchOptions): Watch<WatchEvent<V, K> | KeyWatchEvent<K>> {
    return new StoreWatch(this.#changes.store, this.#coding, options);
  }

  /**
   * Stores a value or removes the key, if the key is as expected. As with `put`, a value stored
   * without `ttlMs` does not expire.
   * @throws BitcaskError `BITCASK_DECODE_FAILED` when the value found instead does not decode
   */
  async cas(key: Key, request: CasRequest<W>, options?: WriteOptions): Promise<CasResult<V, K>> {
    checkOptions(options, WRITE_OPTIONS, "cas()");
    return casResult(await this.txn(casTransaction(key, request, this.#coding), options));
  }

  /**
   * Does the operations of `then` if all conditions hold, and those of `otherwise` if not. Their
   * writes are one batch, also across a crash.
   * @throws BitcaskError `BITCASK_BATCH_TOO_LARGE`; `BITCASK_DECODE_FAILED` for the answer of a
   *   "get", with outcome "applied" if the transaction has written, and its `result` as bytes
   */
  async txn(request: TxnRequest<W>, options?: WriteOptions): Promise<TxnResult<V, K>> {
    const { state } = this.#changes.begin();
    checkOptions(options, WRITE_OPTIONS, "txn()");
    const sync = toSyncMode(options, state.store.options.sync);
    return decodeAnswers(this.#coding, await transact(state, request, this.#coding, sync));
  }

  /**
   * Adds the integer `delta` to a counter, which is stored as decimal text. An absent key counts
   * as 0.
   * @throws BitcaskError `BITCASK_NOT_A_COUNTER`; TypeError if the sum does not fit the schema
   */
  async increment(key: Key, delta = 1, options?: IncrementOptions): Promise<IncrementResult> {
    return increment(this.#changes.begin().state, this.#coding.codec, key, delta, options);
  }

  /**
   * Makes `key` expire in `ttlMs` milliseconds. It costs as much as a put of the key's value.
   * @returns whether the key exists
   */
  async expire(key: Key, ttlMs: number, options?: WriteOptions): Promise<boolean> {
    if (typeof ttlMs !== "number")
      throw new TypeError("expire() requires a number of milliseconds");
    return setExpiry(this.#changes.begin().state, key, ttlMs, options);
  }

  /** Removes the expiry of `key`, at the cost of a put. @returns whether the key exists */
  async persist(key: Key, options?: WriteOptions): Promise<boolean> {
    return setExpiry(this.#changes.begin().state, key, undefined, options);
  }

  /**
   * Deletes the keys of a range, in batches. It is not atomic as a whole: keys that are written
   * meanwhile may stay or go, and a failure after the first batch has the outcome "unknown".
   * @returns how many keys it deleted
   * @throws TypeError without any bound; BitcaskError `BITCASK_UNORDERED`,
   *   `BITCASK_TOO_MANY_SNAPSHOTS`
   */
  deleteRange(options: DeleteRangeOptions): Promise<number> {
    return this.#changes.run(({ state }) => deleteRange(state, options));
  }

  /**
   * Gives the first entries of a range to this caller only, and removes them, or holds them for
   * `holdMs`. The result is empty only if there is nothing to take.
   * With `holdMs`, entries that do not decode stay held and are skipped with a process warning.
   * @throws TypeError without any bound; BitcaskError `BITCASK_UNORDERED`,
   *   `BITCASK_TOO_MANY_SNAPSHOTS`, `BITCASK_OVERLOADED` beyond 100,000 holds, `BITCASK_ABORTED`;
   *   `BITCASK_DECODE_FAILED` with outcome "applied" and all entries as bytes in `taken`, if there
   *   is no `onError` and a bad entry was removed, or only bad entries were found
   */
  async take(options: TakeOptions): Promise<StoredEntry<V, K>[]> {
    return takeDecoded(this.#coding, options, (round) =>
      this.#changes.run(({ takes }) => takes.take(round)),
    );
  }
}

/** The batch that does a `putMany`. */
export function toPuts<W>(
  entries: Iterable<PutEntry<W> | readonly [Key, W]>,
  options: PutOptions,
): WriteOperation<W>[] {
  return listEntries<PutEntry<W>, Key, W>(entries).map((entry: PutEntry<W>) => {
    checkOptions(entry, ENTRY_FIELDS, "an entry of putMany()");
    const hasExpiry = entry.ttlMs !== undefined || entry.expiresAtMs !== undefined;
    const { ttlMs, expiresAtMs } = hasExpiry ? entry : options;
    return { type: "put", key: entry.key, value: entry.value, ttlMs, expiresAtMs };
  });
}

/** The state that the atomic calls of a store share. */
interface Parts {
  readonly state: LatestState;
  readonly takes: Takes;
  readonly turns: KeyTurns;
  readonly transactions: TransactionRunner;
}

type Access = "read" | "write";

/** What a store and all its views share for atomic changes. */
export class Changes {
  /** @internal */
  readonly store: Store;
  /** Calls of several steps that are under way. Closing the store waits for them. */
  #running = 0;
  #onIdle: (() => void) | undefined;
  readonly #admit: (access: Access) => void;
  /** Made on first use, so that a store without atomic changes pays nothing for them. */
  #parts: Parts | undefined;

  /** @internal The store, for a plain read. @throws BitcaskError `BITCASK_CLOSED` */
  readonly readable: () => Store;

  constructor(store: Store, admit: (access: Access) => void, readable: () => Store) {
    this.store = store;
    this.readable = readable;
    this.#admit = admit;
  }

  /** @internal Admits a call. @throws BitcaskError `BITCASK_CLOSED`, `BITCASK_READ_ONLY` */
  begin(access: Access = "write"): Parts {
    this.#admit(access);
    if (this.#parts === undefined) {
      const state = new LatestState(this.store);
      const turns = new KeyTurns(this.store.options.clock);
      this.#parts = {
        state,
        takes: new Takes(state),
        turns,
        transactions: createRunner(this.store.options),
      };
    }
    return this.#parts;
  }

  /** Ends the waiting of takes. Called once. @returns what closing has to wait for */
  stop(): Iterable<Promise<unknown>> {
    this.#parts?.takes.waiting.stop();
    if (this.#running === 0) return [];
    const idle = new Promise<void>((resolve) => {
      this.#onIdle = resolve;
    });
    return [idle];
  }

  /** @internal Admits and runs a call of several steps. */
  async run<T>(call: (parts: Parts) => Promise<T>, access?: Access): Promise<T> {
    const parts = this.begin(access);
    if (this.#running >= this.store.options.maxQueuedWrites) {
      const message = `${this.#running} changes are in flight (maxQueuedWrites); await earlier ones`;
      throw notApplied("BITCASK_OVERLOADED", message);
    }
    const work = call(parts);
    this.#running += 1;
    try {
      return await work;
    } finally {
      if (--this.#running === 0) this.#onIdle?.();
    }
  }
}
