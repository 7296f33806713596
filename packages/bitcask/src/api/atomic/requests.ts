/** Arguments and results of atomic changes. They are those of `@titan/client` without revisions. */

import type { RawEntry, TransactionOptions as SharedTransactionOptions } from "@titan/kv-common";
import type { Key, StoredEntry } from "../../model/entries.js";
import type { BitcaskError } from "../../model/errors.js";
import type { PutOptions, ScanOptions, WriteOptions } from "../../model/options.js";

/** One entry of `putMany`. */
export interface PutEntry<W> extends Pick<PutOptions, "ttlMs" | "expiresAtMs"> {
  readonly key: Key;
  readonly value: W;
}

/** One write of a batch or a transaction. */
export type WriteOperation<W> =
  | ({ readonly type: "put" } & PutEntry<W>)
  | { readonly type: "delete"; readonly key: Key };

/** The state that `cas` expects: this value, no value, or any value. */
export type Expected<W> = { readonly value: W } | "absent" | "present";

/** What `cas` does on a match: store `value` (for `ttlMs` milliseconds), or remove the key. */
export type CasRequest<W> = { readonly expected: Expected<W> } & (
  | { readonly value: W; readonly ttlMs?: number | undefined; readonly remove?: undefined | false }
  | { readonly remove: true; readonly value?: undefined; readonly ttlMs?: undefined }
);

/** Whether the key was as expected; when it was not, what it held instead. */
export type CasResult<V, K extends Key = string> =
  | { readonly applied: true }
  | { readonly applied: false; readonly current: StoredEntry<V, K> | undefined };

/**
 * How what is stored must relate to what is given. JSON numbers compare as numbers, strings and
 * bytes in byte order. JSON values are equal whatever their formatting and field order.
 */
export type Comparison = "equal" | "not-equal" | "less" | "greater";

/**
 * A condition on one key: whether it exists, or how its value compares (`is` defaults to "equal").
 * For an absent key, "not-equal" is the only comparison that holds.
 */
export type TxnCompare<W> = { readonly key: Key } & (
  | {
      readonly value: W;
      readonly is?: Comparison | undefined;
      /** Compares strings or bytes as JSON text, so that the counter "9" is less than "30". */
      readonly as?: "json" | undefined;
    }
  | { readonly exists: boolean }
);

export type TxnOperation<W> = WriteOperation<W> | { readonly type: "get"; readonly key: Key };

export interface TxnRequest<W> {
  /** The conditions. A transaction without any succeeds. */
  readonly if?: readonly TxnCompare<W>[] | undefined;
  /** Done in order when all conditions hold. */
  readonly then?: readonly TxnOperation<W>[] | undefined;
  /** Done in order when a condition does not hold. */
  readonly otherwise?: readonly TxnOperation<W>[] | undefined;
}

export interface DecodeOptions {
  /**
   * Receives each entry that does not decode, as bytes, with its `BITCASK_DECODE_FAILED`. The call
   * continues without that entry, and does not wait for a promise. @default the call fails
   */
  readonly onError?: ((error: BitcaskError, entry: RawEntry) => unknown) | undefined;
}

export interface UpdateOptions extends WriteOptions {
  /** Milliseconds that the new value lives. @default the key keeps its expiry */
  readonly ttlMs?: number | undefined;
  /** Milliseconds until the call gives up, unless its write is queued by then. @default 5000 */
  readonly timeoutMs?: number | undefined;
  /** Ends the call with `BITCASK_ABORTED`, unless its write is queued by then. */
  readonly signal?: AbortSignal | undefined;
}

export interface IncrementOptions extends WriteOptions {
  /** Milliseconds that the counter lives from this call on. @default it keeps its expiry */
  readonly ttlMs?: number | undefined;
  /** As `ttlMs`, but only if this call creates the key. Give at most one of the two. */
  readonly initialTtlMs?: number | undefined;
}

export interface IncrementResult {
  /** The counter after the change, within ±(2^53 - 1). */
  readonly value: number;
}

/** At least one bound is required; `prefix: ""` means all keys. */
export interface DeleteRangeOptions
  extends WriteOptions,
    Pick<ScanOptions, "prefix" | "gt" | "gte" | "lt" | "lte"> {}

/** At least one bound is required; `prefix: ""` means all keys. */
export interface TakeOptions extends DeleteRangeOptions, DecodeOptions {
  /** Takes the last keys of the range instead of the first. @default false */
  readonly reverse?: boolean | undefined;
  /** Most entries taken, 1 to 1,000; fewer if they would exceed `maxBatchBytes`. @default 1 */
  readonly limit?: number | undefined;
  /**
   * Leaves the entries stored and readable, but makes every `take` pass over them for this many
   * milliseconds, or until they are written or deleted. Holds are kept in memory, 100,000 at most,
   * and end when the store is closed or the process dies. @default the entries are removed
   */
  readonly holdMs?: number | undefined;
  /**
   * Milliseconds to wait when there is nothing to take. Closing the store ends the wait with
   * `BITCASK_CLOSED`. @default 0
   */
  readonly waitMs?: number | undefined;
  /** Ends the call with `BITCASK_ABORTED`, unless it has taken something by then. */
  readonly signal?: AbortSignal | undefined;
}

export interface TransactionOptions extends SharedTransactionOptions, WriteOptions {}
