/**
 * Argument and result types of atomic changes. They add the embedded store's options to the common
 * types.
 */
import type * as kv from "@titan/kv-common";
import type { BitcaskError } from "../../model/errors.js";
import type { PutOptions, WriteOptions } from "../../model/options.js";

export type {
  CasRequest,
  CasResult,
  Comparison,
  Expected,
  IncrementResult,
  TxnCompare,
} from "@titan/kv-common";

/** One entry of `putMany`. */
export interface PutEntry<W> extends kv.PutEntry<W>, Pick<PutOptions, "expiresAtMs"> {}

/** One write of a batch or a transaction. */
export type WriteOperation<W> = kv.WriteOperation<W, PutEntry<W>>;
export type TxnOperation<W> = kv.TxnOperation<W, PutEntry<W>>;
export interface TxnRequest<W> extends kv.TxnRequest<W, PutEntry<W>> {}
export interface DecodeOptions extends kv.DecodeOptions<BitcaskError> {}

export interface UpdateOptions extends kv.UpdateOptions, WriteOptions {
  /** Milliseconds until the call gives up, unless its write is queued by then. @default 5000 */
  readonly timeoutMs?: number | undefined;
}

export interface IncrementOptions extends kv.IncrementOptions, WriteOptions {}

/** At least one bound is required; `prefix: ""` means all keys. */
export interface DeleteRangeOptions extends kv.DeleteRangeOptions, WriteOptions {
  /**
   * Lets writes of other keys overtake a write that waits for this deletion. They are then not
   * delayed, but can be visible before that write, and survive a crash without it. @default false
   */
  readonly allowOvertaking?: boolean | undefined;
}

/**
 * At least one bound is required; `prefix: ""` means all keys. Holds are kept in memory, 100,000 at
 * most, and end when the store is closed or the process dies. Closing the store ends the wait of
 * `waitMs` with `BITCASK_CLOSED`.
 */
export interface TakeOptions extends kv.TakeOptions<BitcaskError>, WriteOptions {}

export interface TransactionOptions extends kv.TransactionOptions, WriteOptions {}
