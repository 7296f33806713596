/**
 * Plans a `take`, which removes or reserves the first keys of a range, across several shards (see
 * `take.ts`). It merges the shards' first *free* (unreserved) keys to find each shard's *share*: how
 * many keys and bytes that shard should contribute.
 */

import { heldBytes } from "../model/kv/limits.js";
import type { ShardLayout } from "../model/map/shard-layout.js";
import type { ShardTake, TakeShare } from "../shard/commands/range-commands.js";
import type { ShardRange } from "../shard/shard-replica.js";
import type { Coordinator } from "./coordinator.js";
import { behind } from "./scan-range.js";

/** A shard with its free entries that were read but not planned yet, and its share so far. */
interface Source {
  readonly shard: number;
  entries: { readonly key: Uint8Array; readonly bytes: number; readonly isLock: boolean }[];
  unread: ShardRange | undefined;
  limit: number;
  bytes: number;
}

/** Twice a shard's even share is read at once, which avoids most second reads. */
const READ_AHEAD = 2;
/** The maximum number of parallel reads, since each may return a value of the largest size. */
const PARALLEL_READS = 16;

/**
 * Works out how many of the range's first free keys each shard has, without writing anything.
 * @returns every shard that has a free key, ordered by its next unplanned key; or undefined if an
 *   overdue transaction has locked the first key
 */
export async function planTake(
  coordinator: Coordinator,
  { range, limit, maxBytes, stopsAtLock = false }: ShardTake,
  layout: ShardLayout,
  shards: readonly number[],
): Promise<readonly TakeShare[] | undefined> {
  const partOf = (all: number): number => Math.ceil((READ_AHEAD * all) / shards.length);
  const page = { maxKeys: partOf(limit), maxBytes: partOf(maxBytes), keysOnly: false };
  const fill = async (source: Source): Promise<Source> => {
    if (source.entries.length > 0 || source.unread === undefined) return source;
    const size = { ...page, freeOnly: true, stopsAtLock };
    const { shard, unread } = source;
    const read = await coordinator.read(shard, layout.generationOf(shard), unread, size);
    const last = read.entries.at(-1);
    // Copy the keys. Views would keep the values in memory, although only their sizes are needed.
    source.entries = read.entries.map((one) => ({
      key: Buffer.from(one.key),
      bytes: heldBytes(one),
      isLock: one.revision === 0,
    }));
    source.unread =
      read.isMore && last !== undefined ? behind(range, Buffer.from(last.key)) : undefined;
    return source;
  };
  const sources: Source[] = [];
  for (let at = 0; at < shards.length; at += PARALLEL_READS) {
    const reads = shards
      .slice(at, at + PARALLEL_READS)
      .map((shard) => fill({ shard, entries: [], unread: range, limit: 0, bytes: 0 }));
    sources.push(...(await Promise.all(reads)).filter(({ entries }) => entries.length > 0));
    coordinator.deadline.memory?.reuse?.();
  }
  const byNextKey = ({ entries: [a] }: Source, { entries: [b] }: Source): number => {
    if (a === undefined || b === undefined) return Number(!a) - Number(!b);
    return Buffer.compare(a.key, b.key) * (range.reverse ? -1 : 1);
  };
  let count = 0;
  let roomBytes = maxBytes;
  while (count < limit) {
    const [source] = sources.sort(byNextKey);
    const entry = source?.entries[0];
    // If the very first entry is too large, no shard gets a share, and its shard is asked first.
    if (source === undefined || entry === undefined || entry.bytes > roomBytes) break;
    // Stop at a lock, since it is unknown which key comes next.
    if (entry.isLock && count === 0) return undefined;
    if (entry.isLock) break;
    source.entries.shift();
    source.limit += 1;
    source.bytes += entry.bytes;
    roomBytes -= entry.bytes;
    count += 1;
    if (count < limit) await fill(source);
  }
  // Distribute the spare bytes, since under contention a shard may return other entries than were
  // read.
  const spareBytes = Math.floor(roomBytes / Math.max(1, count));
  return sources.sort(byNextKey).map((source) => ({
    shard: source.shard,
    limit: source.limit,
    maxBytes: source.bytes + source.limit * spareBytes,
  }));
}
