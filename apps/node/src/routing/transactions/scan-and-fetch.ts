/**
 * Reads keys, a page of a range and the keys that its values refer to, from this node's replicas in
 * one turn of the event loop. If each replica then passes a read barrier and shows no change or
 * lock, all that was read was current in that turn.
 *
 * A barrier before the read suffices only on one shard. Of two replicas, one may have applied a
 * later write while the other still lacks an earlier one.
 */

import { type FetchedRow, fetchedBytes, fillPage, type KeySpan } from "@titan/kv-common";
import type { ScanAndFetch } from "../../model/kv/commit.js";
import { KvError } from "../../model/kv/kv-error.js";
import { MAX_KEY_BYTES } from "../../model/kv/limits.js";
import { FEATURE_LEVELS } from "../../model/map/feature-level.js";
import type { ShardLayout } from "../../model/map/shard-layout.js";
import { takeMemory } from "../../model/memory-budget.js";
import { Deadline, type RequestScope } from "../../model/request-scope.js";
import { keysFootprint } from "../../shard/commands/footprints.js";
import { coveredBy } from "../../shard/locked-reads.js";
import type {
  CurrentRows,
  ReadEntry,
  RowCursor,
  ShardRange,
  TimedEntry,
} from "../../shard/shard-replica.js";
import { storeRange } from "../../shard/state/buffered-store.js";
import { type Footprint, spanOf } from "../../shard/state/lock-index.js";
import { FIRST_READ_MS } from "../attempts.js";
import { enqueue } from "../key-order.js";
import type { FetchResult, Located } from "../replication.js";
import { toKeySpan } from "../scan-range.js";
import { shardsOfRange } from "../shard-table.js";
import { SharedBarriers } from "../shared-barriers.js";
import type { TransactionsDeps } from "./transactions.js";

const ATTEMPTS = 3;
/** The merge holds one value of each shard, for which no memory is reserved. */
const MAX_SCANNED_VALUE_BYTES = 256 * 1024;
const NO_REPLICA = new Error("this node lacks a replica that the read needs");
const DECLINED = new Error("the read would have to wait, or is too large");

/** What all attempts of one call share. */
interface Query {
  readonly keyspace: number;
  readonly request: ScanAndFetch;
  readonly layout: ShardLayout;
  /** Set if the bounds leave just this key, which needs no scan and only its own shard. */
  readonly onlyKey: Uint8Array | undefined;
  /** Undefined unless the bounds leave several keys. */
  readonly range: ShardRange | undefined;
  readonly rangeShards: readonly number[];
  readonly responseBytes: number;
  readonly replicaOf: (shard: number) => CurrentRows;
}

export class FetchReader {
  readonly #deps: TransactionsDeps;
  readonly #responseBytes: number;
  readonly #barriers = new SharedBarriers();

  constructor(deps: TransactionsDeps, responseBytes: number) {
    this.#deps = deps;
    this.#responseBytes = responseBytes;
  }

  /** @throws KvError `FIELD_INVALID`, `OVERLOADED` */
  async read(keyspace: number, request: ScanAndFetch, scope: RequestScope): Promise<FetchResult> {
    const { table, view, clock, features, stats } = this.#deps;
    const bounds = toKeySpan(request);
    const onlyKey = bounds && onlyKeyOf(bounds);
    const span = onlyKey ? undefined : bounds;
    if (!features.has(FEATURE_LEVELS.transactions)) return "unsupported";
    const { layout } = table;
    const query: Query = {
      keyspace,
      request,
      layout,
      onlyKey,
      range: span && { keyspace, afterFrom: false, reverse: request.reverse, ...span },
      rangeShards: span ? shardsOfRange(layout, request) : [],
      responseBytes: this.#responseBytes,
      replicaOf: this.#replicaOf,
    };
    // The caller needs time for a snapshot, which can turn to other replicas.
    const timeoutMs = Math.min(scope.timeoutMs / 2, Math.max(view.electionMs ?? 0, FIRST_READ_MS));
    stats.consistentReads += 1;
    try {
      return await this.#attempts(query, new Deadline(clock, { ...scope, timeoutMs }));
    } catch (error) {
      if (error instanceof KvError && error.code === "OVERLOADED") throw error;
      // The snapshot waits for elections and splits, and reports damage.
      return error === NO_REPLICA ? "unsupported" : "declined";
    }
  }

  async #attempts(query: Query, deadline: Deadline): Promise<FetchResult> {
    const { request, layout, rangeShards } = query;
    const shards = new Set([...rangeShards, ...request.keys.map((key) => layout.shardOf(key))]);
    const planned = [...shards].map(this.#replicaOf);
    const isBarrierFirst = planned.length === 1;
    for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
      let confirmed = isBarrierFirst ? await this.#barriers.join(planned, deadline.leftMs) : [];
      const reading = new Reading(query, shards);
      takeMemory(deadline.memory, reading.bytes);
      const replicas = [...reading.parts.values()].map(({ replica }) => replica);
      const needsBarrier = confirmed.length < replicas.length;
      if (needsBarrier) confirmed = await this.#barriers.join(replicas, deadline.leftMs);
      if (reading.isUnchanged(confirmed)) return reading;
      deadline.memory?.reuse?.();
      await Promise.all(replicas.map((one) => one.awaitLocks(reading.footprint, deadline)));
    }
    return "declined";
  }

  readonly #replicaOf = (shard: number): CurrentRows => {
    const replica = this.#deps.view.replica(shard)?.rows;
    if (replica === undefined) throw NO_REPLICA;
    return replica;
  };
}

/** One attempt. Its constructor does all the reading. */
class Reading {
  /** By shard, the replicas that were read and their revisions at the time. */
  readonly parts = new Map<number, { readonly replica: CurrentRows; readonly revision: number }>();
  readonly reads: Located<ReadEntry>[];
  readonly footprint: Footprint;
  rows: FetchedRow<Uint8Array>[] = [];
  hasMore = false;
  bytes = 0;
  readonly #query: Query;
  readonly #keys: Uint8Array[] = [];
  /** False if the range has a lock, or a key that is due to expire. */
  #isSettled = true;

  constructor(query: Query, shards: Iterable<number>) {
    const { keyspace, request, onlyKey, range } = query;
    this.#query = query;
    for (const shard of shards) this.#replica(shard);
    this.reads = request.keys.map((key) => {
      const read = this.#get(key);
      this.#count(read.entry?.value.length ?? 0);
      return read;
    });
    const value = onlyKey && this.#get(onlyKey).entry?.value;
    if (onlyKey && value) this.#keep([this.#toRow({ key: onlyKey, value })]);
    const spans = range === undefined ? [] : [spanOf(this.#scan(range))];
    const { keys } = keysFootprint(keyspace, this.#keys, false);
    this.footprint = { keys, spans, writesSpans: false };
  }

  /** @param confirmed the revisions at which the parts have passed their barriers */
  isUnchanged(confirmed: readonly number[]): boolean {
    const { layout } = this.#query;
    return [...this.parts].every(
      ([shard, { replica, revision }], at) =>
        this.#isSettled &&
        replica.revision >= (confirmed[at] as number) &&
        replica.isUnchanged(this.footprint, revision, layout.generationOf(shard)),
    );
  }

  /** @returns the part of the range that the page and `hasMore` depend on */
  #scan(range: ShardRange): ShardRange {
    const { request, layout, rangeShards, responseBytes } = this.#query;
    const stored = storeRange(range);
    const cursors: RowCursor[] = [];
    try {
      for (const shard of rangeShards) {
        const freshness = { type: "linearizable", generation: layout.generationOf(shard) } as const;
        const scan = { range, storeRange: stored, keysOnly: false, freshness };
        cursors.push(this.#replica(shard).open(scan));
      }
      const roomBytes = Math.max(1, responseBytes - this.bytes);
      const maxBytes = Math.min(request.maxBytes || roomBytes, roomBytes);
      const limits = { limit: request.limit, maxBytes };
      const { rows, next } = fillPage(merged(cursors, range.reverse), this.#toRow, limits);
      this.#keep(rows);
      this.hasMore = next !== undefined;
      const covered = coveredBy({ entries: next ? [next] : [], isMore: this.hasMore }, range);
      this.#isSettled = cursors.every((cursor) => cursor.isSettled(covered));
      return covered;
    } finally {
      for (const cursor of cursors) cursor.close();
    }
  }

  #keep(rows: FetchedRow<Uint8Array>[]): void {
    for (const row of rows) this.#count(fetchedBytes(row));
    this.rows = rows;
  }

  readonly #toRow = ({ key, value }: FetchedRow<Uint8Array>): FetchedRow<Uint8Array> => {
    const { fetchPrefix } = this.#query.request;
    const length = (fetchPrefix?.length ?? 0) + value.length;
    if (fetchPrefix === undefined || length === 0 || length > MAX_KEY_BYTES) return { key, value };
    return { key, value, fetched: this.#get(Buffer.concat([fetchPrefix, value])).entry?.value };
  };

  #get(key: Uint8Array): Located<ReadEntry> {
    const { keyspace, layout } = this.#query;
    const shard = layout.shardOf(key);
    const read = this.#replica(shard).get(keyspace, key);
    if (read === undefined) throw DECLINED;
    this.#keys.push(key);
    return { shard, ...read };
  }

  #replica(shard: number): CurrentRows {
    const known = this.parts.get(shard);
    if (known !== undefined) return known.replica;
    const replica = this.#query.replicaOf(shard);
    this.parts.set(shard, { replica, revision: replica.revision });
    return replica;
  }

  #count(bytes: number): void {
    this.bytes += bytes;
    if (this.bytes > this.#query.responseBytes) throw DECLINED;
  }
}

function onlyKeyOf({ from, to }: KeySpan): Uint8Array | undefined {
  const isKey = from.length > 0 && from.length <= MAX_KEY_BYTES;
  const isNext = to.length === from.length + 1 && to[from.length] === 0;
  return isKey && isNext && from.every((byte, at) => byte === to[at]) ? from : undefined;
}

function* merged(cursors: readonly RowCursor[], reverse: boolean): Generator<TimedEntry> {
  const queue: RowCursor[] = [];
  const step = (cursor: RowCursor): void => {
    if ((cursor.step() ?? Infinity) > MAX_SCANNED_VALUE_BYTES) throw DECLINED;
    enqueue(queue, cursor, reverse);
  };
  cursors.forEach(step);
  for (let cursor = queue.pop(); cursor !== undefined; cursor = queue.pop()) {
    yield cursor.entry as TimedEntry;
    step(cursor);
  }
}
