/** Reads of the snapshots that this node holds, for itself and for its peers. */

import { ALL_SHARDS } from "../../model/call-trace.js";
import { takeMemory } from "../../model/memory-budget.js";
import type { RequestScope } from "../../model/request-scope.js";
import type { PeerCalls } from "../../peer/peer-calls.js";
import { GroupReader } from "../../routing/group-reader.js";
import { type FetchPage, type MergedPage, mergeScan } from "../../routing/merged-scan.js";
import { encodeCursor } from "../../routing/scan-range.js";
import { isViewLost } from "../../shard/cut/cut-types.js";
import type { CutView } from "../../shard/cut/cut-view.js";
import type { PageSize, ReadEntry, ShardPage, ShardRange } from "../../shard/shard-replica.js";
import {
  type KeysCall,
  LEASE_SNAPSHOT,
  type PageCall,
  READ_SNAPSHOT,
  RELEASE_SNAPSHOT,
  RENEW_SNAPSHOT,
  SCAN_SNAPSHOT,
} from "./snapshot-bodies.js";
import type { SnapshotLeases } from "./snapshot-leases.js";

const NOTHING = new Uint8Array(0);
const MIN_PAGE_BYTES = 2 * 1024;
/**
 * Keys are spread evenly over shards, so fetching slightly more than a shard's share avoids most
 * second fetches.
 */
const SPARE = { factor: 1.25, keys: 4 };
const FIRST_KEY: PageSize = { maxKeys: 1, maxBytes: MIN_PAGE_BYTES, keysOnly: true };

/**
 * Registers the handlers of the peer calls. It must be called once, before the transport starts.
 */
export function serveSnapshots(peers: Pick<PeerCalls, "serve">, leases: SnapshotLeases): void {
  peers.serve(LEASE_SNAPSHOT, (call) => leases.acquire(call));
  peers.serve(RENEW_SNAPSHOT, (id) => leases.renew(id));
  peers.serve(RELEASE_SNAPSHOT, (id) => leases.release(id));
  peers.serve(READ_SNAPSHOT, (call, scope) => {
    const step = scope.trace?.begin("store.read", call.keys[0]?.shard ?? ALL_SHARDS);
    try {
      return readKeys(leases, call, scope);
    } finally {
      step?.end();
    }
  });
  peers.serve(SCAN_SNAPSHOT, async (call, { timeoutMs, trace, reservation: stream }) => {
    const { entries, cursor } = await readPage(leases, call, { timeoutMs, trace, stream });
    return { type: "page", revisions: [], isMore: cursor.length > 0, entries } as const;
  });
}

/** Reads at least one key, and stops on reaching `maxBytes`. */
function readKeys(
  leases: SnapshotLeases,
  { id, keyspace, keys, maxBytes, keysOnly }: KeysCall,
  { memory }: RequestScope,
): ReadEntry[] {
  const shards = [...new Set(keys.map(({ shard }) => shard))];
  const views = new Map(leases.views(id, shards).map((view) => [view.shard, view]));
  const reads: ReadEntry[] = [];
  let bytes = 0;
  for (const { shard, key } of keys) {
    const read = (views.get(shard) as CutView).read(keyspace, [key])[0] as ReadEntry;
    const { entry } = read;
    if (entry !== undefined && !keysOnly) takeMemory(memory, entry.value.length);
    reads.push(entry && keysOnly ? { ...read, entry: { ...entry, value: NOTHING } } : read);
    bytes += entry?.value.length ?? 0;
    if (bytes >= maxBytes) break;
  }
  return reads;
}

/** @param page is divided among the shards */
export function localFetchers(
  leases: SnapshotLeases,
  { id, shards, page }: Omit<PageCall, "range">,
  { timeoutMs, signal, trace }: RequestScope,
): FetchPage[] {
  const share = shareOf(page, 1 / shards.length);
  return leases.views(id, shards).map((view) =>
    fetcherOf(share, async (range, size, memory) => {
      try {
        return await view.scan(range, size, { timeoutMs, signal, trace, memory });
      } catch (error) {
        // `views` throws an error that says why the snapshot was lost.
        if (isViewLost(error)) leases.views(id, [view.shard]);
        throw error;
      }
    }),
  );
}

export function fetcherOf(
  page: PageSize,
  fetch: (range: ShardRange, size: PageSize, memory: RequestScope["memory"]) => Promise<ShardPage>,
): FetchPage {
  return (range, { memory, isPeek = false }) => fetch(range, isPeek ? FIRST_KEY : page, memory);
}

/** Returns the page size for a fetch that covers the fraction `part` of a scan's shards. */
export function shareOf({ maxKeys, maxBytes, keysOnly }: PageSize, part: number): PageSize {
  return {
    maxKeys: Math.min(maxKeys, Math.ceil(maxKeys * part * SPARE.factor) + SPARE.keys),
    maxBytes: Math.max(MIN_PAGE_BYTES, Math.ceil(maxBytes * part)),
    keysOnly,
  };
}

/** Large values are reserved as parts of `scope.stream`. */
export async function mergePage(
  range: ShardRange | undefined,
  fetchers: readonly FetchPage[],
  { maxKeys: pageKeys, maxBytes: pageBytes }: PageSize,
  scope: RequestScope,
): Promise<MergedPage> {
  const onePage = { ...scope, isOnePage: true };
  const first = await mergeScan(range, fetchers, { limit: 0, pageKeys, pageBytes }, onePage).next();
  return first.value as MergedPage;
}

/**
 * One page of shards that this node holds. Large values are reserved as parts of `scope.stream`.
 */
export async function readPage(
  leases: SnapshotLeases,
  call: PageCall,
  scope: RequestScope,
): Promise<MergedPage> {
  const { id, shards, range, page } = call;
  const views = new Map(leases.views(id, shards).map((view) => [view.shard, view]));
  const group = {
    ...page,
    range,
    shards: shards.map((shard) => ({ shard, generation: 0, atLeast: 0 })),
    maxValueBytes: shareOf(page, 1 / shards.length).maxBytes,
    isStale: false,
    maxStalenessMs: 0,
    isConfirmed: true,
  };
  const reader = new GroupReader({ replica: (shard) => views.get(shard) });
  const rows = await reader.read(group, scope, scope.stream?.budget);
  // The combined read declines large values, long runs of expired keys and errors. Fall back to
  // merging a page from each shard.
  if (rows.type === "declined") {
    return mergePage(range, localFetchers(leases, call, scope), page, scope);
  }
  const last = rows.isMore ? rows.entries.at(-1) : undefined;
  return { entries: rows.entries, cursor: last ? encodeCursor(last.key, range.reverse) : NOTHING };
}
