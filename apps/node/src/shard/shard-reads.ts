/** Reads keys and pages from the current state of a shard's replica. */

import { fromStoreKey, toStoreKey } from "../model/kv/keyspace.js";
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

/** Only pages of free keys need the holds. */
type Readable = Pick<ShardMachine, "db" | "nowMs" | "revision"> &
  Partial<Pick<ShardMachine, "holds">>;

const NOTHING = new Uint8Array(0);
/** Bytes that an entry takes in a page beside its key and value; an upper bound. */
const ENTRY_OVERHEAD_BYTES = 32;
/** After this many entries or bytes, it yields to the event loop. */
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
 * A page of a range, from one state of the shard.
 * @param pause between two slices of a long page
 * @param atMs the shard's clock, for the ends of holds
 * @param page its memory is taken for a value that is larger than the page, and so ends it
 * @throws KvError `OVERLOADED` when the state was replaced, or overwritten too fast, meanwhile, or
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
        if (page.boundsReads === true) bytes += value.length / 16;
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

/** The records that are not held. Each is read when it is reached, so they are not of one state. */
function* freeRecords(machine: Readable, range: ShardRange, atMs: number) {
  for (const key of machine.holds?.freeKeys(range, Math.max(machine.nowMs, atMs)) ?? []) {
    const value = storedUnder(machine.db, key);
    if (value !== undefined) yield { key, value };
  }
}

/** The key at which a scan came to a stop. */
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
