/** Works out how many of the first free keys of a range each shard has. It only reads. */

import { takenBytes } from "../kv/limits.js";
import type { ScanEntry } from "../kv/requests.js";
import type { ShardTake, TakeShare } from "../shard/commands/range-commands.js";
import type { PageSize, ShardPage, ShardRange } from "../shard/shard-replica.js";
import { behind } from "./scan-range.js";

type Fetch = (shard: number, range: ShardRange, page: PageSize) => Promise<ShardPage>;

/** A shard with its free entries that were read but not planned yet, and its share so far. */
interface Source {
  readonly shard: number;
  entries: ScanEntry[];
  unread: ShardRange | undefined;
  limit: number;
  bytes: number;
}

/** Twice a shard's even share is read at once, which spares most second reads. */
const READ_AHEAD = 2;

/** @returns every shard that has a free key, in the order of the keys that are left on them */
export async function planTake(
  { range, limit, maxBytes }: ShardTake,
  shards: readonly number[],
  fetch: Fetch,
): Promise<readonly TakeShare[]> {
  const partOf = (all: number): number => Math.ceil((READ_AHEAD * all) / shards.length);
  const page = { maxKeys: partOf(limit), maxBytes: partOf(maxBytes), keysOnly: false };
  const fill = async (source: Source): Promise<Source> => {
    if (source.entries.length > 0 || source.unread === undefined) return source;
    const read = await fetch(source.shard, source.unread, { ...page, freeOnly: true });
    const last = read.entries.at(-1);
    source.entries = [...read.entries];
    source.unread = read.isMore && last !== undefined ? behind(range, last.key) : undefined;
    return source;
  };
  const all = shards.map((shard) =>
    fill({ shard, entries: [], unread: range, limit: 0, bytes: 0 }),
  );
  const sources = (await Promise.all(all)).filter(({ entries }) => entries.length > 0);
  const byNextKey = ({ entries: [a] }: Source, { entries: [b] }: Source): number => {
    if (a === undefined || b === undefined) return Number(!a) - Number(!b);
    return Buffer.compare(a.key, b.key) * (range.reverse ? -1 : 1);
  };
  let count = 0;
  let roomBytes = maxBytes;
  while (count < limit) {
    const [source] = sources.sort(byNextKey);
    const entry = source?.entries[0];
    // If the very first entry is too large, nobody gets a share, and its shard is asked first.
    if (source === undefined || entry === undefined || takenBytes(entry) > roomBytes) break;
    source.entries.shift();
    source.limit += 1;
    source.bytes += takenBytes(entry);
    roomBytes -= takenBytes(entry);
    count += 1;
    if (count < limit) await fill(source);
  }
  // Under contention a shard gives other entries than were read, so the spare room is shared out.
  const spareBytes = Math.floor(roomBytes / Math.max(1, count));
  return sources.sort(byNextKey).map((source) => ({
    shard: source.shard,
    limit: source.limit,
    maxBytes: source.bytes + source.limit * spareBytes,
  }));
}
