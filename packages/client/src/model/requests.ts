/** The arguments and results of key operations. All of them are public. */

/** A key as calls take it: text (stored as UTF-8) or bytes. 1 to 65,535 bytes. */
export type Key = string | Uint8Array;

export interface CallOptions {
  /** The call's deadline, with waiting and retries. @default the client's `timeoutMs` */
  readonly timeoutMs?: number | undefined;
  /** Ends the call with `CLIENT_ABORTED` when it fires. */
  readonly signal?: AbortSignal | undefined;
}

export interface ReadOptions extends CallOptions {
  /**
   * A linearizable read sees every write that was answered before it began. A stale one is served
   * by any replica, even one that is cut off from the others. @default "linearizable"
   */
  readonly consistency?: "linearizable" | "stale" | undefined;
  /**
   * Makes a stale read fail with `CLIENT_FAILED_PRECONDITION` (reason `TOO_STALE`) unless the
   * replica's state is provably younger than this; at least 1. @default any age
   */
  readonly maxStalenessMs?: number | undefined;
  /**
   * Also asks a second connected node if there is no answer by then, and takes the first answer; at
   * least 1. A value just above the usual latency cuts the tail cheaply. @default never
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

export interface ConsistentOption {
  /**
   * Reads all keys as of one instant, so the result never shows half a transaction. The limits of a
   * batch apply. @default false
   */
  readonly consistent?: boolean | undefined;
}

export interface WriteOptions extends CallOptions {
  /** Milliseconds that the value lives once written; at least 1. @default it does not expire */
  readonly ttlMs?: number | undefined;
}

interface RetryUnknown {
  /**
   * Also retries when it is unknown whether the write happened. It may then happen twice, and undo
   * a write in between. A `delete` may report `false` for a key that it removed. @default false
   */
  readonly retryUnknown?: boolean | undefined;
}

export interface PutEntry<V> {
  readonly key: Key;
  readonly value: V;
  /** Milliseconds that the value lives once written; at least 1. @default that of the call */
  readonly ttlMs?: number | undefined;
}

export interface PutOptions extends WriteOptions, RetryUnknown, QuorumOptions {}
export interface DeleteOptions extends CallOptions, RetryUnknown, QuorumOptions {}

export interface WriteResult {
  /** The version of the key after the write. Revisions grow with every change of a shard. */
  readonly revision: number;
}

/** A key with what is stored under it. */
export interface Entry<V, K extends Key = string> {
  readonly key: K;
  readonly value: V;
  /** The version of the key: the revision of its last change. */
  readonly revision: number;
  /** Milliseconds left to live when the server answered; absent when the key does not expire. */
  readonly ttlMs?: number;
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

export type BatchOperation<V> =
  | {
      readonly type: "put";
      readonly key: Key;
      readonly value: V;
      readonly ttlMs?: number | undefined;
    }
  | { readonly type: "delete"; readonly key: Key };

export interface BatchResult {
  /** One position for each shard that was written. */
  readonly revisions: readonly { readonly shard: number; readonly revision: number }[];
}

/** The state that `cas` expects: this value, this version, no value at all, or any value. */
export type Expected<V> =
  | { readonly value: V }
  | { readonly revision: number }
  | "absent"
  | "present";

/** What `cas` does on a match: store `value` (for `ttlMs` milliseconds), or remove the key. */
export type CasRequest<V> = { readonly expected: Expected<V> } & (
  | {
      readonly value: V;
      readonly ttlMs?: number | undefined;
      readonly remove?: undefined | false;
    }
  | { readonly remove: true; readonly value?: undefined; readonly ttlMs?: undefined }
);

/** Whether the key was as expected; when it was not, what it held instead. */
export type CasResult<V, K extends Key = string> =
  | { readonly applied: true; readonly revision: number }
  | { readonly applied: false; readonly current: Entry<V, K> | undefined };

export interface IncrementResult extends WriteResult {
  /** The counter after the change, within ±(2^53 - 1). */
  readonly value: number;
}

/**
 * How what is stored must relate to what is given. JSON numbers compare as numbers, strings and
 * bytes in byte order. JSON values are equal whatever their formatting and field order.
 */
export type Comparison = "equal" | "not-equal" | "less" | "greater";

/**
 * A condition on a key's value, revision or existence; `is` defaults to "equal". A missing key has
 * revision 0, and "not-equal" is the only comparison by value that holds for it.
 */
export type TxnCompare<V> = { readonly key: Key } & (
  | {
      readonly value: V;
      readonly is?: Comparison | undefined;
      /** Compares strings or bytes as JSON text, so that the counter "9" is less than "30". */
      readonly as?: "json" | undefined;
    }
  | { readonly revision: number; readonly is?: Comparison | undefined }
  | { readonly exists: boolean }
);

export type TxnOperation<V> = BatchOperation<V> | { readonly type: "get"; readonly key: Key };

export interface TxnRequest<V> {
  /** The conditions. An empty list holds. */
  readonly if?: readonly TxnCompare<V>[] | undefined;
  /** Done in order when all conditions hold. */
  readonly then?: readonly TxnOperation<V>[] | undefined;
  /** Done in order when one does not. */
  readonly otherwise?: readonly TxnOperation<V>[] | undefined;
}

export type TxnAnswer<V, K extends Key = string> =
  | { readonly type: "put" }
  | { readonly type: "delete"; readonly existed: boolean }
  | { readonly type: "get"; readonly entry: Entry<V, K> | undefined };

export interface TxnResult<V, K extends Key = string> extends WriteResult {
  /** Whether all conditions held. */
  readonly succeeded: boolean;
  /** One for each operation of the list that was done. */
  readonly answers: readonly TxnAnswer<V, K>[];
  /**
   * Shards count revisions separately. If `revision` does not hold for all answers, this has the
   * transaction's revision on the shard of each: `result.revisions?.[index] ?? result.revision`.
   */
  readonly revisions?: readonly number[];
}

export interface UpdateOptions extends CallOptions {
  /** Milliseconds that the new value lives; at least 1. @default the key keeps its expiry */
  readonly ttlMs?: number | undefined;
}

export interface IncrementOptions extends UpdateOptions {
  /** Like `ttlMs`, but applies only if this call creates the counter. Give one of the two. */
  readonly initialTtlMs?: number | undefined;
}
