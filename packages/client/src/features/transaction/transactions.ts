/** Runs the transactions of a client and its views, with the loop that the embedded store uses. */
import {
  checkAsyncSteps,
  type FetchOptions,
  type FetchOutcome,
  type FetchRequest,
  resolveValues,
  spanOf,
  TRANSACTION_SLOTS,
  type TransactionCallback,
  type TransactionCoding,
  type TransactionOptions,
  TransactionRunner,
} from "@titan/kv-common";
import type { Caller } from "../../call/caller.js";
import type { Scanner } from "../../call/scanner.js";
import { closedError } from "../../model/errors.js";
import { tracerOf } from "../../model/interceptors.js";
import { type Key, keyToBytes, toKeyRange } from "../../model/keys.js";
import type { MessageCodec } from "../../model/messages.js";
import { maxWaitingCalls } from "../../model/options.js";
import { transactionError } from "../../model/transaction-refusals.js";
import type { SnapshotOpener } from "../snapshot/snapshot-opener.js";
import { type BackendDeps, ClusterBackend } from "./cluster-backend.js";
import { CommitQueue } from "./commit-queue.js";
import { PageFetcher } from "./page-fetcher.js";
import { RecentReads } from "./recent-reads.js";
import { ClusterSnapshotBackend } from "./snapshot-backend.js";

/** A request that is this much slower than others is probably waiting for a failed shard. */
const OVERDUE_MS = 100;

export class Transactions {
  readonly #deps: BackendDeps;
  readonly #snapshots: SnapshotOpener;
  readonly #pages: PageFetcher;
  readonly #runner: TransactionRunner;

  constructor(caller: Caller, scanner: Scanner, snapshots: SnapshotOpener) {
    this.#snapshots = snapshots;
    this.#pages = new PageFetcher(caller);
    const { clock, random } = caller.context;
    const { timeoutMs, maxConcurrentCalls, maxWaitMs, maxConcurrentTransactions } = caller.options;
    this.#deps = {
      caller,
      scanner,
      commits: new CommitQueue(clock),
      recent: new RecentReads(clock),
      turns: { requests: 0 },
    };
    this.#runner = new TransactionRunner({
      clock,
      random,
      timeoutMs,
      overdueMs: OVERDUE_MS,
      maxWaitMs,
      maxConcurrentTransactions,
      slots: { ...TRANSACTION_SLOTS, most: Math.max(TRANSACTION_SLOTS.first, maxConcurrentCalls) },
      maxCalls: { count: maxWaitingCalls(caller.options), option: "maxQueuedCalls" },
      error: transactionError,
      owner: caller,
    });
    caller.onClose = () => this.#runner.stop(closedError());
  }

  run<T, V, K extends Key>(
    { codec, keyspace }: { readonly codec: MessageCodec<V, K>; readonly keyspace: string },
    callback: TransactionCallback<T, V, K>,
    options: TransactionOptions | undefined,
  ): Promise<T> {
    const { caller } = this.#deps;
    const { interceptors } = caller.options;
    if (caller.isClosed) return Promise.reject(closedError());
    const coding = codingOf(codec);
    const run = (): Promise<T> => {
      if (options?.readOnly === true) {
        const backends: ClusterSnapshotBackend[] = [];
        const newBackend = (): ClusterSnapshotBackend => {
          const backend = new ClusterSnapshotBackend(this.#snapshots, keyspace);
          backends.push(backend);
          return backend;
        };
        const result = this.#runner.runReadOnly(newBackend, coding, callback, options);
        // An edge runtime cancels what is in flight when its request ends, which would leave the
        // snapshot open until its lease expires.
        const released = (): Promise<unknown> =>
          Promise.all(backends.map(async (one) => one.released));
        return caller.options.isolatesCalls ? result.finally(released) : result;
      }
      const timeoutMs = options?.timeoutMs ?? caller.options.timeoutMs;
      const backend = new ClusterBackend(this.#deps, keyspace, timeoutMs);
      return this.#runner.run(backend, coding, callback, options ?? {});
    };
    return tracerOf(interceptors)?.traceTransaction(keyspace || undefined, run) ?? run();
  }

  /** See `TransactionRunner.refuseInLiveFunction`. */
  refuseInLiveFunction(): void {
    this.#runner.refuseInLiveFunction();
  }

  /** Makes `iterator` refuse the steps of a live function, wherever it was created. */
  guardSteps<I extends AsyncIterator<unknown>>(iterator: I): I {
    return checkAsyncSteps(iterator, this.#runner.refuseStepInLiveFunction);
  }

  scanAndFetch(
    keyspace: string,
    request: FetchRequest,
    options: FetchOptions,
  ): Promise<FetchOutcome> {
    if (this.#deps.caller.isClosed) return Promise.reject(closedError());
    return this.#runner.scanAndFetch(
      { keyspace, read: (call) => this.#pages.fetch(keyspace, request, call) },
      options,
    );
  }
}

function codingOf<V, K extends Key>(codec: MessageCodec<V, K>): TransactionCoding<V, K, V> {
  return {
    skipDefaultTtl: codec.skipDefaultTtl,
    encodeKey: keyToBytes,
    encodeValue: (value) => codec.value(value),
    decodeKey: (key) => codec.key(key),
    decodeValue: (value, key) => codec.decode(value, key),
    withValues: (values, skips) => codingOf(codec.withValues(resolveValues(values), skips)),
    spanOf(bounds) {
      const range = toKeyRange(bounds);
      return range && spanOf(range);
    },
  };
}
