/** Takes, deletes and scans ranges. The answers are bounded as those of a node are. */

import {
  boundedPage,
  fetchedBytes,
  fillPage,
  fromEntry,
  type KeySelection,
  type KeySpan,
  type Probe,
  probeNames,
  readSelection,
  selectKeysSync,
  spanOf,
  toLatin1,
} from "@titan/kv-common";
import type {
  DeleteRangeRequest,
  DeleteRangeResponse,
  FetchedPage,
  FetchedRow,
  KeyValue,
  ScanAndFetch,
  ScanRequest,
  ScanResponse,
  TakeRequest,
  TakeResponse,
} from "@titan/proto";
import { keyAfter, NO_BYTES } from "../model/keys.js";
import type { FrozenTable, StoredEntry } from "./key-table.js";
import { readVersions } from "./memory-quorum.js";
import type { MemoryState } from "./memory-store.js";
import { checkTtl, invalidField } from "./refusal.js";

const MAX_TAKE_KEYS = 1000;
const MAX_TAKE_BYTES = 1024 * 1024;
const ENTRY_OVERHEAD_BYTES = 32;
const DELETED_AT_ONCE = 1000;
/** Pages have the default limits of a node. */
export const PAGE_KEYS = 1000;
export const PAGE_BYTES = 64 * 1024;

type Readable = Pick<FrozenTable, "get" | "within">;

export function take(state: MemoryState, request: TakeRequest): TakeResponse {
  const { store, keyspaces, limits } = state;
  const { limit, holdMs, writeId } = request;
  const { number } = keyspaces.get(request.keyspace);
  if (limit > MAX_TAKE_KEYS) throw invalidField("limit", `${limit} is more than ${MAX_TAKE_KEYS}`);
  checkTtl(holdMs, "hold_ms");
  const span = spanOf(request.range);
  if (span === undefined) return { entries: [] };
  const table = store.table(number);
  const nowMs = store.nowMs();
  const run = (): readonly StoredEntry[] => {
    const entries: StoredEntry[] = [];
    let roomBytes = Math.min(MAX_TAKE_BYTES, limits.maxResponseBytes);
    for (const entry of table.within(span, request.reverse, nowMs)) {
      roomBytes -= entry.key.length + entry.value.length + ENTRY_OVERHEAD_BYTES;
      if (entries.length > 0 && (roomBytes < 0 || entries.length >= limit)) break;
      entries.push(entry);
    }
    if (holdMs === 0) store.removeAll(number, entries);
    else for (const entry of entries) table.hold(entry.key, nowMs + holdMs);
    return entries;
  };
  // All shards change synchronously here, so one of them can remember the whole answer for a retry.
  const taken = store.sessions.once(store.shardOf(span.from).number, writeId, run);
  return { entries: taken.map((entry) => fromEntry(entry.key, entry, nowMs)) };
}

/** The cursor is the last key that was deleted. */
export function deleteRange(
  { store, keyspaces }: MemoryState,
  { range, cursor, keyspace }: DeleteRangeRequest,
): DeleteRangeResponse {
  const { number } = keyspaces.get(keyspace);
  const span = spanOf(range);
  if (span === undefined) return { deleted: 0, cursor: NO_BYTES };
  const rest = restOf(span, cursor, false);
  const entries: StoredEntry[] = [];
  for (const entry of store.table(number).within(rest, false)) {
    entries.push(entry);
    if (entries.length === DELETED_AT_ONCE) break;
  }
  store.removeAll(number, entries);
  return { deleted: entries.length, cursor: entries[DELETED_AT_ONCE - 1]?.key ?? NO_BYTES };
}

/** Reads the page after the request's cursor. The last page has no cursor. */
export function scanPage({ store, keyspaces }: MemoryState, request: ScanRequest): ScanResponse {
  const { cursor, limit } = request;
  const { number } = keyspaces.get(request.keyspace);
  const span = spanOf(request.range);
  if (span === undefined) return { entries: [], cursor: NO_BYTES };
  const rest = restOf(span, cursor, request.reverse);
  const most = Math.min(limit || PAGE_KEYS, request.pageSize || PAGE_KEYS);
  const nowMs = store.nowMs();
  const all = store.table(number).within(rest, request.reverse);
  return pageOf(all, { ...request, pageSize: most }, (stored) =>
    stored.siblings
      ? readVersions(store, number, stored.key, request.quorum)
      : fromEntry(stored.key, stored, nowMs),
  );
}

/** @returns undefined if not even one row fits into `roomBytes`, or `wholeRange` cannot be met */
export function fetchPage(
  table: Readable,
  scan: ScanAndFetch,
  roomBytes: number,
): FetchedPage | undefined {
  const { range, reverse, limit, maxBytes, fetchPrefix, keysOnly, wholeRange } = scan;
  if (keysOnly && fetchPrefix !== undefined)
    throw invalidField("scan.keys_only", "cannot be combined with fetch_prefix");
  const span = spanOf(range);
  const toRow = ({ key, value }: StoredEntry): FetchedRow => ({
    key,
    value: keysOnly ? NO_BYTES : value,
    fetched: fetchPrefix && table.get(Buffer.concat([fetchPrefix, value]))?.value,
  });
  const limits = { limit, maxBytes: Math.max(1, Math.min(maxBytes || roomBytes, roomBytes)) };
  const selected =
    scan.selection && select(table, scan, readSelection(scan.selection, span, invalidField));
  const entries = selected?.entries ?? (span ? table.within(span, reverse) : []);
  const { rows, next } = fillPage(entries, toRow, limits);
  if (rows[0] !== undefined && fetchedBytes(rows[0]) > roomBytes) return undefined;
  if (wholeRange && next !== undefined) return undefined;
  return {
    rows,
    hasMore: next !== undefined,
    skipped: selected?.skipped,
    next: selected && next?.key,
  };
}

function select(
  table: Readable,
  scan: ScanAndFetch,
  selection: KeySelection,
): { skipped: number; entries: StoredEntry[] } {
  const { reverse } = scan;
  const bytesOf = (name: string): Uint8Array => Uint8Array.from(name, (one) => one.charCodeAt(0));
  function* namesIn({ head, from, to }: Probe): Generator<string> {
    const span = { from: bytesOf(head + from), to: bytesOf(head + to) };
    if (from < to) for (const { key } of table.within(span, reverse)) yield toLatin1(key);
  }
  const options = { reverse, limit: boundedPage(scan).limit + 1 };
  const { skipped, keys } = selectKeysSync(selection, options, (probe) =>
    probeNames(namesIn(probe), probe),
  );
  return {
    skipped,
    entries: keys.flatMap(({ head, tail }) => table.get(bytesOf(head + tail)) ?? []),
  };
}

/** A `pageSize` of 0 means the default. */
export function pageOf(
  all: Iterable<StoredEntry>,
  { pageSize, keysOnly }: Pick<ScanRequest, "pageSize" | "keysOnly">,
  convert: (stored: StoredEntry) => KeyValue,
): ScanResponse {
  const most = Math.min(pageSize || PAGE_KEYS, PAGE_KEYS);
  const entries: KeyValue[] = [];
  let bytes = 0;
  for (const stored of all) {
    const last = entries.at(-1);
    const isFull = entries.length >= most || bytes >= PAGE_BYTES;
    if (last !== undefined && isFull) return { entries, cursor: last.key };
    const entry = convert(stored);
    if (keysOnly) entry.value = NO_BYTES;
    entries.push(entry);
    for (const { value } of entry.versions?.siblings ?? []) bytes += value.length;
    bytes += entry.key.length + entry.value.length + ENTRY_OVERHEAD_BYTES;
  }
  return { entries, cursor: NO_BYTES };
}

export function restOf(span: KeySpan, cursor: Uint8Array, isReverse: boolean): KeySpan {
  if (cursor.length === 0) return span;
  return isReverse ? { ...span, to: cursor } : { ...span, from: keyAfter(cursor) };
}
