/** Reads keys and pages from the current state of a shard's replica. */

import { fromStoreKey, toMapKey, toStoreKey } from "../model/kv/keyspace.js";
import { KvError } from "../model/kv/kv-error.js";
import { type ScanEntry, toRevision } from "../model/kv/requests.js";
import { noMemory, type ReadMemory } from "../model/memory-budget.js";
import { isDamage, namingKey } from "./replica-errors.js";
import type { ShardMachine } from "./shard-machine.js";
import type { PageSize, ReadEntry, ShardPage, ShardRange } from "./shard-replica.js";
import { storeRange } from "./state/buffered-store.js";
import { decodeStoredRecord, liveEntry } from "./state/stored-record.js";
import type { KeyRange, StoreReader } from "./store/shard-store.js";
import { isLoss, isViewClosed } from "./store/store-errors.js";

/** `holds`, the keys that `take` calls have reserved, is needed only for pages with `freeOnly`. */
type Readable = Pick<ShardMachine, "db" | "nowMs" | "revision"> &
  Partial<Pick<ShardMachine, "holds">>;

const NOTHING = new Uint8Array(0);
/** An upper bound on the bytes that an entry adds to a page in addition to its key and value. */
const ENTRY_OVERHEAD_BYTES = 32;
/** `readPage` yields to the event loop after each slice of this many entries or bytes. */
const SLICE_ENTRIES = 256;
const SLICE_BYTES = 512 * 1024;
const LARGE_BYTES = 128 * 1024;

/**
 * Reads keys as of one moment. It stops before the first value for which there is no memory.
 * @param atMs the shard's clock, for remaining times to live
 */
export function readKeys(
  machine: Readable,
  keyspace: number,
  keys: readonly Uint8Array[],
  atMs: number = machine.nowMs,
  memory?: ReadMemory,
): ReadEntry[] {
  const { db } = machine;
  const nowMs = Math.max(machine.nowMs, atMs);
  const shardRevision = toRevision(machine.revision);
  const entries: ReadEntry[] = [];
  for (const key of keys) {
    if (memory?.defers?.(entries.length) === true) break;
    const entry = liveEntry(storedUnder(db, toStoreKey(keyspace, key)), machine.nowMs);
    if (entry !== undefined && memory?.take(entry.value.length, entries.length) === false) break;
    entries.push({ entry, nowMs, shardRevision });
  }
  return entries;
}

function storedUnder(db: StoreReader, storeKey: Uint8Array): Uint8Array | undefined {
  try {
    return db.getSync(storeKey);
  } catch (error) {
    throw namingKey(error, storeKey);
  }
}

/**
 * Reads one page of a range from a single state of the shard.
 * @param pause is awaited between two slices of a long page
 * @param atMs the shard's time, which decides whether a key is still held by a `take`
 * @param page the size limits. A value that exceeds `maxBytes` is charged to `page.memory`.
 * @throws KvError `OVERLOADED` if the state was replaced or overwritten too fast during the read, or if
 *   there is no memory for the first value
 */
export async function readPage(
  machine: Readable,
  range: ShardRange,
  page: PageSize & { readonly memory?: ReadMemory | undefined },
  pause: () => Promise<void>,
  atMs: number = machine.nowMs,
): Promise<ShardPage> {
  const { memory } = page;
  const { db, nowMs } = machine;
  const shardRevision = toRevision(machine.revision);
  const entries: ScanEntry[] = [];
  let bytes = 0;
  let slice = { entries: 0, bytes: 0 };
  const options = storeRange(range);
  let last: Uint8Array | undefined;
  try {
    const records =
      page.freeOnly === true ? freeRecords(machine, range, atMs) : db.entriesSync(options);
    for (const { key: storeKey, value: stored } of records) {
      last = storeKey;
      slice.entries += 1;
      slice.bytes += stored.length;
      const { value, revision, expiresAtMs } = decodeStoredRecord(stored);
      if (expiresAtMs === undefined || expiresAtMs > nowMs) {
        if (entries.length >= page.maxKeys || (bytes >= page.maxBytes && entries.length > 0)) {
          return { entries, isMore: true, nowMs, shardRevision };
        }
        const isLarge = !page.keysOnly && value.length > page.maxBytes;
        if (isLarge && memory?.take(value.length) === false) {
          if (entries.length === 0) throw noMemory();
          return { entries, isMore: true, nowMs, shardRevision };
        }
        const key = fromStoreKey(storeKey);
        entries.push({ key, value: page.keysOnly ? NOTHING : value, revision, expiresAtMs });
        bytes += key.length + (page.keysOnly ? 0 : value.length) + ENTRY_OVERHEAD_BYTES;
        if (page.isCount === true) bytes += value.length / 16;
      }
      // Looking for a further key would read another value, probably as large.
      if (stored.length >= LARGE_BYTES && bytes >= page.maxBytes && entries.length > 0) {
        return { entries, isMore: true, nowMs, shardRevision };
      }
      if (slice.entries < SLICE_ENTRIES && slice.bytes < SLICE_BYTES) continue;
      slice = { entries: 0, bytes: 0 };
      await pause();
    }
  } catch (error) {
    const failure = toPageError(error, () => keyBehind(db, options, last));
    // The entries before a damaged value are sound, and another replica can continue from there.
    if (!isDamage(failure) || entries.length === 0) throw failure;
    return { entries, isMore: true, nowMs, shardRevision };
  }
  return { entries, isMore: false, nowMs, shardRevision };
}

/**
 * Counts the first keys of an ascending range in the index, and returns only the last one as an entry.
 * The index must list only live keys of the range.
 * @returns undefined if the index cannot answer at once
 */
export function countPage(
  machine: Readable,
  range: ShardRange,
  maxKeys: number,
): ShardPage | undefined {
  const { db, nowMs } = machine;
  const { gt, gte, lt } = storeRange(range);
  if (lt === undefined) return undefined;
  const from = gt === undefined ? toMapKey(gte as Uint8Array) : `${toMapKey(gt)}\0`;
  const part = { head: "", from, to: toMapKey(lt), passes: true };
  const counted = db.probe?.({ ...part, limit: maxKeys }, false);
  if (counted === undefined) return undefined;
  const isMore = counted.count === maxKeys;
  const page = { isMore, nowMs, shardRevision: toRevision(machine.revision) };
  if (counted.count === 0) return { ...page, entries: [] };
  const last = (isMore ? counted : db.probe?.({ ...part, limit: 1 }, true))?.tails[0];
  if (last === undefined) return undefined;
  const key = fromStoreKey(Buffer.from(last, "latin1"));
  const entry = { key, value: NOTHING, revision: toRevision(0), expiresAtMs: undefined };
  return { ...page, entries: [entry], passed: counted.count - 1 };
}

/** Yields the records that no `take` holds. They are read lazily, so they may span several states. */
function* freeRecords(machine: Readable, range: ShardRange, atMs: number) {
  for (const key of machine.holds?.freeKeys(range, Math.max(machine.nowMs, atMs)) ?? []) {
    const value = storedUnder(machine.db, key);
    if (value !== undefined) yield { key, value };
  }
}

/** Returns the key after `last` in scan order, which is the key at which a failed scan stopped. */
function keyBehind(db: StoreReader, options: KeyRange, last: Uint8Array | undefined) {
  const { gt: _gt, gte: _gte, lt: _lt, ...rest } = options;
  const { reverse, lt } = options;
  const behind = reverse === true ? { ...options, lt: last } : { ...rest, lt, gt: last };
  for (const key of db.keysSync(last === undefined ? options : behind)) return key;
  return undefined;
}

function toPageError(error: unknown, stoppedAt: () => Uint8Array | undefined): unknown {
  if (isLoss(error)) {
    const key = stoppedAt();
    return key === undefined ? error : namingKey(error, key);
  }
  if (!isViewClosed(error)) return error;
  const message = "the shard's state was replaced while it was read; scan again";
  return new KvError({ code: "OVERLOADED", message }, { cause: error });
}
