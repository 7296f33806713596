/** The client: arguments to messages, messages to results. How a call travels is `caller.ts`. */
import {
  type Change,
  checkOptions,
  checkUntouched,
  REMOVE,
  resolveValues,
  type ValueCodec,
  type ValuesOption,
} from "@titan/platform";
import { type AccessAdmin, CallingAccessAdmin } from "./access-admin.js";
import type { TitanClient, ViewOptions } from "./api.js";
import {
  BATCH_OPTIONS,
  CALL_OPTIONS,
  DELETE_OPTIONS,
  ENTRY_FIELDS,
  INCREMENT_OPTIONS,
  LEASE_OPTIONS,
  LOCK_OPTIONS,
  PUT_OPTIONS,
  READ_OPTIONS,
  SCAN_OPTIONS,
  VIEW_OPTIONS,
  WATCH_OPTIONS,
  WRITE_OPTIONS,
} from "./call-options.js";
import type { CallScope } from "./call-scope.js";
import { type Caller, READ, REPEATABLE_WRITE } from "./caller.js";
import { CallingAdmin, type ClusterAdmin } from "./cluster-admin.js";
import { createElection, type Election } from "./election.js";
import { parseEndpoint } from "./endpoint-address.js";
import { EventWatch, type EventWatchDeps } from "./event-watch.js";
import { checkKeysOption, type Key, type KeysOption, keyToBytes } from "./keys.js";
import { type Lease, type LeaseOptions, RenewedLease } from "./lease.js";
import {
  acquire,
  DEFAULT_LOCK_TTL_MS,
  LEAST_LOCK_TTL_MS,
  LONGEST_LOCK_TTL_MS,
  type Lock,
  type LockDeps,
  type LockOptions,
  type LockRequest,
  tryAcquire,
} from "./lock.js";
import { createLogAdmin, type LogAdmin } from "./log-admin.js";
import { forMany, partlyDone } from "./many.js";
import { freshness, MessageCodec, nodeStatus, ttlOf } from "./messages.js";
import { type Mirror, type MirrorOptions, openMirror } from "./mirror.js";
import { checkInteger, MAX_TIMER_MS, type ResolvedOptions } from "./options.js";
import type { CallOnKeys } from "./ports.js";
import { CallingQuotas, type QuotaAdmin } from "./quotas.js";
import { RangeCalls } from "./range-calls.js";
import type {
  BatchOperation,
  BatchOptions,
  BatchResult,
  CallOptions,
  CasRequest,
  CasResult,
  DeleteOptions,
  DeleteRangeOptions,
  Entry,
  IncrementOptions,
  IncrementResult,
  KeyEntry,
  NodeStatus,
  PutEntry,
  PutOptions,
  RangeOptions,
  ReadOptions,
  ScanOptions,
  TakeOptions,
  TxnRequest,
  TxnResult,
  UpdateOptions,
  WriteResult,
} from "./requests.js";
import type { Scanner } from "./scanner.js";
import type { Updater } from "./updater.js";
import type { KeyWatchEvent, Watch, WatchEvent, WatchOptions } from "./watch-requests.js";
import type { Watcher } from "./watcher.js";

/** What a client and its views share. */
export interface Connections {
  readonly options: ResolvedOptions;
  readonly caller: Caller;
  readonly scanner: Scanner;
  readonly updater: Updater;
  readonly watcher: Watcher;
}

/** What each view has for itself. */
interface ViewSettings<V> {
  readonly values: ValueCodec<V>;
  readonly keys: KeysOption;
  /** "" is the default keyspace. */
  readonly keyspace: string;
  readonly closesConnections: boolean;
}

/** A call on keys that the contract gains does not compile until api.ts has a method for it. */
type ContractCalls<V, K extends Key> = Pick<
  TitanClient<V, K>,
  Exclude<CallOnKeys, "compareAndSet">
>;

export class KvClient<V, K extends Key> implements TitanClient<V, K>, ContractCalls<V, K> {
  readonly logs: LogAdmin;
  readonly access: AccessAdmin;
  readonly admin: ClusterAdmin;
  readonly quotas: QuotaAdmin;
  private readonly codec: MessageCodec<V, K>;
  private readonly ranges: RangeCalls<V, K>;
  private readonly keyspaceName: string;

  constructor(
    private readonly shared: Connections,
    private readonly settings: ViewSettings<V>,
  ) {
    const { values, keys, keyspace } = settings;
    this.keyspaceName = keyspace;
    this.logs = createLogAdmin(shared.caller);
    this.access = new CallingAccessAdmin(shared.caller, keyspace);
    this.admin = new CallingAdmin(shared.caller);
    this.codec = new MessageCodec<V, K>(values, keys, shared.options.maxMessageBytes, keyspace);
    this.quotas = new CallingQuotas(shared.caller);
    this.ranges = new RangeCalls(this.watchDeps());
  }

  async put(key: Key, value: V, options?: PutOptions): Promise<WriteResult> {
    checkOptions(options, PUT_OPTIONS, "put()");
    const request = {
      key: keyToBytes(key),
      value: this.codec.value(value),
      keyspace: this.keyspaceName,
      ttlMs: ttlOf(options?.ttlMs),
      writeId: undefined,
    };
    const nature = options?.retryUnknown === true ? REPEATABLE_WRITE : undefined;
    const { answer } = await this.shared.caller.call("put", request, options, nature);
    return { revision: answer.revision };
  }

  async get(key: Key, options?: ReadOptions): Promise<V | undefined> {
    checkOptions(options, READ_OPTIONS, "get()");
    const bytes = keyToBytes(key);
    const { answer } = await this.read(bytes, options);
    return answer.found ? this.codec.decode(answer.value, bytes) : undefined;
  }

  async has(key: Key, options?: ReadOptions): Promise<boolean> {
    checkOptions(options, READ_OPTIONS, "has()");
    return (await this.read(keyToBytes(key), options)).answer.found;
  }

  getMany(keys: readonly Key[], options: ReadOptions = {}): Promise<(V | undefined)[]> {
    return this.many(keys, (key, one) => this.get(key, one), options);
  }

  async putMany(entries: readonly PutEntry<V>[], options: PutOptions = {}): Promise<void> {
    const put = async (entry: PutEntry<V>, one: PutOptions): Promise<WriteResult> => {
      checkOptions(entry, ENTRY_FIELDS, "an entry of putMany()");
      const { key, value, ttlMs = options.ttlMs } = entry;
      return this.put(key, value, { ...one, ttlMs });
    };
    try {
      await this.many(entries, put, options);
    } catch (error) {
      throw partlyDone(error);
    }
  }

  async getEntry(key: Key, options?: ReadOptions): Promise<Entry<V, K> | undefined> {
    checkOptions(options, READ_OPTIONS, "getEntry()");
    const bytes = keyToBytes(key);
    const { answer } = await this.read(bytes, options);
    const { found, value, revision, ttlMs } = answer;
    return found ? this.codec.entry({ key: bytes, value, revision, ttlMs }) : undefined;
  }

  async delete(key: Key, options?: DeleteOptions): Promise<boolean> {
    checkOptions(options, DELETE_OPTIONS, "delete()");
    const request = { key: keyToBytes(key), keyspace: this.keyspaceName, writeId: undefined };
    const nature = options?.retryUnknown === true ? REPEATABLE_WRITE : undefined;
    const { answer } = await this.shared.caller.call("delete", request, options, nature);
    return answer.existed;
  }

  async batch(
    operations: readonly BatchOperation<V>[],
    options?: BatchOptions,
  ): Promise<BatchResult> {
    checkOptions(options, BATCH_OPTIONS, "batch()");
    const request = this.codec.batch(operations, options?.allowNonAtomic);
    if (request.operations.length === 0) {
      this.shared.caller.openScope(options).finish();
      return { revisions: [] };
    }
    const { answer } = await this.shared.caller.call("batch", request, options);
    return { revisions: answer.revisions };
  }

  async cas(key: Key, request: CasRequest<V>, options?: CallOptions): Promise<CasResult<V, K>> {
    checkOptions(options, CALL_OPTIONS, "cas()");
    const message = this.codec.compareAndSet(key, request);
    const { answer } = await this.shared.caller.call("compareAndSet", message, options);
    return this.codec.casResult(answer);
  }

  async txn(request: TxnRequest<V>, options?: CallOptions): Promise<TxnResult<V, K>> {
    checkOptions(options, CALL_OPTIONS, "txn()");
    const message = this.codec.txn(request);
    const { answer } = await this.shared.caller.call("txn", message, options);
    return this.codec.txnResult(answer, message);
  }

  async increment(key: Key, delta = 1, options?: IncrementOptions): Promise<IncrementResult> {
    checkOptions(options, INCREMENT_OPTIONS, "increment()");
    const request = this.codec.increment(key, delta, options ?? {});
    const { answer } = await this.shared.caller.call("increment", request, options);
    return { value: answer.value, revision: answer.revision };
  }

  async update(key: Key, change: Change<V>, options?: UpdateOptions): Promise<V | undefined> {
    checkOptions(options, WRITE_OPTIONS, "update()");
    if (typeof change !== "function") throw new TypeError("update() takes a function: old => next");
    const bytes = keyToBytes(key);
    // From a copy, since the updates of a round share their bytes.
    const decode = (value: Uint8Array | undefined) =>
      value && this.codec.decode(new Uint8Array(value), bytes);
    const request = {
      key: bytes,
      keyspace: this.keyspaceName,
      ttlMs: ttlOf(options?.ttlMs),
      change: async (old: Uint8Array | undefined) => {
        const argument = decode(old);
        const next = await change(argument);
        if (next === undefined) checkUntouched(argument, () => decode(old));
        if (next === REMOVE) return REMOVE;
        return next === undefined ? undefined : this.codec.value(next as V);
      },
    };
    return decode(await this.shared.updater.update(request, options));
  }

  async expire(key: Key, ttlMs: number, options?: CallOptions): Promise<boolean> {
    checkOptions(options, CALL_OPTIONS, "expire()");
    return this.setTtl(key, checkInteger(ttlMs, "ttlMs", 1, Number.MAX_SAFE_INTEGER), options);
  }

  async persist(key: Key, options?: CallOptions): Promise<boolean> {
    checkOptions(options, CALL_OPTIONS, "persist()");
    return this.setTtl(key, 0, options);
  }

  take(options: TakeOptions): Promise<Entry<V, K>[]> {
    return this.ranges.take(options);
  }

  deleteRange(options: DeleteRangeOptions): Promise<number> {
    return this.ranges.delete(options);
  }

  entries(options?: RangeOptions): AsyncIterableIterator<Entry<V, K>> {
    return this.ranges.read("entries", options, (found) => this.codec.entry(found));
  }

  keys(options?: RangeOptions): AsyncIterableIterator<K> {
    return this.ranges.read("keys", options, ({ key }) => this.codec.key(key));
  }

  values(options?: RangeOptions): AsyncIterableIterator<V> {
    return this.ranges.read("values", options, ({ key, value }) => this.codec.decode(value, key));
  }

  scan(options: ScanOptions & { readonly keysOnly: true }): AsyncIterable<KeyEntry<K>>;
  scan(
    options?: ScanOptions & { readonly keysOnly?: false | undefined },
  ): AsyncIterable<Entry<V, K>>;
  scan(options: ScanOptions = {}): AsyncIterable<KeyEntry<K> | Entry<V, K>> {
    checkOptions(options, SCAN_OPTIONS, "scan()");
    return {
      [Symbol.asyncIterator]: () =>
        this.ranges.scan(options, (found) =>
          options.keysOnly ? this.codec.keyEntry(found) : this.codec.entry(found),
        ),
    };
  }

  watch(options: WatchOptions & { readonly keysOnly: true }): Watch<KeyWatchEvent<K>>;
  watch(
    options?: WatchOptions & { readonly keysOnly?: false | undefined },
  ): Watch<WatchEvent<V, K>>;
  watch(options: WatchOptions = {}): Watch<KeyWatchEvent<K>> | Watch<WatchEvent<V, K>> {
    checkOptions(options, WATCH_OPTIONS, "watch()");
    return new EventWatch<V, K>(this.watchDeps(), options);
  }

  async mirror(options: MirrorOptions = {}): Promise<Mirror<V>> {
    // A Map would compare keys that are bytes by their identity.
    const view = new KvClient<V, string>(this.shared, { ...this.settings, keys: "string" });
    return openMirror(view.watchDeps(), options);
  }

  async lock(key: Key, options: LockOptions = {}): Promise<Lock> {
    return this.locking(key, options, acquire);
  }

  async tryLock(key: Key, options: LockOptions = {}): Promise<Lock | undefined> {
    return this.locking(key, options, tryAcquire);
  }

  election(key: Key): Election {
    keyToBytes(key);
    const { caller } = this.shared;
    const { clock, random } = caller.context;
    const { holdings } = caller;
    return createElection(key, {
      clock,
      random,
      holdings,
      ttlMs: leaseTtlOf,
      calls: this.withValues("string"),
      openScope: ({ timeoutMs = MAX_TIMER_MS, signal }) => caller.openScope({ timeoutMs, signal }),
    });
  }

  lease(options: LeaseOptions = {}): Lease<V> {
    checkOptions(options, LEASE_OPTIONS, "lease()");
    const { context, holdings } = this.shared.caller;
    const { clock } = context;
    const encode = (value: V): Uint8Array => this.codec.value(value);
    const calls = this.withValues("bytes");
    return new RenewedLease<V>(leaseTtlOf(options), { calls, clock, holdings, encode });
  }

  async status(endpoint?: string, options?: CallOptions): Promise<NodeStatus> {
    checkOptions(options, CALL_OPTIONS, "status()");
    const target = endpoint === undefined ? undefined : this.knownAddress(endpoint);
    const { caller } = this.shared;
    const found = await caller.call("getStatus", {}, options, READ, target);
    return nodeStatus(found.endpoint, found.answer);
  }

  view(options: ViewOptions & { readonly values?: ValuesOption | undefined } = {}): never {
    checkOptions(options, VIEW_OPTIONS, "view()");
    const { values = this.settings.values, keys = this.settings.keys, keyspace } = options;
    // The overloads in api.ts work out the types.
    return new KvClient(this.shared, {
      values: resolveValues(values),
      keys: checkKeysOption(keys),
      keyspace: keyspace === undefined ? this.keyspaceName : checkName(keyspace),
      closesConnections: false,
    }) as never;
  }

  withValues(values: ValuesOption): never {
    return new KvClient(this.shared, { ...this.settings, values: resolveValues(values) }) as never;
  }

  keyspace(name: string): TitanClient<V, K> {
    return new KvClient<V, K>(this.shared, { ...this.settings, keyspace: checkName(name) });
  }

  close(): Promise<void> {
    return this.settings.closesConnections ? this.shared.caller.close() : Promise.resolve();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** One call for each of `items`. */
  private async many<Item, Result, Options extends CallOptions>(
    items: readonly Item[],
    call: (item: Item, options: Options) => Promise<Result>,
    options: Options,
  ): Promise<Result[]> {
    if (!Array.isArray(items)) throw new TypeError("a list is missing");
    const { caller } = this.shared;
    const { timeoutMs, maxConcurrentCalls } = this.shared.options;
    // Also refuses what is wrong with the options, and a closed client, when there is nothing to do.
    caller.openScope(options).finish();
    const deps = { clock: caller.context.clock, width: maxConcurrentCalls, timeoutMs };
    const each = (item: Item, one: CallOptions) => call(item, { ...options, ...one });
    return forMany(items, each, options, deps);
  }

  private async locking<Result>(
    key: Key,
    options: LockOptions,
    take: (request: LockRequest, scope: CallScope, deps: LockDeps) => Promise<Result>,
  ): Promise<Result> {
    checkOptions(options, LOCK_OPTIONS, "lock()");
    keyToBytes(key);
    const ttlMs = leaseTtlOf(options);
    const { caller } = this.shared;
    const { clock, random } = caller.context;
    const scope = caller.openScope(options);
    try {
      const deps = { calls: this.withValues("string"), clock, random, holdings: caller.holdings };
      return await take({ key, ttlMs }, scope, deps);
    } finally {
      scope.finish();
    }
  }

  private read(key: Uint8Array, options: ReadOptions | undefined) {
    const request = { key, keyspace: this.keyspaceName, read: freshness(options ?? {}) };
    return this.shared.caller.call("get", request, options);
  }

  private async setTtl(
    key: Key,
    ttlMs: number,
    options: CallOptions | undefined,
  ): Promise<boolean> {
    const request = {
      key: keyToBytes(key),
      ttlMs,
      keyspace: this.keyspaceName,
      writeId: undefined,
    };
    return (await this.shared.caller.call("expire", request, options)).answer.existed;
  }

  private watchDeps(): EventWatchDeps<V, K> {
    const { timeoutMs } = this.shared.options;
    return { ...this.shared, codec: this.codec, keyspace: this.keyspaceName, timeoutMs };
  }

  private knownAddress(text: string): string {
    const { address } = parseEndpoint(text);
    const { endpoints } = this.shared.options;
    if (endpoints.some((each) => each.address === address)) return address;
    throw new RangeError(`${address} is not one of the client's endpoints`);
  }
}

/** @throws TypeError, RangeError */
function leaseTtlOf({ ttlMs = DEFAULT_LOCK_TTL_MS }: { readonly ttlMs?: number | undefined }) {
  return checkInteger(ttlMs, "ttlMs", LEAST_LOCK_TTL_MS, LONGEST_LOCK_TTL_MS);
}

/** "" would mean the default keyspace, and hide a mistake. */
function checkName(name: string): string {
  if (typeof name !== "string" || name === "") throw new TypeError("a keyspace's name is missing");
  return name;
}
