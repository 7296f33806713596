/**
 * The entry point of transactions for every backend. The runner checks the arguments of
 * `transaction()`, chooses the *line* (admission queue) in which the call waits, and starts it. See
 * docs/internals/scheduling.md. `call.ts` runs a read-write transaction, and `read-only.ts` one on
 * a snapshot.
 */

import {
  ChurnSet,
  checkOptions,
  enclosingAttempts,
  endOfCallback,
  isAbortSignal,
  isCallOfLiveFunction,
  isError,
  isInsideCallback,
  isInsideLiveFunction,
} from "@titan/platform";
import type { Key, TransactionCallback, TransactionOptions } from "../api/transaction.js";
import { checkPositive, TRANSACTION_OPTIONS } from "../calls/call-options.js";
import {
  COLLECTION,
  type FetchOptions,
  type FetchOutcome,
  PLAIN_READ,
  RECORD_WRITE,
  type RunOptions,
} from "../calls/collections-contract.js";
import { nameInKeyspace } from "../keys/key-span.js";
import { KeyTurns } from "../scheduling/key-turns.js";
import { Lines } from "../scheduling/lines.js";
import { RecordOrder } from "../scheduling/record-order.js";
import { RunQueue } from "../scheduling/run-queue.js";
import { Attempt } from "./attempt.js";
import type {
  KeyRead,
  SnapshotBackend,
  TransactionBackend,
  TransactionCoding,
  TransactionHost,
} from "./backend.js";
import { Call, type Lane, type Writers } from "./call.js";
import { type FetchBackend, FetchCall } from "./fetch-call.js";
import { Priority } from "./priority.js";
import { type Readers, ReadOnlyCall } from "./read-only.js";

/** Read-only calls have no size limit, so fewer of them start at once. */
const FIRST_READERS = 32;
const MAX_RECORD_BYTES = 512 * 2 ** 20;
/**
 * If a callback awaits `close()` and has not ended after this time, the two are assumed to be
 * deadlocked, and `close()` fails.
 */
const CLOSE_TIMEOUT_MS = 250;

/** Runs the transactions of one store or client, including those of its views. */
export class TransactionRunner {
  readonly #writers: Writers;
  readonly #readers: Readers;
  /**
   * The lines for each kind of call. An independent call that a callback makes must not wait behind
   * that callback, so it uses "inner", or "inUpdate" within the write of a collection.
   */
  readonly #lines: Record<"writes" | "reads" | "inner" | "inUpdate", Lines>;
  /** With `maxConcurrentTransactions`, all calls that count toward it share one line. */
  readonly #counted: Lines | undefined;
  readonly #records = new RecordOrder();
  /**
   * A separate order for the writes that the function of an `update` makes. In `#records`, a write
   * of the updated record would wait for the update that is waiting for it.
   */
  readonly #recordsInUpdate = new RecordOrder();

  constructor(host: TransactionHost) {
    const owner = host.owner ?? this;
    this.#readers = { ...host, owner, running: new ChurnSet(), snapshots: 0, lacking: 0 };
    this.#writers = {
      ...host,
      owner,
      turns: new KeyTurns(host.clock),
      queue: new RunQueue(),
      priority: new Priority(),
      running: new ChurnSet(),
      recordBytes: 0,
    };
    this.#lines = {
      writes: new Lines(host),
      reads: new Lines({ ...host, slots: { ...host.slots, first: FIRST_READERS } }),
      inner: new Lines(host),
      inUpdate: new Lines(host),
    };
    const maxInProgress = host.maxConcurrentTransactions;
    this.#counted = maxInProgress === undefined ? undefined : new Lines({ ...host, maxInProgress });
  }

  /** The number of read-write transactions that have neither committed nor failed. */
  get size(): number {
    return this.#writers.running.size;
  }

  run<T, V, K extends Key, W, Read extends KeyRead>(
    backend: TransactionBackend<Read>,
    coding: TransactionCoding<V, K, W>,
    callback: TransactionCallback<T, V, K, W>,
    options: RunOptions = {},
  ): Promise<T> {
    return this.#start("writes", backend, callback, options, (lane) =>
      new Call(this.#writers, lane, backend, coding, options).run(callback),
    );
  }

  /** @param newBackend is called for each run of the callback */
  runReadOnly<T, V, K extends Key, W, Read extends KeyRead>(
    newBackend: () => SnapshotBackend<Read>,
    coding: TransactionCoding<V, K, W>,
    callback: TransactionCallback<T, V, K, W>,
    options: TransactionOptions = {},
    attempt: number = 1,
  ): Promise<T> {
    const backend = newBackend();
    const run = { options, attempt };
    const again = (timeoutMs: number): Promise<T> => {
      const rest = { ...options, timeoutMs, independent: true };
      return this.runReadOnly(newBackend, coding, callback, rest, attempt + 1);
    };
    return this.#start("reads", backend, callback, options, ({ line }) =>
      new ReadOnlyCall(this.#readers, line, backend, coding, run).run(callback, again),
    );
  }

  scanAndFetch(backend: FetchBackend, options: FetchOptions): Promise<FetchOutcome> {
    return this.#start("reads", backend, backend.read, options, ({ line }) =>
      new FetchCall(this.#readers, line, backend, options).run(),
    );
  }

  #start<T>(
    kind: "writes" | "reads",
    { keyspace = "" }: { readonly keyspace?: string },
    callback: unknown,
    options: RunOptions,
    run: (lane: Lane) => Promise<T>,
  ): Promise<T> {
    try {
      this.#checkCall(callback, options);
      this.#checkRoom(options);
      return run(this.#laneFor(kind, keyspace, options));
    } catch (error) {
      return Promise.reject(isError(error) ? error : new Error(String(error)));
    }
  }

  #laneFor(kind: "writes" | "reads", keyspace: string, options: RunOptions): Lane {
    const { owner } = this.#writers;
    const write = options[RECORD_WRITE];
    const collection = options[COLLECTION] ?? write?.group;
    const name = nameInKeyspace(keyspace, collection ?? "");
    if (options.independent === true && isInsideCallback(owner)) {
      const isInUpdate = enclosingAttempts(owner).some(
        (one) => one instanceof Attempt && one.writesRecords,
      );
      if (isInUpdate && write !== undefined) write.isInUpdate = true;
      return isInUpdate
        ? { line: this.#lines.inUpdate.of(name), records: this.#recordsInUpdate }
        : {
            line: this.#lines.inner.of(name),
            records: this.#records,
            isUrgent: this.#counted !== undefined,
          };
    }
    const hasCallback = collection === undefined || write?.hasCallback === true;
    const counted = hasCallback ? this.#counted?.of("") : undefined;
    return { line: counted ?? this.#lines[kind].of(name), records: this.#records };
  }

  /** @throws if too many calls are waiting already */
  #checkRoom(options: RunOptions): void {
    const { error, maxCalls, recordBytes } = this.#writers;
    const calls = this.size + this.#readers.running.size;
    const isFull = recordBytes > MAX_RECORD_BYTES && options[RECORD_WRITE] !== undefined;
    if (isFull || calls >= (maxCalls?.count ?? Number.POSITIVE_INFINITY)) {
      const load = isFull
        ? `records of over ${MAX_RECORD_BYTES} bytes are waiting to be written`
        : `${calls} transactions are already running or waiting (${maxCalls?.option})`;
      throw error("OVERLOADED", `the program has too many calls in flight: ${load}`);
    }
  }

  #checkCall(callback: unknown, options: RunOptions): void {
    if (typeof callback !== "function") {
      throw new TypeError("transaction() requires a function: async (tx) => result");
    }
    const { independent = false } = options;
    if (typeof independent !== "boolean") throw new TypeError("independent must be true or false");
    if (!independent || options[PLAIN_READ] === true) this.refuseInLiveFunction();
    if (!independent && isInsideCallback(this.#writers.owner)) {
      const message =
        "transactions cannot be nested; pass tx to the inner function, " +
        "or call it after the outer transaction. " +
        "A collection's update() is a transaction without a tx, so use db.transaction() and in(tx) in its place. " +
        "If it should commit by itself, give it the option { independent: true }";
      throw this.#writers.error("TRANSACTION_MISUSED", message);
    }
    checkOptions(options, TRANSACTION_OPTIONS, "transaction()");
    const { timeoutMs, signal, maxAttempts, readOnly = false } = options;
    checkPositive(timeoutMs, "timeoutMs");
    checkPositive(maxAttempts, "maxAttempts");
    if (signal !== undefined && !isAbortSignal(signal))
      throw new TypeError("signal must be an AbortSignal");
    if (typeof readOnly !== "boolean") throw new TypeError("readOnly must be true or false");
  }

  /** Refuses a call that a live function makes past its `tx`, since its value would go stale. */
  refuseInLiveFunction(): void {
    if (isCallOfLiveFunction(this.#writers.owner)) this.#refuseEscape();
  }

  /**
   * The same for a step of an iterator. A step that the runtime cannot attribute does not make the
   * function run again, since that would not repeat the step.
   */
  readonly refuseStepInLiveFunction = (): void => {
    if (isInsideLiveFunction(this.#writers.owner)) this.#refuseEscape();
  };

  #refuseEscape(): never {
    const message = "a live function can only read collections, and only through in(tx)";
    throw this.#writers.error("TRANSACTION_MISUSED", message);
  }

  /**
   * Handles a `close()` from within a transaction's callback. Closing a store waits for its
   * transactions, so a callback may call it but must not await it.
   * @returns `undefined` outside callbacks; otherwise a promise for the close, which starts when
   *   the callback has ended
   */
  closeAfterCallback(close: () => Promise<void>): Promise<void> | undefined {
    const { owner, clock, error } = this.#writers;
    const ended = endOfCallback(owner);
    if (ended === undefined) return undefined;
    let isRefused = false;
    let refuse: () => void;
    const closing = new Promise<void>((resolve, reject) => {
      refuse = () => {
        isRefused = true;
        const message =
          "close() waits for all transactions, so a transaction's callback cannot wait for it; close the store after the transaction";
        reject(error("TRANSACTION_MISUSED", message));
      };
      ended.then(() => (isRefused ? undefined : close())).then(resolve, reject);
    });
    // A callback that awaits the closing is detected in `then`. `await` bypasses the `then` of a promise
    // whose constructor is `Promise`, so the constructor is hidden below.
    const then: Promise<void>["then"] = (...handlers) => {
      if (isInsideCallback(owner)) void ended.then(clock.schedule(CLOSE_TIMEOUT_MS, refuse, true));
      return Promise.prototype.then.apply(closing, handlers) as never;
    };
    return Object.assign(closing, { constructor: undefined, then });
  }

  /** Fails all transactions, except those whose commit is in progress and succeeds. */
  stop(error: Error): void {
    for (const call of this.#writers.running.values()) call.end(error);
    for (const call of this.#readers.running.values()) call.end(error);
  }
}
