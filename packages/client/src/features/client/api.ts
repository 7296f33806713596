/** The public interface of the client. */

import type {
  Change,
  InputOf,
  KeyOr,
  TransactionCallback,
  TransactionOptions,
  UncheckedValues,
  ValueOf,
  ValuesOption,
} from "@titan/kv-common";
import type { DecodeOptions } from "../../model/errors.js";
import type { Key, KeysOption } from "../../model/keys.js";
import type {
  BatchOperation,
  BatchOptions,
  BatchResult,
  CallOptions,
  CasRequest,
  CasResult,
  ConsistentOption,
  DeleteOptions,
  Entry,
  GetOptions,
  IncrementOptions,
  IncrementResult,
  KeyEntry,
  PutEntry,
  PutOptions,
  TxnRequest,
  TxnResult,
  UpdateOptions,
  WithQuorum,
  WriteResult,
} from "../../model/requests.js";
import type { AccessAdmin } from "../admin/access-admin.js";
import type { AlterAdmin } from "../admin/alter-admin.js";
import type { ClusterAdmin } from "../admin/cluster-admin.js";
import type { NodeStatus } from "../admin/cluster-status.js";
import type { KeyLocation } from "../admin/key-location.js";
import type { LogAdmin } from "../admin/log-admin.js";
import type { QuotaAdmin } from "../admin/quota-admin.js";
import type { StatusOptions } from "../admin/status-request.js";
import type { Election } from "../locks/election.js";
import type { Lease, LeaseOptions } from "../locks/lease.js";
import type { Lock, LockOptions } from "../locks/lock.js";
import type {
  CountOptions,
  DeleteRangeOptions,
  RangeOptions,
  ScanOptions,
} from "../operations/range-calls.js";
import type { Snapshot } from "../operations/snapshot-api.js";
import type { TakeOptions } from "../operations/take.js";
import type { QuorumKeyspace, QuorumKeyspaceOptions } from "../quorum/api.js";
import type { Mirror, MirrorOptions } from "../watch/mirror.js";
import type { KeyWatchEvent, Watch, WatchEvent, WatchOptions } from "../watch/watch.js";

export type * from "../../model/requests.js";
export type { DecodeOptions };

/** What a view sees differently from its client. */
export interface ViewOptions<Keys extends KeysOption = KeysOption> {
  /** The name of a keyspace, made with `admin.createKeyspace`. @default the client's */
  readonly keyspace?: string | undefined;
  /** How keys come back. @default as from the client */
  readonly keys?: Keys | undefined;
}

/**
 * A connection to a Titan node or cluster. It connects when first used, reconnects by itself, and
 * may be shared by the whole process. Concurrent calls may be applied in any order.
 * It is a `TitanStore` with revisions, and with more options and methods.
 *
 * Every call settles within its deadline. A wrong argument rejects with `TypeError` or `RangeError`
 * before anything is sent, and every other failure with {@link ClientError}. Reads are linearizable
 * unless they ask to be `stale` or use a quorum keyspace, and writes are durable once they resolve.
 *
 * @typeParam V values
 * @typeParam K keys as they come back; calls take text and bytes alike
 * @typeParam W values as they may be written, such as interfaces for JSON or a schema's input
 */
export interface TitanClient<V = string, K extends Key = string, W = V> extends AsyncDisposable {
  /**
   * Stores `value`, replacing what was there, its time to live included.
   * @example await client.put("sessions/7", "ada", { ttlMs: 60_000 });
   */
  put(key: Key, value: W, options?: PutOptions): Promise<WriteResult>;

  /**
   * The value of `key`; `undefined` when it has none.
   * @example const name = await client.get("name", { timeoutMs: 500 });
   */
  get(key: Key, options?: GetOptions): Promise<V | undefined>;

  /**
   * Whether `key` has a value. Costs as much as a `get`.
   * @example const isSignedIn = await client.has("sessions/7");
   */
  has(key: Key, options?: GetOptions): Promise<boolean>;

  /**
   * As {@link TitanClient.get}, with the revision and the time left to live.
   * @example const ttlMs = (await client.getEntry("sessions/7"))?.ttlMs;
   */
  getEntry(key: Key, options?: GetOptions): Promise<Entry<V, K> | undefined>;

  /**
   * Reads the keys at one instant. Missing keys give `undefined`.
   * @example const [a, b] = await client.getMany(["a", "b"]);
   */
  getMany(
    keys: readonly Key[],
    options?: GetOptions & DecodeOptions & ConsistentOption,
  ): Promise<(V | undefined)[]>;

  /**
   * Stores entries, `[key, value]` pairs or a `Map`, each with its own revision and in any order. The
   * last entry of a key wins. A `timeoutMs` given here covers the whole call; the client's starts
   * again after every 5,000 keys, and while the load waits for room on the link. After a failure some
   * may have been written; {@link TitanClient.batch} writes all or nothing.
   * @example await client.putMany(Object.entries({ a: "1", b: "2" }));
   */
  putMany(entries: Iterable<PutEntry<W> | readonly [Key, W]>, options?: PutOptions): Promise<void>;

  /**
   * Removes `key`, and returns whether there was a value to remove.
   * @example const existed = await client.delete("sessions/7");
   */
  delete(key: Key, options?: DeleteOptions): Promise<boolean>;

  /**
   * Applies all operations or none, in order and on any shards. An empty list sends nothing.
   * @example const { revisions } = await client.batch([{ type: "delete", key: "a" }]);
   */
  batch(operations: readonly BatchOperation<W>[], options?: BatchOptions): Promise<BatchResult>;

  /**
   * Compare and set: changes `key` if it is as expected. A mismatch is a result, not an error.
   * @example await client.cas("lock", { expected: "absent", value: "me", ttlMs: 10_000 });
   */
  cas(key: Key, request: CasRequest<W>, options?: CallOptions): Promise<CasResult<V, K>>;

  /**
   * Atomically does `then` if all conditions of `if` hold, and `otherwise` if one does not.
   * @throws ClientError `CLIENT_DECODE_FAILED` for a "get", after the transaction was carried out:
   *   see its `result`
   * @example await client.txn({ if: [{ key: "a", revision: 7 }], then: [{ type: "get", key: "b" }] });
   */
  txn(request: TxnRequest<W>, options?: CallOptions): Promise<TxnResult<V, K>>;

  /**
   * Runs `callback` as one strictly serializable transaction over any keys of the keyspace.
   *
   * The callback runs again if something that it read has changed, so it should have no side
   * effects. Its writes are applied at most once, even if a response is lost. With `readOnly` it
   * runs on a snapshot, and never conflicts.
   * @returns what the callback returned in the run that committed
   * @throws what `callback` throws, with nothing written; ClientError `CLIENT_TIMEOUT`, the reasons
   *   `CONFLICT`, `TRANSACTION_TOO_LARGE` and `TRANSACTION_MISUSED`, and the errors of a put
   * @example await client.transaction(async (tx) => tx.put("b", (await tx.get("a")) ?? ""));
   */
  transaction<T>(
    callback: TransactionCallback<T, V, K, W>,
    options?: TransactionOptions,
  ): Promise<T>;

  /**
   * Takes a snapshot, which has every write that was acknowledged before the call. It reads any
   * keys and ranges at that instant, and blocks no writer. The options bound only this call.
   * @throws ClientError `CLIENT_RESOURCE_EXHAUSTED` if too many are open, and the reason
   *   `NEEDS_CONSENSUS` in a quorum keyspace
   * @example await using snapshot = await client.snapshot(); await snapshot.getMany(["a", "b"]);
   */
  snapshot(options?: CallOptions): Promise<Snapshot<V, K>>;

  /**
   * Adds `delta`, a safe integer, to a counter, which is a decimal number as text. A missing key
   * counts as 0. Without `ttlMs` the key keeps its expiry.
   * @throws ClientError `CLIENT_FAILED_PRECONDITION` (`NOT_A_COUNTER`) if the value is something
   *   else or would leave ±(2^53 - 1)
   * @example const { value, revision } = await client.increment("visits");
   */
  increment(key: Key, delta?: number, options?: IncrementOptions): Promise<IncrementResult>;

  /**
   * Atomically replaces the value by what `change` returns. `undefined` leaves it as it is, and
   * `REMOVE` deletes the key.
   *
   * `change` gets its own copy, may be async, and runs again if somebody else wrote first, so it
   * should have no side effects. Concurrent updates have no fixed order.
   * @returns the value afterwards
   * @throws what `change` throws, with nothing written; ClientError `CLIENT_DECODE_FAILED` for the
   *   old value, `CLIENT_TIMEOUT` also if `change` does not return, and those of a put
   * @example await client.update("name", (name) => name?.toUpperCase());
   */
  update(key: Key, change: Change<V, W>, options?: UpdateOptions): Promise<V | undefined>;

  /**
   * Lets `key` expire `ttlMs` from now, without sending its value. Returns whether it exists.
   * @example await client.expire("sessions/7", 60_000);
   */
  expire(key: Key, ttlMs: number, options?: CallOptions): Promise<boolean>;

  /**
   * Removes the time to live of `key`. Returns whether it exists.
   * @example await client.persist("sessions/7");
   */
  persist(key: Key, options?: CallOptions): Promise<boolean>;

  /**
   * Removes the first keys of a range and gives them to this caller only. If the caller crashes,
   * the entries that it took are lost, unless it passes `holdMs` and deletes each key after
   * processing it. Entries that do not decode stay stored, and go to `onError` or cause a process
   * warning.
   * @returns no entries when there is nothing to take
   * @throws ClientError `CLIENT_DECODE_FAILED` if there is no `onError` and no entry decodes
   * @example const [job] = await client.take({ prefix: "jobs/", holdMs: 30_000 });
   */
  take(options: TakeOptions): Promise<Entry<V, K>[]>;

  /**
   * Deletes the keys of a range, in steps: readers may see a part of them gone, and keys written
   * meanwhile may stay. After a failure, call it again. Returns how many were deleted.
   * @example await client.deleteRange({ prefix: "sessions/" });
   */
  deleteRange(options: DeleteRangeOptions): Promise<number>;

  /**
   * Reads a range in byte order. Each page is consistent, but writes during the scan may or may not
   * be seen. A few pages at most are fetched ahead. After a temporary failure the scan resumes
   * without skipping or repeating anything. Leaving the loop ends the scan on the server.
   * @example for await (const entry of client.entries({ prefix: "jobs/" })) console.log(entry);
   */
  entries(options?: WithQuorum<RangeOptions>): AsyncIterableIterator<Entry<V, K>>;

  /**
   * Like {@link TitanClient.entries}, but yields keys and does not transfer values.
   * @example for await (const key of client.keys({ reverse: true, limit: 10 })) console.log(key);
   */
  keys(options?: WithQuorum<RangeOptions>): AsyncIterableIterator<K>;

  /**
   * Like {@link TitanClient.entries}, but yields only the values.
   * @example for await (const job of client.values({ prefix: "jobs/" })) console.log(job);
   */
  values(options?: WithQuorum<RangeOptions>): AsyncIterableIterator<V>;

  /**
   * The number of keys in a range, up to `limit`, at one instant. With `consistent: false`, a weaker
   * read or a quorum keyspace, the nodes count what a scan would return, with a deadline for each step.
   * @example const waiting = await client.count({ prefix: "jobs/" });
   */
  count(options?: CountOptions): Promise<number>;

  /**
   * As {@link TitanClient.entries}, but can be iterated more than once, each time afresh.
   * @example for await (const { key } of client.scan({ start: "a", end: "m" })) console.log(key);
   */
  scan(options: WithQuorum<ScanOptions> & { readonly keysOnly: true }): AsyncIterable<KeyEntry<K>>;
  scan(
    options?: WithQuorum<ScanOptions> & { readonly keysOnly?: false | undefined },
  ): AsyncIterable<Entry<V, K>>;
  scan(options?: WithQuorum<ScanOptions>): AsyncIterable<Entry<V, K> | KeyEntry<K>>;

  /**
   * Yields changes of keys, from now or from an earlier watch's `position`. It starts when the
   * first event is requested. See {@link Watch} for its guarantees.
   * @example for await (const event of client.watch({ prefix: "jobs/" })) console.log(event.type);
   */
  watch(options: WatchOptions & { readonly keysOnly: true }): Watch<KeyWatchEvent<K>>;
  watch(
    options?: WatchOptions & { readonly keysOnly?: false | undefined },
  ): Watch<WatchEvent<V, K>>;
  watch(options?: WatchOptions): Watch<WatchEvent<V, K> | KeyWatchEvent<K>>;

  /**
   * Opens a read-only `Map` of a range that follows the cluster. Resolves once it is loaded.
   * @example await using flags = await client.mirror({ prefix: "flags/" }); flags.get("flags/dark");
   */
  mirror(options?: MirrorOptions): Promise<Mirror<V>>;

  /**
   * Waits until its deadline for the lock on `key`, which must have no other use. The lock renews
   * itself until it is released, and is free `ttlMs` after its holder is gone. It is not fair.
   *
   * A holder that is paused for longer than its lease does not know that it has lost the lock.
   * Fence what it protects by `lock.token`, which grows with each holder.
   * @example await using lock = await client.lock("locks/report"); console.log(lock.token);
   */
  lock(key: Key, options?: LockOptions): Promise<Lock>;

  /**
   * As {@link TitanClient.lock}, without waiting: `undefined` when somebody else holds it.
   * @example await using lock = await client.tryLock("locks/report");
   */
  tryLock(key: Key, options?: LockOptions): Promise<Lock | undefined>;

  /**
   * Elects one leader at a time on `key`, which must have no other use. A paused leader has to be
   * fenced like the holder of a {@link TitanClient.lock}.
   * @throws TypeError, RangeError for a wrong key
   * @example await using leadership = await client.election("elections/sweeper").campaign("worker-7");
   */
  election(key: Key): Election;

  /**
   * Makes a set of keys that are deleted `ttlMs` after this process ends, or when the lease is
   * revoked. It sends nothing before its first `put`.
   * @throws TypeError, RangeError for a wrong `ttlMs`
   * @example await using lease = client.lease(); await lease.put("workers/7", "10.0.0.7:80");
   */
  lease(options?: LeaseOptions): Lease<W>;

  /** The log levels of the nodes. */
  readonly logs: LogAdmin;

  /** Limits of keyspaces, and their usage. */
  readonly quotas: QuotaAdmin;

  /** Users, roles and tokens. */
  readonly access: AccessAdmin;

  /** Administers nodes, leaders, the balancer and keyspaces. */
  readonly admin: ClusterAdmin;

  /** Changes the replication factor and the settings of keyspaces. */
  readonly alter: AlterAdmin;

  /**
   * Asks any node for its status, or the one at `endpoint`, which must be one of the client's.
   * @example console.log(await client.status());
   */
  status(endpoint?: string, options?: StatusOptions): Promise<NodeStatus>;

  /**
   * Finds the shard and the nodes that store a key. The key does not have to exist.
   * @example const { shard } = await client.locate("users/7");
   */
  locate(key: Key, options?: CallOptions): Promise<KeyLocation>;

  /**
   * The same connections with other values or another keyspace. Closing a view does nothing.
   * Calls reject with `CLIENT_NOT_FOUND` (reason `KEYSPACE_UNKNOWN`) where the keyspace is missing.
   * @throws TypeError for a wrong option
   * @example const users = client.view({ keyspace: "users", values: "json" });
   */
  view<const O extends ValuesOption, Keys extends KeysOption = never>(
    options: ViewOptions<Keys> & { readonly values: O },
  ): TitanClient<ValueOf<O>, KeyOr<Keys, K>, InputOf<O>>;
  /** JSON with a type that is not checked: `client.view<User>({ values: "json" })`. */
  view<T>(options: ViewOptions<never> & { readonly values: UncheckedValues<T> }): TitanClient<T, K>;
  view<Keys extends KeysOption = never>(
    options?: ViewOptions<Keys> & { readonly values?: undefined },
  ): TitanClient<V, KeyOr<Keys, K>, W>;

  /**
   * As `view({ values })`, but closing the result closes this client, too.
   * @example const files = client.withValues("bytes");
   */
  withValues<O extends "json">(values: O): TitanClient<ValueOf<O>, K, InputOf<O>>;
  withValues<const O extends ValuesOption>(values: O): TitanClient<ValueOf<O>, K>;

  /**
   * As `view({ keyspace })`, but closing the result closes this client, too.
   * @example await client.keyspace("sessions").put("7", "ada");
   */
  keyspace(name: string): TitanClient<V, K, W>;

  /**
   * The siblings and contexts of a quorum keyspace. For ordinary calls, use `keyspace(name)`.
   * @throws TypeError, RangeError for a wrong option
   * @example const carts = client.quorum("carts", { values: "json", w: 2 });
   */
  quorum<const O extends ValuesOption>(
    name: string,
    options: { readonly values: O } & NoInfer<QuorumKeyspaceOptions<ValueOf<O>, InputOf<O>>>,
  ): QuorumKeyspace<ValueOf<O>, K, InputOf<O>>;
  /** JSON with a type that is not checked: `client.quorum<Cart>("carts", { values: "json" })`. */
  quorum<T>(
    name: string,
    options: QuorumKeyspaceOptions<T> & { readonly values: UncheckedValues<T> },
  ): QuorumKeyspace<T, K>;
  quorum(
    name: string,
    options?: QuorumKeyspaceOptions<V, W> & { readonly values?: undefined },
  ): QuorumKeyspace<V, K, W>;

  /**
   * Ends running and later calls with `CLIENT_CLOSED`. It is idempotent, and never rejects.
   * @example await client.close();
   */
  close(): Promise<void>;
}
