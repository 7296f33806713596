/**
 * Serves requests on keys wherever their shards live: at a replica of this node, or by a call to
 * another. All failures are `KvError`s, whose outcome says whether a write may have been applied.
 */

import type { Random } from "@titan/platform";
import { invalidField, KvError } from "../model/kv/kv-error.js";
import { checkBatch, checkKey, checkPut, checkTxn, type KvLimits } from "../model/kv/limits.js";
import type {
  CompareAndSet,
  Increment,
  PutOperation,
  Revision,
  ScanRequest,
  Txn,
  TxnOperation,
  WriteOperation,
} from "../model/kv/requests.js";
import type { MapKeyspace } from "../model/map/cluster-map.js";
import { FEATURE_LEVELS } from "../model/map/feature-level.js";
import type { RequestScope } from "../model/request-scope.js";
import { endOf, type SharedEnd } from "../model/waiting.js";
import type { AnswerTo, CommandBody } from "../shard/commands/command-codec.js";
import { keyWriteOf, levelOf, type ShardWrite } from "../shard/commands/key-writes.js";
import type { Freshness, ReadEntry } from "../shard/shard-replica.js";
import type { RoutingDeps } from "./attempts.js";
import { FeatureGate } from "./feature-gate.js";
import { GetBatcher } from "./get-batcher.js";
import { type FetchPage, type MergedPage, mergeScan } from "./merged-scan.js";
import { RangeWrites } from "./range-writes.js";
import { toShardRange } from "./scan-range.js";
import { ShardAccess } from "./shard-access.js";
import { type Located, ShardRequests, type WriteCall } from "./shard-requests.js";
import { ShardRoutes } from "./shard-routes.js";
import { ShardTable } from "./shard-table.js";
import { HistoryFeeds } from "./watch/history-feed.js";
import { HistoryReader } from "./watch/history-reader.js";
import { ShardWatch, type Watch, type WatchDeps, type WatchRequest } from "./watch/watch.js";

export interface ReadLevel {
  readonly consistency: "linearizable" | "stale";
  /** The greatest age of a stale read; 0 means any. */
  readonly maxStalenessMs: number;
  /** Revisions that the answer has to include, by shard. */
  readonly atLeast: ReadonlyMap<number, number>;
}

export const LINEARIZABLE: ReadLevel = {
  consistency: "linearizable",
  maxStalenessMs: 0,
  atLeast: new Map(),
};

/** A scan holds about this many bytes of pages for all shards together. */
const SCAN_BYTES = 4 * 1024 * 1024;
const LEAST_PAGE_BYTES = 16 * 1024;
const LEAST_PAGE_KEYS = 16;
const SESSION_ID_BYTES = 16;

export class Router {
  readonly ranges: RangeWrites;
  readonly limits: KvLimits;
  readonly #features: FeatureGate;
  readonly #random: Random;
  readonly #table: ShardTable;
  readonly #routes: ShardRoutes;
  readonly #requests: ShardRequests;
  readonly #gets: GetBatcher;
  readonly #watches: WatchDeps;

  constructor(
    { view, clock, random }: Pick<RoutingDeps, "view" | "clock" | "random">,
    limits: KvLimits,
  ) {
    this.#random = random;
    this.limits = limits;
    this.#table = new ShardTable(view);
    this.#routes = new ShardRoutes(view);
    const deps = { view, clock, random, routes: this.#routes, access: new ShardAccess(view) };
    const requests = new ShardRequests(deps);
    this.#requests = requests;
    this.#features = new FeatureGate(view, clock);
    const shared = { table: this.#table, features: this.#features, requests, clock };
    this.ranges = new RangeWrites({ ...shared, responseBytes: limits.responseBytes });
    const reader = new HistoryReader(deps);
    this.#watches = { reader, feeds: new HistoryFeeds(reader), clock };
    this.#gets = new GetBatcher((call, callLimits) => requests.read(call, callLimits));
  }

  get clusterId(): string {
    return this.#table.clusterId;
  }

  /** @throws KvError `KEYSPACE_UNKNOWN` */
  keyspace(name: string): MapKeyspace {
    return this.#table.keyspace(name);
  }

  shardOf(key: Uint8Array): number {
    return this.#table.shardOf(key);
  }

  /** The number of the node that leads a shard, if that is known and is another node. */
  leaderElsewhere(shard: number): number | undefined {
    return this.#routes.likelyLeader(shard);
  }

  /** @throws KvError `KEY_EMPTY`, `KEY_TOO_LARGE`, `TOO_STALE`, and those of routing */
  async get(
    keyspace: MapKeyspace,
    key: Uint8Array,
    level: ReadLevel,
    limits: RequestScope,
  ): Promise<Located<ReadEntry>> {
    checkKey(key, this.limits);
    const shard = this.#table.shardOf(key);
    if (level.consistency === "stale") {
      const freshness = this.#freshness(level, shard);
      const call = { shard, keyspace: keyspace.number, keys: [key], freshness };
      const [entry] = await this.#requests.read(call, limits);
      if (entry === undefined) throw new Error("assertion: an entry for each key");
      return { shard, ...entry };
    }
    const read = await this.#gets.get(shard, keyspace.number, key, limits);
    this.#checkAtLeast(level, shard, read.shardRevision);
    const { entry, nowMs, shardRevision } = read;
    return { entry, nowMs, shardRevision, shard };
  }

  /** @throws KvError those of `checkPut` and of routing */
  async put(
    request: Omit<PutOperation, "type">,
    call: WriteCall,
  ): Promise<Located<AnswerTo<"put">>> {
    checkPut(request, this.limits);
    const { key, value } = request;
    const ttlMs = this.ttlOf(request.ttlMs, call);
    const keyspace = call.keyspace.number;
    return this.#write(key, { type: "put", keyspace, key, value, ttlMs }, call);
  }

  /** @throws KvError `KEY_EMPTY`, `KEY_TOO_LARGE`, and those of routing */
  async delete(key: Uint8Array, call: WriteCall): Promise<Located<AnswerTo<"delete">>> {
    checkKey(key, this.limits);
    return this.#write(key, { type: "delete", keyspace: call.keyspace.number, key }, call);
  }

  /**
   * Checks a write of one key, waits for the feature level that it needs, and proposes it.
   * @param what names the write in the error about a level that is not reached
   */
  async write<Write extends ShardWrite & { readonly key: Uint8Array }>(
    body: Write,
    call: WriteCall,
    what: string = body.type,
  ): Promise<Located<AnswerTo<Write["type"]>>> {
    keyWriteOf(body).check(body, this.limits);
    const level = levelOf(body);
    // Waiting without need would let later writes of the same pipeline overtake this one.
    if (this.#features.has(level)) return this.#write(body.key, body, call);
    const limits = await this.#features.require(level, what, call.limits);
    return this.#write(body.key, body, { ...call, limits });
  }

  compareAndSet(request: Omit<CompareAndSet, "keyspace">, call: WriteCall) {
    const keyspace = call.keyspace.number;
    const ttlMs = request.newValue === undefined ? request.ttlMs : this.ttlOf(request.ttlMs, call);
    const body = { type: "compare-and-set", ...request, keyspace, ttlMs } as const;
    const level = levelOf(body);
    if (this.#features.has(level)) return this.write(body, call);
    // Seeking may raise the level for good, which an invalid request must not do.
    keyWriteOf(body).check(body, this.limits);
    // In a cluster with older nodes, `ttlMs` applies to an existing key as well.
    return this.#features
      .seek(level, call.limits)
      .then((limits) =>
        this.write({ ...body, keepTtl: this.#features.has(level) }, { ...call, limits }),
      );
  }

  /** A `ttlMs` of 0 leaves the counter's time to live as it was. */
  increment(request: Omit<Increment, "keyspace">, call: WriteCall) {
    const { key, delta } = request;
    const keyspace = call.keyspace.number;
    const ttlMs = request.keepTtl === true ? this.ttlOf(request.ttlMs, call) : request.ttlMs;
    const keepTtl = request.keepTtl === true && ttlMs > 0;
    const what = "an increment with an initial time to live";
    return this.write({ type: "increment", keyspace, key, delta, ttlMs, keepTtl }, call, what);
  }

  /** A `ttlMs` of 0 removes the expiry, whatever the keyspace's default is. */
  expire({ key, ttlMs }: Pick<PutOperation, "key" | "ttlMs">, call: WriteCall) {
    return this.write(
      { type: "set-ttl", keyspace: call.keyspace.number, key, ttlMs },
      call,
      "expire",
    );
  }

  /** @throws KvError `CROSS_SHARD`, `BATCH_TOO_LARGE`, `RESPONSE_TOO_LARGE`, and those of put */
  async txn(request: Omit<Txn, "keyspace">, call: WriteCall): Promise<Located<AnswerTo<"txn">>> {
    const keyspace = call.keyspace.number;
    const body = { type: "txn", ...request, keyspace } as const;
    checkTxn(body, this.limits);
    const keys = [...body.compares, ...body.then, ...body.otherwise].map(({ key }) => key);
    const shards = new Set(keys.map((key) => this.#table.shardOf(key)));
    if (shards.size > 1) throw crossShard("the transaction", shards);
    const [shard = 0] = shards;
    const [then, otherwise] = [
      this.#withTtls(body.then, call),
      this.#withTtls(body.otherwise, call),
    ];
    const { responseBytes } = this.limits;
    const txn = { ...body, then, otherwise, responseBytes };
    const level = levelOf(txn);
    const limits = this.#features.has(level)
      ? call.limits
      : await this.#features.require(level, "a JSON comparison", call.limits);
    return this.#requests.write(shard, txn, call.writeId, limits);
  }

  /**
   * Over several shards it needs `allowNonAtomic`, and each shard's part is atomic by itself.
   * @returns one position for each shard that was written
   * @throws KvError `CROSS_SHARD`, `BATCH_TOO_LARGE`, and as `put` and {@link settleParts}
   */
  async batch(
    operations: readonly WriteOperation[],
    allowNonAtomic: boolean,
    call: WriteCall,
  ): Promise<readonly ShardPosition[]> {
    checkBatch(operations, this.limits);
    const parts = partsOf(operations, (key) => this.#table.shardOf(key));
    if (parts.size > 1 && !allowNonAtomic) throw crossShard("the batch", parts.keys());
    const keyspace = call.keyspace.number;
    const writes = [...parts].map(([shard, part]) => {
      const body = { type: "batch", keyspace, operations: this.#withTtls(part, call) } as const;
      const { writeId, limits } = call;
      const done = this.#requests
        .write(shard, body, writeId, limits)
        .then(({ revision }) => revision);
      return { shard, done };
    });
    const [only] = writes;
    if (only !== undefined && writes.length === 1) {
      return [{ shard: only.shard, revision: await only.done }];
    }
    return settleParts(writes);
  }

  /**
   * Pages over the shards of a range, in key order.
   * Each shard's part of a page is of one state of that shard.
   * @throws KvError `FIELD_INVALID` (range, cursor) at the call; those of reads later
   */
  scan(
    request: ScanRequest,
    level: ReadLevel,
    limits: RequestScope,
  ): AsyncGenerator<MergedPage, void, undefined> {
    const { scanPageKeys, scanPageBytes } = this.limits;
    const pageKeys = request.pageSize > 0 ? Math.min(request.pageSize, scanPageKeys) : scanPageKeys;
    const asked = this.#table.shardsOf(request);
    const shards = asked.length;
    const most = request.limit > 0 ? Math.min(pageKeys, request.limit) : pageKeys;
    // Keys spread evenly over shards, so a little more than a share spares most second calls.
    const share = shards === 1 ? most : Math.ceil((most / shards) * 1.5) + LEAST_PAGE_KEYS;
    const page = {
      // One key more than is asked for shows whether any is left.
      maxKeys: Math.min(share, most + 1),
      maxBytes: Math.max(LEAST_PAGE_BYTES, Math.ceil(Math.min(scanPageBytes, SCAN_BYTES / shards))),
      keysOnly: request.keysOnly,
    };
    const end = endOf(limits.signal);
    const { signal } = end;
    const fetchers = asked.map((shard): FetchPage => {
      const freshness = this.#freshness(level, shard);
      return async (range) => {
        const pageLimits = { timeoutMs: limits.timeoutMs, signal, trace: limits.trace };
        const fetched = await this.#requests.scan({ shard, range, page, freshness }, pageLimits);
        this.#checkAtLeast(level, shard, fetched.shardRevision);
        return fetched;
      };
    });
    const size = { limit: request.limit, pageKeys, pageBytes: scanPageBytes };
    return endedWith(mergeScan(toShardRange(request), fetchers, size), end);
  }

  /** @throws KvError `FIELD_INVALID` at the call */
  watch(request: WatchRequest, signal: AbortSignal): Watch {
    return new ShardWatch(this.#watches, request, this.#table.count).events(signal);
  }

  /** Makes a session known to all shards. @returns its id */
  async openSession(idleTimeoutMs: number, limits: RequestScope): Promise<Uint8Array> {
    const sessionId = Buffer.alloc(SESSION_ID_BYTES);
    for (let at = 0; at < SESSION_ID_BYTES; at += 4) {
      sessionId.writeUInt32LE(this.#random.nextInt(2 ** 32), at);
    }
    const body = { type: "open-session", sessionId, idleTimeoutMs } as const;
    await this.#onAllShards((shard) => this.#requests.write(shard, body, undefined, limits));
    return sessionId;
  }

  /** Forgets a session on all shards; one that is not known is forgotten already. */
  async closeSession(sessionId: Uint8Array, limits: RequestScope): Promise<void> {
    const body = { type: "close-session", sessionId } as const;
    await this.#onAllShards((shard) => this.#requests.write(shard, body, undefined, limits));
  }

  /** Makes all later revisions exceed `floor`. @returns false if the feature level is too low */
  async raiseRevisions(floor: number, limits: RequestScope): Promise<boolean> {
    const left = await this.#features.seek(FEATURE_LEVELS.exactResults, limits);
    if (!this.#features.has(FEATURE_LEVELS.exactResults)) return false;
    const body = { type: "raise-revision", floor } as const;
    await this.#onAllShards((shard) => this.#requests.write(shard, body, undefined, left));
    return true;
  }

  async #onAllShards(run: (shard: number) => Promise<unknown>): Promise<void> {
    await Promise.all(Array.from({ length: this.#table.count }, (_, shard) => run(shard)));
  }

  #write<Command extends CommandBody>(
    key: Uint8Array,
    body: Command,
    { writeId, limits }: WriteCall,
  ): Promise<Located<AnswerTo<Command["type"]>>> {
    const shard = this.#table.shardOf(key);
    return this.#requests.write(shard, body, writeId, limits);
  }

  /** A write that names no time to live gets its keyspace's default. */
  ttlOf(ttlMs: number, { keyspace }: WriteCall): number {
    return ttlMs > 0 ? ttlMs : keyspace.defaultTtlMs;
  }

  #withTtls<Step extends TxnOperation>(steps: readonly Step[], call: WriteCall): Step[] {
    return steps.map((step) =>
      step.type === "put" ? { ...step, ttlMs: this.ttlOf(step.ttlMs, call) } : step,
    );
  }

  #freshness(level: ReadLevel, shard: number): Freshness {
    if (level.consistency === "linearizable") return { type: "linearizable" };
    const atLeast = level.atLeast.get(shard) ?? 0;
    return { type: "stale", maxStalenessMs: level.maxStalenessMs, atLeast };
  }

  /** A linearizable read includes every revision that was ever answered. */
  #checkAtLeast({ atLeast }: ReadLevel, shard: number, revision: number): void {
    const asked = atLeast.get(shard);
    if (asked === undefined || asked <= revision) return;
    throw new KvError({
      code: "TOO_STALE",
      message: `shard ${shard} is at revision ${revision}, the read asks for ${asked}`,
    });
  }

  /** @throws KvError `FIELD_INVALID` for a shard that does not exist */
  checkShards(field: string, shards: Iterable<number>): void {
    for (const shard of shards) {
      if (shard >= this.#table.count) throw invalidField(field, `there is no shard ${shard}`);
    }
  }
}

/** Cancels the fetches when nobody takes the pages any more. */
async function* endedWith<Page>(
  pages: AsyncGenerator<Page, void, undefined>,
  end: SharedEnd,
): AsyncGenerator<Page, void, undefined> {
  try {
    yield* pages;
  } finally {
    end.abort();
  }
}

interface ShardPosition {
  readonly shard: number;
  readonly revision: Revision;
}

/** Groups the operations by shard, keeping their order. */
function partsOf(
  operations: readonly WriteOperation[],
  shardOf: (key: Uint8Array) => number,
): ReadonlyMap<number, readonly WriteOperation[]> {
  const parts = new Map<number, WriteOperation[]>();
  for (const operation of operations) {
    const shard = shardOf(operation.key);
    const part = parts.get(shard);
    if (part === undefined) parts.set(shard, [operation]);
    else part.push(operation);
  }
  return parts;
}

function crossShard(what: string, shards: Iterable<number>): KvError {
  const names = [...new Set(shards)].sort((a, b) => a - b).join(", ");
  return new KvError({
    code: "CROSS_SHARD",
    message:
      `the keys of ${what} are on several shards (${names}): give them one {hash tag}, ` +
      'as in "{user:7}:name" and "{user:7}:mail", and they are kept together',
    metadata: { shards: names },
  });
}

/**
 * Waits for the parts of a non-atomic batch, and returns their positions by shard.
 * @throws KvError the first failure, with an unknown outcome if any part may have been applied; its
 *   metadata list the shards that `applied` their part and those that `failed`
 */
async function settleParts(
  parts: readonly { readonly shard: number; readonly done: Promise<Revision> }[],
): Promise<readonly ShardPosition[]> {
  const applied: ShardPosition[] = [];
  const failed: { readonly shard: number; readonly error: KvError }[] = [];
  const settled = await Promise.allSettled(parts.map(({ done }) => done));
  for (const [at, { shard }] of parts.entries()) {
    const end = settled[at];
    if (end?.status === "fulfilled") applied.push({ shard, revision: end.value });
    else if (end?.reason instanceof KvError) failed.push({ shard, error: end.reason });
    else throw end?.reason;
  }
  const [first] = failed;
  if (first === undefined) return applied.sort((a, b) => a.shard - b.shard);
  const isOpen = applied.length > 0 || failed.some(({ error }) => error.outcome === "unknown");
  const { code, message, metadata } = first.error;
  throw new KvError(
    {
      code,
      message:
        `${failed.length} of ${parts.length} parts of the batch failed, ` +
        `the first on shard ${first.shard}: ${message}`,
      outcome: isOpen ? "unknown" : "not-applied",
      metadata: {
        ...metadata,
        applied: applied.map(({ shard, revision }) => `${shard}:${revision}`).join(","),
        failed: failed.map(({ shard }) => shard).join(","),
      },
    },
    { cause: first.error },
  );
}
