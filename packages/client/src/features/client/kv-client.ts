/**
 * Implements the client's API. Each method converts its arguments into a request, and the response
 * into a result.
 */

import {
  type Change,
  checkWatchOptions,
  listEntries,
  ORIGIN,
  type Origin,
  offerScanAndFetch,
  resolveValues,
  SKIP_DEFAULT_TTL,
  type TransactionCallback,
  type TransactionOptions,
  type ValuesOption,
  WATCH_OPTIONS,
} from "@titan/kv-common";
import { checkOptions, type OptionNames } from "@titan/platform";
import type { GetResponse, KeyValue, PutRequest } from "@titan/proto";
import { LATE_ANSWER_MS } from "../../call/cleanup.js";
import { putAll } from "../../call/many.js";
import { READ, REPEATABLE_WRITE } from "../../call/retry-policies.js";
import type { CallScope } from "../../model/call-scope.js";
import { parseEndpoint } from "../../model/endpoint-address.js";
import { checkKeysOption, type Key, keyToBytes, retainKey } from "../../model/keys.js";
import { ENTRY_FIELDS, freshness, MessageCodec } from "../../model/messages.js";
import { CALL_OPTIONS, checkInteger, mapList, WRITE_OPTIONS } from "../../model/options.js";
import type { CallOnKeys } from "../../model/ports.js";
import { QUORUM_OPTIONS, readQuorum, writeQuorum } from "../../model/quorum-options.js";
import { type AccessAdmin, CallingAccessAdmin } from "../admin/access-admin.js";
import type { AlterAdmin } from "../admin/alter-admin.js";
import type { ClusterAdmin } from "../admin/cluster-admin.js";
import { type NodeStatus, nodeStatus } from "../admin/cluster-status.js";
import { type KeyLocation, locateKey } from "../admin/key-location.js";
import type { LogAdmin } from "../admin/log-admin.js";
import type { QuotaAdmin } from "../admin/quota-admin.js";
import { type StatusOptions, statusRequest } from "../admin/status-request.js";
import { createElection, type Election } from "../locks/election.js";
import { type Lease, type LeaseCalls, type LeaseOptions, RenewedLease } from "../locks/lease.js";
import { leaseTtlOf } from "../locks/lease-timer.js";
import {
  acquire,
  type Lock,
  type LockDeps,
  type LockOptions,
  type LockRequest,
  tryAcquire,
} from "../locks/lock.js";
import { ClientSnapshot } from "../operations/client-snapshot.js";
import { cas, txn } from "../operations/conditional-writes.js";
import { getMany } from "../operations/get-many.js";
import {
  type CountOptions,
  count,
  type DeleteRangeOptions,
  deleteRange,
  type RangeOptions,
  readRange,
  SCAN_OPTIONS,
  type ScanOptions,
  scanRange,
} from "../operations/range-calls.js";
import type { Snapshot } from "../operations/snapshot-api.js";
import { type TakeOptions, take } from "../operations/take.js";
import { increment, update } from "../operations/value-changes.js";
import type { QuorumKeyspaceOptions } from "../quorum/api.js";
import { QuorumClient } from "../quorum/quorum-client.js";
import {
  type Coding,
  checkKeyspaceName,
  type Shared,
  VIEW_OPTIONS,
  type View,
} from "../view/view.js";
import { LiveMirror, type Mirror, type MirrorOptions } from "../watch/mirror.js";
import {
  EventWatch,
  type KeyWatchEvent,
  type Watch,
  type WatchEvent,
  type WatchOptions,
} from "../watch/watch.js";
import type * as api from "./api.js";
import { readClocks } from "./cluster-clocks.js";

/** The settings that are specific to one view. */
interface ViewSettings<V> extends Coding<V> {
  readonly closesConnections: boolean;
  readonly skipsDefaultTtl?: boolean | undefined;
}

const READ_OPTIONS: OptionNames<api.GetOptions> = {
  ...CALL_OPTIONS,
  consistency: true,
  maxStalenessMs: true,
  hedgeAfterMs: true,
  r: true,
};
const GET_MANY_OPTIONS = { ...READ_OPTIONS, onError: true, consistent: true } as const;
const PUT_OPTIONS: OptionNames<api.PutOptions> = {
  ...WRITE_OPTIONS,
  ...QUORUM_OPTIONS,
  retryUnknown: true,
};
const DELETE_OPTIONS: OptionNames<api.DeleteOptions> = {
  ...CALL_OPTIONS,
  ...QUORUM_OPTIONS,
  retryUnknown: true,
};
const BATCH_OPTIONS: OptionNames<api.BatchOptions> = {
  ...CALL_OPTIONS,
  ...QUORUM_OPTIONS,
  allowNonAtomic: true,
};
const INCREMENT_OPTIONS: OptionNames<api.IncrementOptions> = {
  ...WRITE_OPTIONS,
  initialTtlMs: true,
};
const LEASE_OPTIONS: OptionNames<LeaseOptions> = { ttlMs: true, undoAbandonedPuts: true };

/** A compile-time check that api.ts has a method for each call on keys in the gRPC contract. */
type ContractCalls<V, K extends Key> = Pick<
  api.TitanClient<V, K>,
  Exclude<CallOnKeys, "compareAndSet" | "commit">
>;

export class KvClient<V, K extends Key> implements api.TitanClient<V, K>, ContractCalls<V, K> {
  readonly logs: LogAdmin;
  readonly access: AccessAdmin;
  readonly admin: ClusterAdmin;
  readonly alter: AlterAdmin;
  readonly quotas: QuotaAdmin;
  /** This is not public API, but the backup entry point reads it. */
  readonly shared: View<V, K>;
  private readonly codec: MessageCodec<V, K>;

  constructor(
    shared: Shared,
    private readonly settings: ViewSettings<V>,
  ) {
    const { values, keys, keyspace, skipsDefaultTtl } = settings;
    const { maxMessageBytes } = shared.caller.options;
    const codec = new MessageCodec<V, K>(values, keys, maxMessageBytes, keyspace, skipsDefaultTtl);
    this.shared = { ...shared, codec, keyspace };
    this.logs = shared.logs;
    this.access = new CallingAccessAdmin(shared.caller, keyspace);
    this.admin = shared.admin;
    this.alter = shared.alter;
    this.quotas = shared.quotas;
    this.codec = codec;
    const origin: Origin = {
      owner: shared.caller,
      keyspace,
      maxWaitMs: shared.caller.options.maxWaitMs,
      clock: shared.caller.context.clock,
      readClocks: (options) => readClocks(shared.caller, options),
    };
    Object.defineProperty(this, ORIGIN, { value: origin });
    offerScanAndFetch(
      this,
      (request, options) => shared.transactions.scanAndFetch(keyspace, request, options),
      "counts",
    );
  }

  async put(key: Key, value: V, options?: api.PutOptions): Promise<api.WriteResult> {
    this.checkCall(options, PUT_OPTIONS, "put()");
    const request = this.codec.put(key, value, options?.ttlMs, writeQuorum(options));
    const policy = options?.retryUnknown === true ? REPEATABLE_WRITE : undefined;
    const { answer } = await this.shared.caller.call("put", request, options, policy);
    return { revision: answer.revision };
  }

  async get(key: Key, options?: api.GetOptions): Promise<V | undefined> {
    this.checkCall(options, READ_OPTIONS, "get()");
    const bytes = keyToBytes(key);
    const { answer } = await this.read(bytes, options);
    return answer.found ? this.codec.decode(answer.value, bytes) : undefined;
  }

  async has(key: Key, options?: api.GetOptions): Promise<boolean> {
    this.checkCall(options, READ_OPTIONS, "has()");
    return (await this.read(keyToBytes(key), options)).answer.found;
  }

  async getMany(
    keys: readonly Key[],
    options?: api.GetOptions & api.DecodeOptions & api.ConsistentOption,
  ): Promise<(V | undefined)[]> {
    options ??= {};
    this.checkCall(options, GET_MANY_OPTIONS, "getMany()");
    const valueOf = this.codec.resultDecoder(options);
    const all = mapList(keys, "keys", keyToBytes);
    const getOne = async (key: Uint8Array, one: api.GetOptions) =>
      (await this.read(key, one)).answer;
    const results = await getMany(this.shared, all, options, getOne);
    return all.map((key, at) => valueOf(key, results[at] as GetResponse));
  }

  async putMany(
    entries: Iterable<api.PutEntry<V> | readonly [Key, V]>,
    options?: api.PutOptions,
  ): Promise<void> {
    options ??= {};
    this.checkCall(options, PUT_OPTIONS, "putMany()");
    const quorum = writeQuorum(options);
    const prepare = (entry: api.PutEntry<V>): PutRequest => {
      checkOptions(entry, ENTRY_FIELDS, "an entry of putMany()");
      const { key, value, ttlMs = options.ttlMs } = entry;
      return this.codec.put(key, value, ttlMs, quorum);
    };
    // An invalid entry is refused before anything is written.
    const puts = listEntries<api.PutEntry<V>, Key, V, PutRequest>(entries, prepare);
    await putAll(this.shared.caller, puts, options);
  }

  async getEntry(key: Key, options?: api.GetOptions): Promise<api.Entry<V, K> | undefined> {
    this.checkCall(options, READ_OPTIONS, "getEntry()");
    const bytes = keyToBytes(key);
    const { found, value, revision, ttlMs, versions } = (await this.read(bytes, options)).answer;
    return found ? this.codec.entry({ key: bytes, value, revision, ttlMs, versions }) : undefined;
  }

  async delete(key: Key, options?: api.DeleteOptions): Promise<boolean> {
    this.checkCall(options, DELETE_OPTIONS, "delete()");
    const { keyspace } = this.shared;
    const quorum = writeQuorum(options);
    const request = { key: keyToBytes(key), keyspace, writeId: undefined, quorum };
    const policy = options?.retryUnknown === true ? REPEATABLE_WRITE : undefined;
    const { answer } = await this.shared.caller.call("delete", request, options, policy);
    return answer.existed;
  }

  async batch(
    operations: readonly api.BatchOperation<V>[],
    options?: api.BatchOptions,
  ): Promise<api.BatchResult> {
    this.checkCall(options, BATCH_OPTIONS, "batch()");
    const request = this.codec.batch(operations, options?.allowNonAtomic);
    request.quorum = writeQuorum(options);
    if (request.operations.length === 0) {
      this.shared.caller.checkCallable(options);
      return { revisions: [] };
    }
    const { answer } = await this.shared.caller.call("batch", request, options);
    return { revisions: answer.revisions };
  }

  async cas(
    key: Key,
    request: api.CasRequest<V>,
    options?: api.CallOptions,
  ): Promise<api.CasResult<V, K>> {
    this.checkCall(options, CALL_OPTIONS, "cas()");
    return cas(this.shared, key, request, options);
  }

  async txn(request: api.TxnRequest<V>, options?: api.CallOptions): Promise<api.TxnResult<V, K>> {
    this.checkCall(options, CALL_OPTIONS, "txn()");
    return txn(this.shared, request, options);
  }

  transaction<T>(callback: TransactionCallback<T, V, K>, options?: TransactionOptions): Promise<T> {
    return this.shared.transactions.run(this.shared, callback, options);
  }

  async snapshot(options?: api.CallOptions): Promise<Snapshot<V, K>> {
    this.checkCall(options, CALL_OPTIONS, "snapshot()");
    const { snapshots, transactions, keyspace } = this.shared;
    return new ClientSnapshot(await snapshots.open(keyspace, options), transactions, this.settings);
  }

  async increment(
    key: Key,
    delta = 1,
    options?: api.IncrementOptions,
  ): Promise<api.IncrementResult> {
    this.checkCall(options, INCREMENT_OPTIONS, "increment()");
    return increment(this.shared, key, delta, options);
  }

  async update(key: Key, change: Change<V>, options?: api.UpdateOptions): Promise<V | undefined> {
    this.checkCall(options, WRITE_OPTIONS, "update()");
    return update(this.shared, key, change, options);
  }

  async expire(key: Key, ttlMs: number, options?: api.CallOptions): Promise<boolean> {
    this.checkCall(options, CALL_OPTIONS, "expire()");
    return this.setTtl(key, checkInteger(ttlMs, "ttlMs", 1), options);
  }

  async persist(key: Key, options?: api.CallOptions): Promise<boolean> {
    this.checkCall(options, CALL_OPTIONS, "persist()");
    return this.setTtl(key, 0, options);
  }

  take(options: TakeOptions): Promise<api.Entry<V, K>[]> {
    return take(this.callable(), options);
  }

  deleteRange(options: DeleteRangeOptions): Promise<number> {
    return deleteRange(this.callable(), options);
  }

  count(options?: CountOptions): Promise<number> {
    return count(this.callable(), options);
  }

  entries(options?: api.WithQuorum<RangeOptions>): AsyncIterableIterator<api.Entry<V, K>> {
    return readRange(this.callable(), "entries", options, (found) => this.codec.entry(found));
  }

  keys(options?: api.WithQuorum<RangeOptions>): AsyncIterableIterator<K> {
    return readRange(this.callable(), "keys", options, ({ key }) => this.codec.key(key));
  }

  values(options?: api.WithQuorum<RangeOptions>): AsyncIterableIterator<V> {
    return readRange(this.callable(), "values", options, ({ key, value }) =>
      this.codec.decode(value, key),
    );
  }

  scan(
    options: api.WithQuorum<ScanOptions> & { readonly keysOnly: true },
  ): AsyncIterable<api.KeyEntry<K>>;
  scan(
    options?: api.WithQuorum<ScanOptions> & { readonly keysOnly?: false | undefined },
  ): AsyncIterable<api.Entry<V, K>>;
  scan(options?: api.WithQuorum<ScanOptions>): AsyncIterable<api.Entry<V, K> | api.KeyEntry<K>>;
  scan(
    options: api.WithQuorum<ScanOptions> = {},
  ): AsyncIterable<api.KeyEntry<K> | api.Entry<V, K>> {
    this.checkCall(options, SCAN_OPTIONS, "scan()");
    const toRow = (found: KeyValue) =>
      options.keysOnly ? this.codec.keyEntry(found) : this.codec.entry(found);
    const source = ClientSnapshot.sourceOf(options, this.shared.keyspace) ?? this.shared;
    return { [Symbol.asyncIterator]: () => scanRange(source, options, toRow) };
  }

  watch(options: WatchOptions & { readonly keysOnly: true }): Watch<KeyWatchEvent<K>>;
  watch(
    options?: WatchOptions & { readonly keysOnly?: false | undefined },
  ): Watch<WatchEvent<V, K>>;
  watch(options?: WatchOptions): Watch<WatchEvent<V, K> | KeyWatchEvent<K>>;
  watch(options: WatchOptions = {}): Watch<KeyWatchEvent<K> | WatchEvent<V, K>> {
    checkWatchOptions(options, WATCH_OPTIONS);
    const view = this.callable();
    return view.transactions.guardSteps(new EventWatch<V, K>(view, options ?? {}));
  }

  async mirror(options: MirrorOptions = {}): Promise<Mirror<V>> {
    // The mirror uses string keys, because a Map would compare byte arrays by identity.
    const view = new KvClient<V, string>(this.shared, { ...this.settings, keys: "string" });
    return LiveMirror.open(view.callable(), options);
  }

  async lock(key: Key, options: LockOptions = {}): Promise<Lock> {
    return this.locking(key, options, acquire);
  }

  async tryLock(key: Key, options: LockOptions = {}): Promise<Lock | undefined> {
    return this.locking(key, options, tryAcquire);
  }

  election(key: Key): Election {
    return createElection(retainKey(key), this.shared.caller, this.lockDeps());
  }

  lease(options: LeaseOptions = {}): Lease<V> {
    checkOptions(options, LEASE_OPTIONS, "lease()");
    const encode = (value: V): Uint8Array => this.codec.value(value);
    const bytes: KvClient<Uint8Array, Key> = this.view({ values: "bytes", keys: "bytes" });
    const calls: LeaseCalls = {
      cas: bytes.cas.bind(bytes),
      getEntry: bytes.getEntry.bind(bytes),
      // A quorum keyspace would accept the put, and then refuse every renewal.
      put: async (key, value, call) => {
        checkOptions(call, { ...WRITE_OPTIONS, retryUnknown: true }, "put()");
        const retryUnknown = call?.retryUnknown === true;
        const policy = { writes: true, retryUnknown, needsRaftFor: "a lease", answersLate: true };
        const request = bytes.codec.put(key, value, call?.ttlMs);
        // Only its revision identifies a put that has timed out, so the cleanup needs the answer.
        request.lateAnswerMs = LATE_ANSWER_MS;
        return (await this.shared.caller.call("put", request, call, policy)).answer;
      },
    };
    const { undoAbandonedPuts = true } = options;
    if (typeof undoAbandonedPuts !== "boolean") {
      throw new TypeError("undoAbandonedPuts must be true or false");
    }
    const {
      cleanupDeps,
      options: { timeoutMs },
    } = this.shared.caller;
    const deps = { ...cleanupDeps, calls, encode, undoAbandonedPuts, timeoutMs };
    return new RenewedLease<V>(leaseTtlOf(options), deps);
  }

  locate(key: Key, options?: api.CallOptions): Promise<KeyLocation> {
    return locateKey(this.shared.caller, key, options);
  }

  async status(endpoint?: string, options?: StatusOptions): Promise<NodeStatus> {
    const request = statusRequest(options);
    const target = endpoint === undefined ? undefined : this.knownAddress(endpoint);
    const found = await this.shared.caller.call("getStatus", request, options, READ, target);
    return nodeStatus(found.endpoint, found.answer);
  }

  view(options: api.ViewOptions & { readonly values?: ValuesOption | undefined } = {}): never {
    checkOptions(options, VIEW_OPTIONS, "view()");
    const { values, keys = this.settings.keys, keyspace } = options;
    // The overloads in api.ts work out the types.
    return new KvClient(this.shared, {
      values: values === undefined ? this.settings.values : resolveValues(values),
      keys: checkKeysOption(keys),
      keyspace: keyspace === undefined ? this.shared.keyspace : checkKeyspaceName(keyspace),
      closesConnections: false,
      skipsDefaultTtl: SKIP_DEFAULT_TTL in options || this.settings.skipsDefaultTtl,
    }) as never;
  }

  withValues(values: ValuesOption): never {
    return new KvClient(this.shared, { ...this.settings, values: resolveValues(values) }) as never;
  }

  keyspace(name: string): api.TitanClient<V, K> {
    return new KvClient<V, K>(this.shared, {
      ...this.settings,
      keyspace: checkKeyspaceName(name),
    });
  }

  quorum(name: string, options: { readonly values?: ValuesOption | undefined } = {}): never {
    const view: KvClient<V, K> = this.view({
      keyspace: checkKeyspaceName(name),
      values: options.values,
    });
    return new QuorumClient(view.shared, options as QuorumKeyspaceOptions<V>) as never;
  }

  close(): Promise<void> {
    return this.settings.closesConnections ? this.shared.caller.close() : Promise.resolve();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** The view for a call on keys, which a live function must not make. */
  private callable(): View<V, K> {
    this.shared.transactions.refuseInLiveFunction();
    return this.shared;
  }

  private checkCall(options: unknown, names: object, call: string): void {
    this.callable();
    checkOptions(options, names, call);
  }

  private async locking<Result>(
    key: Key,
    options: LockOptions,
    takeLock: (request: LockRequest, scope: CallScope, deps: LockDeps) => Promise<Result>,
  ): Promise<Result> {
    this.checkCall(options, WRITE_OPTIONS, "lock()");
    const request = { key: retainKey(key), ttlMs: leaseTtlOf(options) };
    const scope = this.shared.caller.openScope(options);
    try {
      return await takeLock(request, scope, this.lockDeps());
    } finally {
      scope.finish();
    }
  }

  private lockDeps(): LockDeps & { readonly calls: api.TitanClient } {
    const { context, cleanupDeps } = this.shared.caller;
    const calls = this.view({ values: "string", keys: "bytes" });
    const { lockQueues: queues, keyspace } = this.shared;
    return { ...cleanupDeps, calls, random: context.random, queues, keyspace };
  }

  private read(key: Uint8Array, options: api.GetOptions | undefined) {
    const { keyspace } = this.shared;
    const read = freshness(options ?? {}, keyspace);
    const request = { key, keyspace, read, quorum: readQuorum(options) };
    return this.shared.caller.call("get", request, options);
  }

  private async setTtl(key: Key, ttlMs: number, options?: api.CallOptions): Promise<boolean> {
    const { keyspace } = this.shared;
    const request = { key: keyToBytes(key), ttlMs, keyspace, writeId: undefined };
    return (await this.shared.caller.call("expire", request, options)).answer.existed;
  }

  private knownAddress(text: string): string {
    const { address } = parseEndpoint(text);
    const { endpoints } = this.shared.caller.options;
    if (endpoints.some((each) => each.address === address)) return address;
    throw new RangeError(`${address} is not one of the client's endpoints`);
  }
}
