/** The arguments and results that all backends share. A backend's own types extend them. */
import type { RawEntry } from "../values/undecodable.js";

/** A key as calls take it: text (stored as UTF-8) or bytes. 1 to 65,535 bytes. */
export type Key = string | Uint8Array;

/** How keys come back from calls: as text, or as bytes for keys that are not UTF-8. */
export type KeysOption = "string" | "bytes";

/** The type of keys that a {@link KeysOption} stands for. */
export type KeyOf<O extends KeysOption> = O extends "bytes" ? Uint8Array : string;

/** The type of a view's keys: `K`, unless the view has a `keys` option. */
export type KeyOr<O extends KeysOption, K extends Key> = [O] extends [never] ? K : KeyOf<O>;

/** A key with what is stored under it. */
export interface StoredEntry<V, K extends Key = string> {
  readonly key: K;
  readonly value: V;
  /** Milliseconds left to live when it was read; absent when the key does not expire. */
  readonly ttlMs?: number;
}

export interface CallOptions {
  /** The call's deadline, with waiting and retries; at least 1. @default the backend's own */
  readonly timeoutMs?: number | undefined;
  /** Ends the call with `…_ABORTED` when it fires. */
  readonly signal?: AbortSignal | undefined;
}

export interface DecodeOptions<Failure = Error> {
  /**
   * Receives each entry that does not decode, as bytes, with its `…_DECODE_FAILED`. The call
   * continues without that entry, and does not wait for a promise. @default the call fails
   */
  readonly onError?: ((error: Failure, entry: RawEntry) => unknown) | undefined;
}

export interface ConsistentOption {
  /**
   * With `false`, a cluster reads each key separately, so the result can show half a transaction.
   * With `true`, it refuses a stale read and a quorum keyspace, which have no single instant.
   * @default one instant, except in those two cases
   */
  readonly consistent?: boolean | undefined;
}

export interface PutOptions extends CallOptions {
  /** Milliseconds that the value lives once written; at least 1. @default it does not expire */
  readonly ttlMs?: number | undefined;
}

/** One entry of `putMany`. */
export interface PutEntry<W> {
  readonly key: Key;
  readonly value: W;
  /** Milliseconds that the value lives once written; at least 1. @default that of the call */
  readonly ttlMs?: number | undefined;
}

/** One write of a `batch` or a `txn`. */
export type WriteOperation<W, Put = PutEntry<W>> =
  ({ readonly type: "put" } & Put) | { readonly type: "delete"; readonly key: Key };

/** The state that `cas` expects: this value, no value, or any value. */
export type Expected<W> = { readonly value: W } | "absent" | "present";

/** What `cas` does on a match: store `value` (for `ttlMs` milliseconds), or remove the key. */
export type CasRequest<W, State = Expected<W>> = { readonly expected: State } & (
  | { readonly value: W; readonly ttlMs?: number | undefined; readonly remove?: undefined | false }
  | { readonly remove: true; readonly value?: undefined; readonly ttlMs?: undefined }
);

/** Whether the key was as expected; when it was not, what it held instead. */
export type CasResult<V, K extends Key = string, Entry = StoredEntry<V, K>, Written = unknown> =
  | ({ readonly applied: true } & Written)
  | { readonly applied: false; readonly current: Entry | undefined };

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

export type TxnOperation<W, Put = PutEntry<W>> =
  WriteOperation<W, Put> | { readonly type: "get"; readonly key: Key };

export interface TxnRequest<W, Put = PutEntry<W>, Compare = TxnCompare<W>> {
  /** The conditions. An empty list holds. An explicit `undefined` is refused. */
  readonly if?: readonly Compare[] | undefined;
  /** Done in order when all conditions hold. */
  readonly then?: readonly TxnOperation<W, Put>[] | undefined;
  /** Done in order when a condition does not hold. */
  readonly otherwise?: readonly TxnOperation<W, Put>[] | undefined;
}

/** The result of one operation of a `txn`. */
export type TxnAnswer<V, K extends Key = string, Entry = StoredEntry<V, K>> =
  | { readonly type: "put" }
  | { readonly type: "delete"; readonly existed: boolean }
  | { readonly type: "get"; readonly entry: Entry | undefined };

export interface TxnResult<V, K extends Key = string, Entry = StoredEntry<V, K>> {
  /** Whether all conditions held. */
  readonly succeeded: boolean;
  /** One for each operation of the list that was done. */
  readonly answers: readonly TxnAnswer<V, K, Entry>[];
}

export interface UpdateOptions extends CallOptions {
  /** Milliseconds that the new value lives; at least 1. @default the key keeps its expiry */
  readonly ttlMs?: number | undefined;
}

export interface IncrementOptions extends UpdateOptions {
  /** As `ttlMs`, but only if this call creates the counter. Give at most one of the two. */
  readonly initialTtlMs?: number | undefined;
}

export interface IncrementResult {
  /** The counter after the change, within ±(2^53 - 1). */
  readonly value: number;
}

/** Which keys are meant, in byte order. Bounds may be combined; all must hold. */
export interface RangeBounds {
  /** Only keys that begin with this. Within one `{hash tag}`, a cluster asks only one shard. */
  readonly prefix?: Key | undefined;
  /** Only keys after this one. */
  readonly gt?: Key | undefined;
  /** Only this key and those after it. */
  readonly gte?: Key | undefined;
  /** Only keys before this one. */
  readonly lt?: Key | undefined;
  /** Only this key and those before it. */
  readonly lte?: Key | undefined;
}

/** Which keys are read, and in which order. Without bounds: all of them. */
export interface OrderedRange extends RangeBounds {
  /** Descending instead of ascending byte order. @default false */
  readonly reverse?: boolean | undefined;
  /** Stops after so many keys. @default all */
  readonly limit?: number | undefined;
}

/** `timeoutMs` bounds each wait for entries, and does not count the consumer's time. */
export interface RangeOptions<Failure = Error>
  extends OrderedRange,
    DecodeOptions<Failure>,
    CallOptions {}

/** The options of `entries`, `keys` and `values`. */
export interface ScanOptions<Failure = Error> extends RangeOptions<Failure> {
  /**
   * `false` lets the scan show later writes, as a cluster's always may. A shared store's scan then
   * continues under the next owner even if its range has changed.
   */
  readonly consistent?: false | undefined;
}

/** At least one bound is required, and none may be `undefined`; `prefix: ""` means all keys. */
export interface DeleteRangeOptions extends RangeBounds, CallOptions {}

/** At least one bound is required, and none may be `undefined`; `prefix: ""` means all keys. */
export interface TakeOptions<Failure = Error> extends RangeOptions<Failure> {
  /** Most keys to take, 1 to 1,000. Large values or other takers may make it fewer. @default 1 */
  readonly limit?: number | undefined;
  /**
   * Leaves the entries stored and readable, but makes every `take` pass over them for this many
   * milliseconds, or until they are written or deleted. @default the entries are removed
   */
  readonly holdMs?: number | undefined;
  /** Milliseconds to wait if there is nothing to take; `timeoutMs` bounds each try. @default 0 */
  readonly waitMs?: number | undefined;
}
