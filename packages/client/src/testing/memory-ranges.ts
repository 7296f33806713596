/** Takes and range deletions, whose answers are bounded as those of a node are. */
import type {
  DeleteRangeRequest,
  DeleteRangeResponse,
  TakeRequest,
  TakeResponse,
} from "@titan/proto";
import { keyBehind, spanOf } from "./key-range.js";
import type { StoredEntry } from "./key-table.js";
import { toKeyValue } from "./key-values.js";
import type { MemoryState } from "./memory-writes.js";
import { invalidField } from "./refusal.js";
import { checkTtl } from "./request-limits.js";

const MAX_TAKE_KEYS = 1000;
const MAX_TAKE_BYTES = 1024 * 1024;
const ENTRY_OVERHEAD_BYTES = 32;
const DELETED_AT_ONCE = 1000;
const NO_BYTES = new Uint8Array(0);

export function take(
  { store, keyspaces, limits }: MemoryState,
  request: TakeRequest,
): TakeResponse {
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
    for (const entry of table.within(span, request.reverse)) {
      if (entry.heldUntilMs !== undefined && entry.heldUntilMs > nowMs) continue;
      roomBytes -= entry.key.length + entry.value.length + ENTRY_OVERHEAD_BYTES;
      if (entries.length > 0 && (roomBytes < 0 || entries.length >= limit)) break;
      entries.push(entry);
    }
    if (holdMs === 0) store.removeAll(number, entries);
    else for (const entry of entries) table.set({ ...entry, heldUntilMs: nowMs + holdMs });
    return entries;
  };
  // All shards change in the same turn here, so one of them can remember the whole answer.
  const { sessions } = store.shardOf(span.from);
  const taken = writeId === undefined ? run() : sessions.once(writeId, run);
  return { entries: taken.map((entry) => toKeyValue(entry, nowMs)) };
}

/** The cursor is the last key that was deleted. */
export function deleteRange(
  { store, keyspaces }: MemoryState,
  { range, cursor, keyspace }: DeleteRangeRequest,
): DeleteRangeResponse {
  const { number } = keyspaces.get(keyspace);
  const span = spanOf(range);
  if (span === undefined) return { deleted: 0, cursor: NO_BYTES };
  const rest = cursor.length === 0 ? span : { ...span, from: keyBehind(cursor) };
  const entries: StoredEntry[] = [];
  for (const entry of store.table(number).within(rest, false)) {
    entries.push(entry);
    if (entries.length === DELETED_AT_ONCE) break;
  }
  store.removeAll(number, entries);
  return { deleted: entries.length, cursor: entries[DELETED_AT_ONCE - 1]?.key ?? NO_BYTES };
}
