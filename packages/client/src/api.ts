/** The client as its users see it, with what its calls take and return. All of it is public. */

import type { Change, InputOf, ValueOf, ValuesOption } from "@titan/platform";
import type { AccessAdmin } from "./admin/access-admin.js";
import type { ClusterAdmin } from "./admin/cluster-admin.js";
import type { NodeStatus } from "./admin/cluster-status.js";
import type { LogAdmin } from "./admin/log-admin.js";
import type { QuotaAdmin } from "./admin/quota-admin.js";
import type { Key, KeyOf, KeysOption } from "./keys.js";
import type { Election } from "./locks/election.js";
import type { Lease, LeaseOptions } from "./locks/lease.js";
import type { Lock, LockOptions } from "./locks/lock.js";
import type { DeleteRangeOptions, RangeOptions, ScanOptions, TakeOptions } from "./range-calls.js";
import type { Mirror, MirrorOptions } from "./watch/mirror.js";
import type { KeyWatchEvent, Watch, WatchEvent, WatchOptions } from "./watch/watch.js";

/** What a view sees differently from its client. */
export interface ViewOptions<Keys extends KeysOption = KeysOption> {
  /** A set of keys by itself, made with `admin.createKeyspace`. @default the client's */
  readonly keyspace?: string | undefined;
  /** How keys come back. @default as from the client */
  readonly keys?: Keys | undefined;
}

type KeyOr<Keys extends KeysOption, K extends Key> = [Keys] extends [never] ? K : KeyOf<Keys>;

/**
 * A connection to a Titan node or cluster. Connects when first used, reconnects by itself, and may be
 * shared by everything in the process. Calls may run concurrently; calls that overlap in time happen in
 * no promised order, calls that are awaited happen in that order.
 *
 * Every call settles within its deadline. All reject with `TypeError` or `RangeError` for a wrong
 * argument, before anything is sent, and with {@link ClientError} for everything else; no call throws
 * synchronously. Reads are linearizable unless asked to be `stale`, writes are durable once they resolve.
 *
 * @typeParam V values
 * @typeParam K keys as they come back; calls take text and bytes alike
 * @typeParam W values as they may be written, where that is more: interfaces for JSON, a schema's input
 */
export interface TitanClient<V = string, K extends Key = string, W = V> extends AsyncDisposable {
  /** Stores `value`, replacing what was there, its time to live included. */
  put(key: Key, value: W, options?: PutOptions): Promise<WriteResult>;

  /** The value of `key`; `undefined` when it has none. */
  get(key: Key, options?: ReadOptions): Promise<V | undefined>;

  /** Whether `key` has a value. Costs as much as a `get`. */
  has(key: Key, options?: ReadOptions): Promise<boolean>;

  /** As {@link TitanClient.get}, with the revision and the time left to live. */
  getEntry(key: Key, options?: ReadOptions): Promise<Entry<V, K> | undefined>;

  /**
   * The values of `keys`, in their order; `undefined` where there is none. Each is read by itself: not all at one moment.
   * One deadline for all.
   */
  getMany(keys: readonly Key[], options?: ReadOptions): Promise<(V | undefined)[]>;

  /**
   * Stores many values, each by itself, of any shards, within one deadline; in no promised order. Rejects with the first
   * failure once all that were begun have settled: some may have been written then. {@link TitanClient.batch} writes all or
   * nothing.
   */
  putMany(entries: readonly PutEntry<W>[], options?: PutOptions): Promise<void>;

  /** Removes `key`. @returns whether there was a value to remove */
  delete(key: Key, options?: DeleteOptions): Promise<boolean>;

  /**
   * Applies the operations together: all of them or none. On the same key they apply in order. An empty
   * list is fine and sends nothing. In a cluster their keys must be on one shard, as keys with the same
   * `{hash tag}` are, unless `allowNonAtomic` is set.
   */
  batch(operations: readonly BatchOperation<W>[], options?: BatchOptions): Promise<BatchResult>;

  /**
   * Compare and set: changes `key` when it is as expected. A mismatch is an answer, not an error.
   * `await client.cas("lock", { expected: "absent", value: "me", ttlMs: 10_000 })`
   */
  cas(key: Key, request: CasRequest<W>, options?: CallOptions): Promise<CasResult<V, K>>;

  /**
   * A transaction on keys of one shard, as keys with the same `{hash tag}` are: does `then` when all conditions of `if`
   * hold, and `otherwise` when one does not; all of it at one moment. Conditions that do not hold are an answer.
   * `await client.txn({ if: [{ key: "{a}x", exists: false }], then: [{ type: "put", key: "{a}x", value: "1" }] })`
   * @throws ClientError `CLIENT_FAILED_PRECONDITION` (reason `CROSS_SHARD`) for keys of several shards
   */
  txn(request: TxnRequest<W>, options?: CallOptions): Promise<TxnResult<V, K>>;

  /**
   * Adds `delta`, a safe integer, to a counter: a value that is a decimal number as text. A missing key
   * counts as 0. Without `ttlMs` the key's time to live stays as it was. Never retried when it is not
   * known whether it happened. @throws ClientError `CLIENT_FAILED_PRECONDITION` (reason
   * `NOT_A_COUNTER`) when the value is something else or would leave ±(2^53 - 1)
   */
  increment(key: Key, delta?: number, options?: IncrementOptions): Promise<IncrementResult>;

  /**
   * Replaces the value by what `change` makes of it, atomically; `undefined` leaves it as it is,
   * `REMOVE` deletes the key. `await client.update("tags", (tags = []) => [...tags, "new"])`
   *
   * `change` gets a copy of its own, may be async, and runs again when somebody else wrote first, so
   * it should do nothing else. Concurrent updates of one client may be written as one change.
   * @returns the value afterwards
   * @throws what `change` throws, with nothing written; ClientError `CLIENT_DECODE_FAILED` for the
   *   old value, `CLIENT_TIMEOUT` also when `change` does not return, and those of a put
   */
  update(key: Key, change: Change<V, W>, options?: UpdateOptions): Promise<V | undefined>;

  /** Lets `key` expire `ttlMs` from now, without sending its value. @returns whether it exists */
  expire(key: Key, ttlMs: number, options?: CallOptions): Promise<boolean>;

  /** Removes the time to live of `key`. @returns whether it exists */
  persist(key: Key, options?: CallOptions): Promise<boolean>;

  /**
   * Removes the first keys of a range and gives them to this caller only. What a caller takes and
   * then dies with is lost, unless it says `holdMs` and deletes each key when it is done with it.
   * @returns no entries when there is nothing to take
   * @throws ClientError `CLIENT_DECODE_FAILED`, whose `taken` has all that was taken, as bytes
   */
  take(options: TakeOptions): Promise<Entry<V, K>[]>;

  /**
   * Deletes the keys of a range, in steps: readers may see a part of them gone, and keys written
   * meanwhile may stay. After a failure, call it again. @returns how many were deleted
   */
  deleteRange(options: DeleteRangeOptions): Promise<number>;

  /**
   * Reads a range in byte order. Each page is consistent in itself; writes during the scan may or may not
   * be seen. Pages are fetched as they are consumed, a few ahead at most. A failure that may be
   * retried is hidden: the scan goes on after the last entry it gave, skipping and repeating nothing.
   * Leaving the loop, by whatever way, ends the scan on the server.
   */
  entries(options?: RangeOptions): AsyncIterableIterator<Entry<V, K>>;

  /** As {@link TitanClient.entries}, keys only. Values do not travel. */
  keys(options?: RangeOptions): AsyncIterableIterator<K>;

  /** As {@link TitanClient.entries}, values only. */
  values(options?: RangeOptions): AsyncIterableIterator<V>;

  /** As {@link TitanClient.entries}, but can be iterated more than once, each time afresh. */
  scan(options: ScanOptions & { readonly keysOnly: true }): AsyncIterable<KeyEntry<K>>;
  scan(
    options?: ScanOptions & { readonly keysOnly?: false | undefined },
  ): AsyncIterable<Entry<V, K>>;

  /**
   * Changes of keys as they happen, from now or from an earlier watch's `position` on: each once, those of one shard in
   * their order, through failures of nodes and moves of shards. Nothing is asked before the first event is.
   * `for await (const event of client.watch({ prefix: "jobs/" })) if (event.type === "put") run(event.value);`
   */
  watch(options: WatchOptions & { readonly keysOnly: true }): Watch<KeyWatchEvent<K>>;
  watch(
    options?: WatchOptions & { readonly keysOnly?: false | undefined },
  ): Watch<WatchEvent<V, K>>;

  /**
   * A read-only `Map` of a range that follows the cluster. Resolves once it holds what is there.
   * `await using flags = await client.mirror({ prefix: "flags/" }); flags.get("flags/dark");`
   */
  mirror(options?: MirrorOptions): Promise<Mirror<V>>;

  /**
   * Takes the lock that `key` stands for, once it is free; waits for that until its deadline. The key is the lock's alone. It is
   * renewed by itself until it is released, or its holder is gone for `ttlMs`.
   * `await using lock = await client.lock("locks/report"); await store(report, lock.token);`
   *
   * A holder that is paused for longer than its lease does not know that it holds it no more: what must not happen then has to
   * be fenced by `lock.token`, which grows with each holder. Who waited longest does not go first.
   */
  lock(key: Key, options?: LockOptions): Promise<Lock>;

  /** As {@link TitanClient.lock}, without waiting: `undefined` when somebody else holds it. */
  tryLock(key: Key, options?: LockOptions): Promise<Lock | undefined>;

  /**
   * The election that `key` stands for, in which processes that campaign lead one at a time. The key is its alone.
   * `await using leadership = await client.election("elections/sweeper").campaign("worker-7");`
   *
   * A leader that is paused for longer than its lease does not know that it leads no more; see {@link TitanClient.lock}.
   * @throws TypeError, RangeError for a wrong key
   */
  election(key: Key): Election;

  /**
   * A set of keys that go when this process does: `ttlMs` after it ended, or at once when the lease is revoked.
   * `await using lease = client.lease(); await lease.put("workers/7", "10.0.0.7:80");`
   * Asks nothing before its first `put`. @throws TypeError, RangeError for a wrong `ttlMs`
   */
  lease(options?: LeaseOptions): Lease<W>;

  /** The log levels of the nodes. */
  readonly logs: LogAdmin;

  /** Limits of keyspaces, and their usage. */
  readonly quotas: QuotaAdmin;

  /** Users, roles and tokens. */
  readonly access: AccessAdmin;

  /** Orders to the cluster: nodes that leave, leaders, the balancer. */
  readonly admin: ClusterAdmin;

  /** How a node and its cluster are: the node at `endpoint`, which must be one of the client's, or any. */
  status(endpoint?: string, options?: CallOptions): Promise<NodeStatus>;

  /**
   * The same connections with other values or another keyspace. Closing a view does nothing.
   * `const users = client.view({ values: UserSchema })`
   * Calls reject with `CLIENT_NOT_FOUND` (reason `KEYSPACE_UNKNOWN`) where the keyspace is missing.
   * @throws TypeError for a wrong option
   */
  view<const O extends ValuesOption, Keys extends KeysOption = never>(
    options: ViewOptions<Keys> & { readonly values: O },
  ): TitanClient<ValueOf<O>, KeyOr<Keys, K>, InputOf<O>>;
  /** JSON of a type that you vouch for: `client.view<User>({ values: "json" })`. */
  view<T>(options: ViewOptions<never> & { readonly values: "json" }): TitanClient<T, K>;
  view<Keys extends KeysOption = never>(
    options?: ViewOptions<Keys> & { readonly values?: undefined },
  ): TitanClient<V, KeyOr<Keys, K>, W>;

  /** As `view({ values })`, but closing the result closes this client, too. */
  withValues<O extends "json">(values: O): TitanClient<ValueOf<O>, K, InputOf<O>>;
  withValues<const O extends ValuesOption>(values: O): TitanClient<ValueOf<O>, K>;

  /** As `view({ keyspace })`, but closing the result closes this client, too. */
  keyspace(name: string): TitanClient<V, K, W>;

  /**
   * Ends every call under way with `CLIENT_CLOSED` and drops the connections. Later calls reject with
   * the same code. Idempotent; never rejects.
   */
  close(): Promise<void>;
}

/** Bounds of one call. */
export interface CallOptions {
  /** Milliseconds until the call gives up, waiting and retries included. @default the client's `timeoutMs` */
  readonly timeoutMs?: number | undefined;
  /** Ends the call with `CLIENT_ABORTED` when it fires. */
  readonly signal?: AbortSignal | undefined;
}

/** Bounds and freshness of a read. */
export interface ReadOptions extends CallOptions {
  /**
   * `"linearizable"`: sees every write that was answered before the read began. `"stale"`: any replica answers from what
   * it has, also in a part of the cluster that is cut off. @default "linearizable"
   */
  readonly consistency?: "linearizable" | "stale" | undefined;
  /**
   * With `"stale"`: refuse (`CLIENT_FAILED_PRECONDITION`, reason `TOO_STALE`) rather than answer with state that is not
   * provably younger, in milliseconds; at least 1. @default any age
   */
  readonly maxStalenessMs?: number | undefined;
  /**
   * Ask another node as well when there is no answer after so many milliseconds, and take the first answer; at least 1. Some
   * more than most reads take cuts off their tail at little cost. Does nothing while only one node is connected.
   * @default never
   */
  readonly hedgeAfterMs?: number | undefined;
}

/** Bounds and settings of a write. */
export interface WriteOptions extends CallOptions {
  /** Milliseconds that the value lives once written; at least 1. Absent: it does not expire. */
  readonly ttlMs?: number | undefined;
}

/** Settings of a write that is the same when done twice. */
interface RetryUnknown {
  /**
   * Also retry when it is not known whether the write happened. The write may then happen twice, and the
   * second time may undo what someone else wrote in between. For `delete`, `existed` may then be `false`
   * though it was this call that removed the key. @default false
   */
  readonly retryUnknown?: boolean | undefined;
}

/** One of many puts. */
export interface PutEntry<V> {
  readonly key: Key;
  readonly value: V;
  /** Milliseconds that the value lives once written; at least 1. @default that of the call */
  readonly ttlMs?: number | undefined;
}

export interface PutOptions extends WriteOptions, RetryUnknown {}
export interface DeleteOptions extends CallOptions, RetryUnknown {}

/** A write that happened. */
export interface WriteResult {
  /** Grows with every change of a shard; names this version of the key. */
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
}

/** A key without its value. */
export type KeyEntry<K extends Key = string> = Omit<Entry<unknown, K>, "value">;

/** Options of a batch. */
export interface BatchOptions extends CallOptions {
  /**
   * Takes keys of several shards: each shard's part is applied together or not at all, but one part may be and
   * another not. Without it such a batch is refused (`CLIENT_FAILED_PRECONDITION`, reason `CROSS_SHARD`); keys with the
   * same `{hash tag}` are on one shard. Default: false.
   */
  readonly allowNonAtomic?: boolean | undefined;
}

/** One write of a batch. */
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

/** How what is stored relates to what is named; values by their bytes. */
export type Comparison = "equal" | "not-equal" | "less" | "greater";

/**
 * A condition of a transaction on one key: its value or revision compared with this one (`is`: by default "equal"), or
 * whether it has a value. A key without one has revision 0, and of comparisons by value only "not-equal" holds.
 */
export type TxnCompare<V> = { readonly key: Key } & (
  | { readonly value: V; readonly is?: Comparison | undefined }
  | { readonly revision: number; readonly is?: Comparison | undefined }
  | { readonly exists: boolean }
);

/** What a transaction does. */
export type TxnOperation<V> = BatchOperation<V> | { readonly type: "get"; readonly key: Key };

export interface TxnRequest<V> {
  /** Conditions; none: they hold. */
  readonly if?: readonly TxnCompare<V>[] | undefined;
  /** Done in order when all conditions hold. */
  readonly then?: readonly TxnOperation<V>[] | undefined;
  /** Done in order when one does not. */
  readonly otherwise?: readonly TxnOperation<V>[] | undefined;
}

/** What came of one operation of a transaction. */
export type TxnAnswer<V, K extends Key = string> =
  | { readonly type: "put" }
  | { readonly type: "delete"; readonly existed: boolean }
  | { readonly type: "get"; readonly entry: Entry<V, K> | undefined };

export interface TxnResult<V, K extends Key = string> extends WriteResult {
  /** Whether all conditions held. */
  readonly succeeded: boolean;
  /** One for each operation of the list that was done. */
  readonly answers: readonly TxnAnswer<V, K>[];
}

export interface UpdateOptions extends CallOptions {
  /** Milliseconds that the new value lives; at least 1. @default the key keeps its expiry */
  readonly ttlMs?: number | undefined;
}

export interface IncrementOptions extends UpdateOptions {
  /** As `ttlMs`, but only when this call creates the counter: the time starts once. Not both. */
  readonly initialTtlMs?: number | undefined;
}
