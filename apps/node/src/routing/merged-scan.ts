/** Fetches the pages of a range from all shards in parallel, and merges them in key order. */
import type { ScanEntry } from "../model/kv/requests.js";
import type { Versions } from "../model/kv/versions.js";
import type { Reservation } from "../model/memory-budget.js";
import type { RequestScope } from "../model/request-scope.js";
import type { ShardRange } from "../shard/shard-replica.js";
import { enqueue } from "./key-order.js";
import { type FetchPage, ShardCursor } from "./scan-cursor.js";
import { encodeCursor } from "./scan-range.js";

export type { FetchPage };

/** An entry, with the time on its shard's clock when it was read. */
export interface MergedEntry extends ScanEntry {
  readonly nowMs: number;
  /** Present in a quorum keyspace. */
  readonly versions?: Versions;
}

export interface MergedPage {
  /** Empty when the range holds no further key. */
  readonly cursor: Uint8Array;
  readonly entries: readonly MergedEntry[];
  /** Replaces the entries if the shards have counted them. */
  readonly count?: number;
}

const NOTHING = new Uint8Array(0);
/** An upper bound on the bytes that an entry adds to a page in addition to its key and value. */
export const ENTRY_OVERHEAD_BYTES = 32;

/**
 * Yields at least one page, which may be empty. A page ends at `pageKeys` keys or on reaching
 * `pageBytes`. The last one has no cursor, unless it ends at the request's limit.
 * @param range undefined when no key can be in it
 */
export async function* mergeScan(
  range: ShardRange | undefined,
  fetchers: readonly FetchPage[],
  { limit, pageKeys, pageBytes }: Readonly<Record<"limit" | "pageKeys" | "pageBytes", number>>,
  scope: RequestScope = { timeoutMs: Infinity },
): AsyncGenerator<MergedPage, void, undefined> {
  const reverse = range?.reverse === true;
  const demand = { left: limit > 0 ? limit : Infinity, cursors: fetchers.length };
  const cursors =
    range === undefined
      ? []
      : fetchers.map((fetch) => new ShardCursor(range, fetch, scope, demand));
  const queue: ShardCursor[] = [];
  let entries: MergedEntry[] = [];
  let bytes = 0;
  /** The memory of `entries`. */
  const used: Reservation[] = [];
  const releaseUsed = (): void => {
    for (const memory of used.splice(0)) memory.release();
  };
  const releaseAll = (): void => {
    releaseUsed();
    for (const cursor of cursors) cursor.unload();
  };
  // Release these cursors' memory on a failure, since the scan may continue with new cursors.
  const abandon = (error: unknown): never => {
    releaseUsed();
    for (const cursor of cursors) cursor.close();
    throw error;
  };
  await Promise.all(cursors.map((cursor) => cursor.fill())).catch(abandon);
  for (const cursor of cursors) enqueue(queue, cursor, reverse);
  for (let cursor = queue.pop(); cursor !== undefined; cursor = queue.pop()) {
    // A page is yielded only once a further key is known, so that the last page can be marked as
    // the last.
    if (entries.length >= pageKeys || bytes >= pageBytes || demand.left === 0) {
      yield { entries, cursor: encodeCursor((entries.at(-1) as MergedEntry).key, reverse) };
      if (demand.left === 0 || scope.isOnePage === true) return;
      entries = [];
      bytes = 0;
      releaseUsed();
      // Yield to the event loop, since a long scan of local shards would otherwise block all other
      // work.
      await new Promise((resolve) => setImmediate(resolve));
    }
    if (cursor.lacksValue) await cursor.load(releaseAll).catch(abandon);
    else {
      // If only one source is left, its entries can be taken in bulk, without merging.
      const before = entries.length;
      const keys = queue.length > 0 ? 1 : Math.min(pageKeys - before, demand.left);
      bytes += takeRun(cursor, keys, pageBytes - bytes, entries, used);
      demand.left -= entries.length - before;
    }
    if (cursor.isWaiting) {
      const isFull = entries.length >= pageKeys || bytes >= pageBytes;
      // If only one page is wanted, do not fetch just to find a further key, since the result would
      // be discarded.
      if (isFull && scope.isOnePage === true && demand.left > 0) {
        queue.push(cursor);
        continue;
      }
      await cursor.fill().catch(abandon);
    }
    enqueue(queue, cursor, reverse);
  }
  yield { entries, cursor: NOTHING };
}

/** Moves entries to `page` until a bound is reached or the cursor has none. @returns their bytes */
function takeRun(
  cursor: ShardCursor,
  maxKeys: number,
  maxBytes: number,
  page: MergedEntry[],
  used: Reservation[],
): number {
  let bytes = 0;
  for (let keys = 0; keys < maxKeys && bytes < maxBytes; keys += 1) {
    const { entry } = cursor;
    if (entry === undefined) break;
    page.push("nowMs" in entry ? (entry as MergedEntry) : withTime(entry, cursor.nowMs));
    bytes += entry.key.length + valueBytesOf(entry) + ENTRY_OVERHEAD_BYTES;
    const memory = cursor.advance();
    if (memory !== undefined) used.push(memory);
  }
  return bytes;
}

/** An entry of a quorum keyspace holds all siblings, of which `value` is only the newest. */
function valueBytesOf({ value, versions }: Pick<MergedEntry, "value" | "versions">): number {
  if (versions === undefined) return value.length;
  return versions.siblings.reduce((sum, sibling) => sum + sibling.value.length, 0);
}

function withTime(entry: ScanEntry & Pick<MergedEntry, "versions">, nowMs: number): MergedEntry {
  if (entry.versions !== undefined) return { ...entry, nowMs };
  const { key, value, revision, expiresAtMs } = entry;
  return { key, value, revision, expiresAtMs, nowMs };
}
