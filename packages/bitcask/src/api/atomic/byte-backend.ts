import type {
  Change,
  ResolvedCodec,
  RunOptions,
  ScanAndFetch,
  TransactionCallback,
  TransactionCoding,
} from "@titan/kv-common";
import type { Coding } from "../../model/coding.js";
import type { Key } from "../../model/entries.js";
import type { ResolvedOptions, SyncMode, WriteOptions } from "../../model/options.js";
import type { KeyWatchEvent, Watch, WatchEvent, WatchOptions } from "../watch/api.js";
import type { ByteEntry } from "./latest-state.js";
import type { BoundedRange } from "./range-walk.js";
import type {
  DeleteRangeOptions,
  IncrementOptions,
  IncrementResult,
  TakeOptions,
  UpdateOptions,
} from "./requests.js";
import type { Decoder } from "./takes.js";
import type { ByteResult, ByteTxn } from "./transaction.js";

/**
 * The interface to which `StoreApi` delegates its calls. One implementation runs them in this process,
 * and the other sends them to the process that serves a shared store. The arguments have already been
 * validated and encoded as bytes. A `Coding` is passed only where the caller's code needs decoded
 * values.
 */
export interface ByteBackend {
  /** The same object for all views of the store. */
  readonly identity: object;
  /** See `Origin.handle`. */
  readonly handle?: object;
  /** Whether the whole index is in the memory of this process, so that no lookup blocks for long. */
  readonly hasLocalSnapshots?: boolean;
  readonly options: ResolvedOptions;
  /** Runs `call` at once, unless the store refuses it. An exception becomes a rejection. */
  admit<T>(call: () => Promise<T>, access?: "read"): Promise<T>;
  update<V, W>(
    coding: Coding<V, Key, W>,
    key: Uint8Array,
    change: Change<V, W>,
    options?: UpdateOptions,
  ): Promise<V | undefined>;
  transaction<T, V, K extends Key, W>(
    coding: TransactionCoding<V, K, W>,
    callback: TransactionCallback<T, V, K, W>,
    limits: RunOptions,
    sync: SyncMode,
  ): Promise<T>;
  readonly scanAndFetch: ScanAndFetch;
  watch<V, K extends Key>(
    coding: Coding<V, K, never>,
    options?: WatchOptions,
  ): Watch<WatchEvent<V, K> | KeyWatchEvent<K>>;
  txn(request: ByteTxn, options?: WriteOptions): Promise<ByteResult>;
  increment(
    codec: ResolvedCodec<unknown>,
    key: Uint8Array,
    delta: number,
    options: IncrementOptions,
  ): Promise<IncrementResult>;
  /** Without `ttlMs`, it removes the expiry. */
  setExpiry(key: Uint8Array, ttlMs: number | undefined, options?: WriteOptions): Promise<boolean>;
  deleteRange(range: BoundedRange, options: DeleteRangeOptions): Promise<number>;
  /** An entry for which `decodes` is false is returned too, but is held instead of removed. */
  take(range: BoundedRange, options: TakeOptions, decoder?: Decoder): Promise<ByteEntry[]>;
}
