/** The test server's snapshots, with the leases and default limits of a node. */

import { randomBytes } from "node:crypto";
import { fromEntry, fromRead, type KeySpan, spanOf } from "@titan/kv-common";
import type {
  GetManyRequest,
  GetManyResponse,
  GetResponse,
  OpenSnapshotRequest,
  OpenSnapshotResponse,
  ReadSnapshotRequest,
  ReadSnapshotResponse,
  ScanSnapshotRequest,
  ScanSnapshotResponse,
  SnapshotCount,
  SnapshotCountRequest,
} from "@titan/proto";
import { NO_BYTES, toLatin1 } from "../model/keys.js";
import type { FrozenTable } from "./key-table.js";
import type { MemoryKeyspace, MemoryKeyspaces } from "./memory-keyspaces.js";
import { needsConsensus } from "./memory-quorum.js";
import { fetchPage, PAGE_BYTES, PAGE_KEYS, pageOf, restOf } from "./memory-ranges.js";
import type { MemoryStore } from "./memory-store.js";
import { checkKey, invalidField, Refusal, type RequestLimits } from "./refusal.js";

const LEASE_MS = 30_000;
const MAX_AGE_MS = 3_600_000;
/**
 * The most open snapshots. Up to {@link PER_INSTANT} snapshots of the same revisions count as one.
 */
const MAX_OPEN = 64;
const PER_INSTANT = 64;
const TOTAL_BYTES = 4;

interface Lease {
  readonly tables: ReadonlyMap<number, FrozenTable>;
  readonly revisions: readonly number[];
  /** The same for all leases that show the same revisions. */
  readonly instant: string;
  readonly takenAtMs: number;
  renewedMs: number;
}

export class MemorySnapshots {
  readonly #store: MemoryStore;
  readonly #keyspaces: MemoryKeyspaces;
  readonly #leases = new Map<string, Lease>();

  constructor(store: MemoryStore, keyspaces: MemoryKeyspaces) {
    this.#store = store;
    this.#keyspaces = keyspaces;
  }

  open({ keyspace }: OpenSnapshotRequest): OpenSnapshotResponse {
    if (keyspace !== undefined) this.#raftKeyspace(keyspace);
    for (const [id, lease] of this.#leases) if (this.#whyEnded(lease)) this.#end(id);
    const revisions = this.#store.shards.map(({ revision }) => revision);
    const instant = revisions.join();
    const counts = new Map<string, number>();
    for (const { instant: at } of this.#leases.values()) counts.set(at, (counts.get(at) ?? 0) + 1);
    const sharing = counts.get(instant) ?? 0;
    const open = [...counts.values()].reduce((sum, n) => sum + Math.ceil(n / PER_INSTANT), 0);
    if (open >= MAX_OPEN && sharing % PER_INSTANT === 0) {
      const message = "too many snapshots are open: release those that are no longer read";
      throw new Refusal("QUOTA_EXCEEDED", message, { snapshot: "limit", limit: String(MAX_OPEN) });
    }
    const tables = new Map(
      this.#keyspaces.list().map(({ number }) => [number, this.#store.table(number).freeze()]),
    );
    const snapshotId = randomBytes(16);
    const takenAtMs = this.#store.nowMs();
    const lease = { tables, revisions, instant, takenAtMs, renewedMs: takenAtMs };
    this.#leases.set(toLatin1(snapshotId), lease);
    return {
      snapshotId,
      leaseMs: LEASE_MS,
      maxAgeMs: MAX_AGE_MS,
      takenAtMs,
      revisions: revisions.map((revision, shard) => ({ shard, revision })),
    };
  }

  renew(snapshotId: Uint8Array): void {
    this.#lease(snapshotId).renewedMs = this.#store.nowMs();
  }

  release(snapshotId: Uint8Array): void {
    this.#end(toLatin1(snapshotId));
  }

  clear(): void {
    for (const id of this.#leases.keys()) this.#end(id);
  }

  read(request: ReadSnapshotRequest, limits: RequestLimits): ReadSnapshotResponse {
    const { table, revisions, takenAtMs: nowMs } = this.#tableOf(request);
    const keys = request.keys.slice(0, PAGE_KEYS);
    for (const key of keys) checkKey(key, limits);
    const results: GetResponse[] = [];
    let bytes = 0;
    for (const key of keys) {
      const shard = this.#store.shardOf(key).number;
      const found = fromRead(table.get(key), {
        shard,
        shardRevision: revisions[shard] ?? 0,
        nowMs,
      });
      results.push(request.keysOnly ? { ...found, value: NO_BYTES } : found);
      bytes += request.keysOnly ? 0 : found.value.length;
      if (bytes >= PAGE_BYTES) break;
    }
    return { results };
  }

  scan(request: ScanSnapshotRequest, limits: RequestLimits): ScanSnapshotResponse {
    if (request.fetch !== undefined)
      return {
        entries: [],
        cursor: NO_BYTES,
        fetched: this.#fetch(request, request.fetch, limits),
      };
    const { cursor, reverse } = request;
    const { table, takenAtMs } = this.#tableOf(request);
    const span = spanOf(request.range);
    if (request.count !== undefined)
      return { entries: [], cursor: NO_BYTES, counted: countStep(table, span, request.count) };
    const stored = span === undefined ? [] : table.within(restOf(span, cursor, reverse), reverse);
    return pageOf(stored, request, (one) => fromEntry(one.key, one, takenAtMs));
  }

  #fetch(
    request: ScanSnapshotRequest,
    { gets, ranges, scan }: GetManyRequest,
    limits: RequestLimits,
  ): GetManyResponse {
    if (scan?.selection === undefined) throw invalidField("fetch", "needs a scan with a selection");
    if (ranges.length > 0) throw invalidField("scan", "cannot be combined with ranges");
    const keys = gets.map(({ key }) => key);
    const { results } = this.read({ ...request, keys, keysOnly: false }, limits);
    const usedBytes = results.reduce((sum, { value }) => sum + value.length, 0);
    const page = fetchPage(this.#tableOf(request).table, scan, limits.maxResponseBytes - usedBytes);
    const isWhole = page !== undefined && results.length === keys.length;
    return isWhole ? { results, rangesDiffer: false, page } : { results: [], rangesDiffer: true };
  }

  #tableOf({ snapshotId, keyspace }: Pick<ReadSnapshotRequest, "snapshotId" | "keyspace">) {
    const { name, number } = this.#raftKeyspace(keyspace);
    const lease = this.#lease(snapshotId);
    const table = lease.tables.get(number);
    if (table !== undefined) return { ...lease, table };
    const message = `keyspace "${name}" was created after the snapshot was taken`;
    throw new Refusal("KEYSPACE_UNKNOWN", message, { keyspace: name });
  }

  #raftKeyspace(name: string): MemoryKeyspace {
    const keyspace = this.#keyspaces.get(name);
    if (keyspace.quorum !== undefined) throw needsConsensus("a snapshot", keyspace);
    return keyspace;
  }

  #lease(snapshotId: Uint8Array): Lease {
    const lease = this.#leases.get(toLatin1(snapshotId));
    const why = lease === undefined ? "it has ended" : this.#whyEnded(lease);
    if (lease !== undefined && why === undefined) return lease;
    this.release(snapshotId);
    const message = `the snapshot can no longer be read: ${why}; take a new one`;
    throw new Refusal("CLUSTER_STATE", message, { snapshot: "lost" });
  }

  #whyEnded({ takenAtMs, renewedMs }: Lease): string | undefined {
    const nowMs = this.#store.nowMs();
    if (nowMs - takenAtMs >= MAX_AGE_MS) return "it is older than an hour";
    return nowMs - renewedMs >= LEASE_MS
      ? `it was not renewed for ${LEASE_MS / 1_000} s`
      : undefined;
  }

  #end(id: string): void {
    for (const table of this.#leases.get(id)?.tables.values() ?? []) table.release();
    this.#leases.delete(id);
  }
}

/** Counts one page of keys. The cursor has the total so far, and then the last key. */
function countStep(
  table: FrozenTable,
  span: KeySpan | undefined,
  { limit, cursor }: SnapshotCountRequest,
): SnapshotCount {
  if (span === undefined) return { keys: 0, cursor: NO_BYTES };
  if (cursor.length > 0 && cursor.length <= TOTAL_BYTES)
    throw invalidField("count.cursor", "was not issued for this count");
  let keys = cursor.length === 0 ? 0 : Buffer.from(cursor).readUInt32BE();
  for (const { key } of table.within(restOf(span, cursor.subarray(TOTAL_BYTES), false), false)) {
    keys += 1;
    if (keys === limit) break;
    if (keys % PAGE_KEYS !== 0) continue;
    const next = Buffer.concat([Buffer.alloc(TOTAL_BYTES), key]);
    next.writeUInt32BE(keys);
    return { keys: 0, cursor: next };
  }
  return { keys, cursor: NO_BYTES };
}
