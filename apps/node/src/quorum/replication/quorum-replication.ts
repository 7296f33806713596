/**
 * Implements the ordinary key-value calls (`Replication`) for quorum keyspaces, which are leaderless.
 * If a key has concurrent values (*siblings*), a read returns the newest. Revisions are always 0, and
 * calls that need consensus, such as transactions and watches, fail with `NEEDS_CONSENSUS`.
 */

import type { KeyBounds } from "@titan/kv-common";
import { toMapKey } from "../../model/kv/keyspace.js";
import { KvError } from "../../model/kv/kv-error.js";
import type { KvLimits } from "../../model/kv/limits.js";
import {
  type Entry,
  type ScanRequest,
  toRevision,
  type WriteOperation,
} from "../../model/kv/requests.js";
import type { Versions } from "../../model/kv/versions.js";
import type { MapKeyspace, QuorumLevel } from "../../model/map/cluster-map.js";
import { Deadline, type RequestScope } from "../../model/request-scope.js";
import { withUnknownOutcome } from "../../routing/attempts.js";
import { afterDeleting, settle } from "../../routing/coordinator.js";
import { growing, joined, scanBytesOf } from "../../routing/growing-fetches.js";
import { type FetchPage, mergeScan } from "../../routing/merged-scan.js";
import type {
  RangeDeletion,
  ReadLevel,
  Replication,
  SingleKeyWrite,
  WriteCall,
  Written,
} from "../../routing/replication.js";
import { encodeCursor, toShardRange } from "../../routing/scan-range.js";
import { keyspaceDropped } from "./local-replica.js";
import type { QuorumParts } from "./quorum-parts.js";
import { NO_BYTES } from "./record-codec.js";
import type { VersionedCalls } from "./versioned-calls.js";

const NO_REVISION = toRevision(0);
const MAX_CONCURRENT_WRITES = 1000;
const FIRST_KEY = { maxKeys: 1, maxBytes: 1024, keysOnly: true };
const DELETE_PAGE = { maxKeys: 1000, maxBytes: 1024 * 1024, keysOnly: true };

export class QuorumReplication implements Replication {
  readonly #parts: QuorumParts;
  readonly #calls: VersionedCalls;
  readonly #limits: KvLimits;

  constructor(parts: QuorumParts, calls: VersionedCalls, limits: KvLimits) {
    this.#parts = parts;
    this.#calls = calls;
    this.#limits = limits;
  }

  async get(number: number, key: Uint8Array, level: ReadLevel, scope: RequestScope) {
    const keyspace = this.#keyspace(number);
    const versions = await this.#calls.get(keyspace, key, { r: readLevelOf(level) }, scope);
    const { siblings, shard, nowMs } = versions;
    const entry = siblings.length === 0 ? undefined : newestOf(versions);
    return { entry, siblings: siblings.length, shard, nowMs, shardRevision: NO_REVISION };
  }

  async write<Write extends SingleKeyWrite>(write: Write, call: WriteCall): Written<Write["type"]> {
    const body: SingleKeyWrite = write;
    if (body.type !== "put" && body.type !== "delete") {
      throw needsConsensus(body.type === "set-ttl" ? "expire" : body.type, call.keyspace);
    }
    const { existed, shard, nowMs } = await this.#apply(body, call, call.limits);
    const answer = { type: body.type, existed, shard, nowMs, revision: NO_REVISION };
    return answer as unknown as Awaited<Written<Write["type"]>>;
  }

  async batch(operations: readonly WriteOperation[], allowNonAtomic: boolean, call: WriteCall) {
    const lastByKey = new Map(operations.map((operation) => [toMapKey(operation.key), operation]));
    if (lastByKey.size > 1 && !allowNonAtomic) {
      throw needsConsensus("an atomic batch", call.keyspace, "allow a non-atomic batch");
    }
    const shards = await this.#writeAll([...lastByKey.values()], call, (operation, scope) =>
      this.#apply(operation, call, scope),
    );
    return [...shards].map((shard) => ({ shard, revision: NO_REVISION }));
  }

  async deleteRange(request: RangeDeletion, call: WriteCall) {
    const { keyspace, limits: scope, r, w } = call;
    const range = toShardRange({ ...request, keyspace: keyspace.number, reverse: false });
    if (range === undefined) return { deleted: 0, cursor: NO_BYTES };
    const shard = this.#onlyShard(request);
    const list = { range, page: DELETE_PAGE, shard, r, w, isForDeletion: true };
    const { entries, isMore } = await this.#calls.list(keyspace, list, scope);
    let deleted = 0;
    const remove = async ({ key, context }: Versions, scope: RequestScope): Promise<Versions> => {
      const versions = await this.#calls.delete(keyspace, { key, context, r, w }, scope);
      deleted += 1;
      return versions;
    };
    await this.#writeAll(entries, call, remove, { isIdempotent: true }).catch((cause: unknown) => {
      throw afterDeleting(deleted, cause);
    });
    const last = isMore ? entries.at(-1) : undefined;
    return {
      deleted: entries.length,
      cursor: last === undefined ? NO_BYTES : encodeCursor(last.key, false),
    };
  }

  scan(request: ScanRequest, level: ReadLevel, scope: RequestScope) {
    const { scanPageKeys, scanPageBytes: pageBytes } = this.#limits;
    const { limit, keysOnly, pageSize } = request;
    const pageKeys = pageSize > 0 ? Math.min(pageSize, scanPageKeys) : scanPageKeys;
    // Fetch one extra key to learn whether more follow.
    const maxKeys = (limit > 0 ? Math.min(pageKeys, limit) : pageKeys) + 1;
    const onePage = { maxKeys, maxBytes: pageBytes, keysOnly };
    const r = readLevelOf(level);
    const fetch: FetchPage = async (
      range,
      { memory, isPeek = false, wanted = Infinity, pages = 1 },
    ) => {
      const size = isPeek ? FIRST_KEY : joined(onePage, pages, Math.max(maxKeys, wanted));
      const page = await this.#calls.list(
        this.#keyspace(request.keyspace),
        { page: size, pages, r, range, shard: this.#onlyShard(request) },
        { ...scope, memory },
      );
      const entries = page.entries.map((versions) => ({
        ...newestOf(versions),
        key: versions.key,
        versions,
      }));
      return { ...page, entries, shardRevision: NO_REVISION };
    };
    const { clock, map } = this.#parts;
    // Every replica sends its own copy of the pages.
    const maxBytes = scanBytesOf(this.#limits) / map.current.replicationFactor;
    const fetchers = [growing(clock, pageBytes, maxBytes, fetch)];
    return mergeScan(toShardRange(request), fetchers, { limit, pageKeys, pageBytes }, scope);
  }

  txn(_body: unknown, call: WriteCall): Promise<never> {
    return Promise.reject(needsConsensus("a transaction", call.keyspace));
  }

  commit(request: unknown, call: WriteCall): Promise<never> {
    return this.txn(request, call);
  }

  getMany(keyspace: MapKeyspace): Promise<never> {
    return Promise.reject(needsConsensus("a consistent read", keyspace));
  }

  scanAndFetch(keyspace: MapKeyspace): Promise<never> {
    return this.getMany(keyspace);
  }

  take(_request: unknown, call: WriteCall): Promise<never> {
    return Promise.reject(needsConsensus("take", call.keyspace));
  }

  watch(request: { readonly keyspace: number }): never {
    throw needsConsensus("a watch", this.#keyspace(request.keyspace));
  }

  #apply(operation: WriteOperation, { keyspace, writeId, r, w }: WriteCall, scope: RequestScope) {
    if (writeId !== undefined) {
      return Promise.reject(
        needsConsensus("an exactly-once write", keyspace, "turn off exactlyOnce"),
      );
    }
    const { key } = operation;
    if (operation.type === "delete") return this.#calls.delete(keyspace, { key, r, w }, scope);
    return this.#calls.put(
      keyspace,
      { key, value: operation.value, ttlMs: operation.ttlMs, r, w },
      scope,
    );
  }

  /**
   * Writes all items with bounded concurrency. An error has the outcome "not-applied" only if no key
   * was written.
   * @returns the shards that were written
   */
  async #writeAll<Item>(
    items: readonly Item[],
    { limits: scope }: WriteCall,
    write: (item: Item, scope: RequestScope) => Promise<Versions>,
    { isIdempotent = false } = {},
  ): Promise<Set<number>> {
    const deadline = new Deadline(this.#parts.clock, scope);
    const shards = new Set<number>();
    const pending = [...items];
    for (let width = MAX_CONCURRENT_WRITES; pending.length > 0;) {
      const scope = deadline.scope();
      scope.memory?.reuse?.();
      const overloaded: Item[] = [];
      const attempt = (item: Item): Promise<Versions> =>
        write(item, scope).catch((error: unknown) => {
          const isOverloaded = error instanceof KvError && error.code === "OVERLOADED";
          if (isOverloaded && (isIdempotent || error.outcome === "not-applied"))
            overloaded.push(item);
          throw error;
        });
      const { answers, failures } = await settle(pending.splice(0, width).map(attempt));
      for (const { shard } of answers) shards.add(shard);
      const [failure] = failures;
      if (failure === undefined) continue;
      if (answers.length === 0 || overloaded.length < failures.length)
        throw shards.size > 0 ? withUnknownOutcome(failure) : failure;
      // Large old values can fill a store's batch, so continue with as many writes as fitted.
      width = answers.length;
      pending.unshift(...overloaded);
    }
    return shards;
  }

  #onlyShard(bounds: KeyBounds): number | undefined {
    const shards = this.#parts.placement.table.shardsOf(bounds);
    return shards.length === 1 ? shards[0] : undefined;
  }

  #keyspace(number: number): MapKeyspace {
    const keyspace = this.#parts.placement.keyspace(number);
    if (keyspace === undefined) throw keyspaceDropped();
    return keyspace;
  }
}

/** One replica cannot bound its staleness, so a read with a bound uses the keyspace's quorum. */
function readLevelOf({ r, consistency, maxStalenessMs }: ReadLevel): QuorumLevel | undefined {
  return r ?? (consistency === "stale" && maxStalenessMs === 0 ? 1 : undefined);
}

function newestOf({ siblings: [newest] }: Versions): Entry {
  return {
    value: newest?.value ?? NO_BYTES,
    revision: NO_REVISION,
    expiresAtMs: newest?.expiresAtMs,
  };
}

function needsConsensus(what: string, { name }: MapKeyspace, alternative?: string): KvError {
  return new KvError({
    code: "NEEDS_CONSENSUS",
    message:
      `${what} needs consensus, and ${name} is a quorum keyspace, whose replicas accept writes independently: ` +
      `${alternative === undefined ? "" : `${alternative}, or `}use a Raft keyspace`,
    metadata: { keyspace: name },
  });
}
