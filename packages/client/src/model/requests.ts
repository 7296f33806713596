/** The arguments and results of key operations. All of them are public. */

import type * as kv from "@titan/kv-common";
import type { CallOptions, Comparison, Key, PutEntry } from "@titan/kv-common";

export type { ConsistentOption, IncrementOptions, UpdateOptions } from "@titan/kv-common";
export type { CallOptions, Comparison, Key, PutEntry };

export interface ReadOptions extends CallOptions {
  /**
   * A linearizable read sees every write that was acknowledged before it began. A stale one is
   * served by any replica, even one that is cut off from the others. @default "linearizable"
   */
  readonly consistency?: "linearizable" | "stale" | undefined;
  /**
   * Makes a stale read fail with `CLIENT_FAILED_PRECONDITION` (reason `TOO_STALE`) unless the
   * replica's state is provably younger than this; at least 1. The read may wait for an election.
   * @default any age
   */
  readonly maxStalenessMs?: number | undefined;
  /**
   * Also asks a second connected node if there is no answer by then, and takes the first answer; at
   * least 1. A value just above the usual latency reduces tail latency at little cost.
   * @default never
   */
  readonly hedgeAfterMs?: number | undefined;
}

/** How many of a key's N replicas must answer: one, a majority, or all. */
export type QuorumLevel = "one" | "quorum" | "all";

/** Only for quorum keyspaces. A Raft keyspace refuses them with the reason `NOT_QUORUM_KEYSPACE`. */
export interface QuorumOptions {
  /** Sets both `r` and `w`. @default the keyspace's settings */
  readonly consistency?: QuorumLevel | undefined;
  /** Replicas that must answer a read, or the read before a write without a context; 1 to N. */
  readonly r?: number | undefined;
  /** Replicas that must make a write durable; 1 to N. */
  readonly w?: number | undefined;
}

/** The options of a read, extended by those for a quorum keyspace. */
export type WithQuorum<Options> = Omit<Options, "consistency"> &
  Pick<QuorumOptions, "r"> & {
    /** A quorum keyspace takes `"stale"` as `"one"`, and refuses `"linearizable"`. */
    readonly consistency?: ReadOptions["consistency"] | QuorumLevel;
  };

export type GetOptions = WithQuorum<ReadOptions>;

export interface WriteOptions extends kv.PutOptions {}

export interface RetryUnknown {
  /**
   * Also retries when it is unknown whether the write happened. It may then happen twice, and undo
   * a write in between. A `delete` may report `false` for a key that it removed. @default false
   */
  readonly retryUnknown?: boolean | undefined;
}

export interface PutOptions extends WriteOptions, RetryUnknown, QuorumOptions {}
export interface DeleteOptions extends CallOptions, RetryUnknown, QuorumOptions {}

export interface WriteResult {
  /** The version of the key after the write. Revisions grow with every change of a shard. */
  readonly revision: number;
}

/** A key with what is stored under it. */
export interface Entry<V, K extends Key = string> extends kv.StoredEntry<V, K> {
  /** The version of the key: the revision of its last change. */
  readonly revision: number;
  /** In a quorum keyspace, the number of concurrent values. This is the newest, with revision 0. */
  readonly siblings?: number;
}

/** A key without its value. */
export type KeyEntry<K extends Key = string> = Omit<Entry<unknown, K>, "value">;

export interface BatchOptions extends CallOptions, QuorumOptions {
  /**
   * Applies each shard's part separately, which is faster. Each part is atomic, but the whole is
   * not. @default false
   */
  readonly allowNonAtomic?: boolean | undefined;
}

export type BatchOperation<V> = kv.WriteOperation<V>;

export interface BatchResult {
  /** One position for each shard that was written. */
  readonly revisions: readonly { readonly shard: number; readonly revision: number }[];
}

/** The state that `cas` expects: this value, this version, no value at all, or any value. */
export type Expected<V> = kv.Expected<V> | { readonly revision: number };

/** What `cas` does on a match: store `value` (for `ttlMs` milliseconds), or remove the key. */
export type CasRequest<V> = kv.CasRequest<V, Expected<V>>;

/** Whether the key was as expected; when it was not, what it held instead. */
export type CasResult<V, K extends Key = string> = kv.CasResult<V, K, Entry<V, K>, WriteResult>;

export interface IncrementResult extends kv.IncrementResult, WriteResult {}

/**
 * A condition on a key's value, revision or existence; `is` defaults to "equal". A missing key has
 * revision 0, and "not-equal" is the only comparison by value that holds for it.
 */
export type TxnCompare<V> =
  | kv.TxnCompare<V>
  | { readonly key: Key; readonly revision: number; readonly is?: Comparison | undefined };

export type TxnOperation<V> = kv.TxnOperation<V>;
export interface TxnRequest<V> extends kv.TxnRequest<V, PutEntry<V>, TxnCompare<V>> {}
export type TxnAnswer<V, K extends Key = string> = kv.TxnAnswer<V, K, Entry<V, K>>;

export interface TxnResult<V, K extends Key = string>
  extends kv.TxnResult<V, K, Entry<V, K>>,
    WriteResult {
  /**
   * Shards count revisions separately. If `revision` does not hold for all answers, this has the
   * transaction's revision on the shard of each: `result.revisions?.[index] ?? result.revision`.
   */
  readonly revisions?: readonly number[];
}
