/** Fetches the pages of a range from all shards in parallel, and merges them in key order. */
import type { ScanEntry, ScanPage } from "../model/kv/requests.js";
import type { Versions } from "../model/kv/versions.js";
import type { ShardPage, ShardRange } from "../shard/shard-replica.js";
import { behind, encodeCursor } from "./scan-range.js";

/** An entry with its shard's clock when it was read. */
export interface MergedEntry extends ScanEntry {
  readonly nowMs: number;
  /** Present in a quorum keyspace. */
  readonly versions?: Versions;
}

export interface MergedPage extends ScanPage {
  readonly entries: readonly MergedEntry[];
}

const NOTHING = new Uint8Array(0);
/** Bytes that an entry takes in a page beside its key and value; an upper bound. */
const ENTRY_OVERHEAD_BYTES = 32;

/**
 * Yields at least one page, which may be empty. A page ends at `pageKeys` keys or on reaching
 * `pageBytes`. The last one has no cursor, unless it ends at the request's limit.
 * @param range undefined when no key can be in it
 */
export async function* mergeScan(
  range: ShardRange | undefined,
  fetchers: readonly FetchPage[],
  { limit, pageKeys, pageBytes }: Readonly<Record<"limit" | "pageKeys" | "pageBytes", number>>,
): AsyncGenerator<MergedPage, void, undefined> {
  const reverse = range?.reverse === true;
  const cursors = range === undefined ? [] : fetchers.map((fetch) => new ShardCursor(range, fetch));
  await Promise.all(cursors.map((cursor) => cursor.fill()));
  const queue: ShardCursor[] = [];
  for (const cursor of cursors) enqueue(queue, cursor, reverse);
  let left = limit > 0 ? limit : Infinity;
  let entries: MergedEntry[] = [];
  let bytes = 0;
  for (let cursor = queue.pop(); cursor?.entry !== undefined; cursor = queue.pop()) {
    const { entry, nowMs } = cursor;
    // A page is sent only when a further key is known, so that the last page can say that it is.
    const last = entries.at(-1);
    if (last !== undefined && (entries.length >= pageKeys || bytes >= pageBytes || left === 0)) {
      yield { entries, cursor: encodeCursor(last.key, reverse) };
      if (left === 0) return;
      entries = [];
      bytes = 0;
      // A long scan of local shards never waits, and would keep everybody else waiting.
      await new Promise((resolve) => setImmediate(resolve));
    }
    entries.push({ ...entry, nowMs });
    bytes += entry.key.length + entry.value.length + ENTRY_OVERHEAD_BYTES;
    left -= 1;
    cursor.advance();
    if (cursor.isWaiting) await cursor.fill();
    enqueue(queue, cursor, reverse);
  }
  yield { entries, cursor: NOTHING };
}

/** Keeps `queue` sorted with the next entry last. A cursor at its end is left out. */
function enqueue(queue: ShardCursor[], cursor: ShardCursor, reverse: boolean): void {
  const key = cursor.entry?.key;
  if (key === undefined) return;
  let low = 0;
  let high = queue.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const isBefore = Buffer.compare(key, queue[middle]?.entry?.key ?? NOTHING) < 0;
    if (isBefore !== reverse) low = middle + 1;
    else high = middle;
  }
  for (let at = queue.length; at > low; at -= 1) queue[at] = queue[at - 1] as ShardCursor;
  queue[low] = cursor;
}

export type FetchPage = (range: ShardRange) => Promise<ShardPage>;

/** One shard's part of a scan. It fetches the next page while the current one is used. */
class ShardCursor {
  readonly #fetch: FetchPage;
  #range: ShardRange;
  #page: ShardPage | undefined;
  #at = 0;
  #next: Promise<ShardPage> | undefined;

  constructor(range: ShardRange, fetch: FetchPage) {
    this.#fetch = fetch;
    this.#range = range;
    this.#fetchBehind(range);
  }

  /** The next entry; undefined at the end, or while `isWaiting`. */
  get entry(): ScanEntry | undefined {
    return this.#page?.entries[this.#at];
  }

  get nowMs(): number {
    return this.#page?.nowMs ?? 0;
  }

  advance(): void {
    this.#at += 1;
  }

  /** Whether there may be an entry that has to be waited for. */
  get isWaiting(): boolean {
    return this.entry === undefined && this.#next !== undefined;
  }

  /** Resolves when there is an entry, or will not be one. @throws what the fetch throws */
  async fill(): Promise<void> {
    while (this.isWaiting) {
      const page = await this.#next;
      this.#next = undefined;
      if (page === undefined) return;
      this.#page = page;
      this.#at = 0;
      const last = page.entries.at(-1);
      const rest = last === undefined || !page.isMore ? undefined : behind(this.#range, last.key);
      if (rest !== undefined) this.#fetchBehind(rest);
    }
  }

  #fetchBehind(range: ShardRange): void {
    this.#range = range;
    this.#next = this.#fetch(range);
    // `fill` reports a failure, and a scan that ends before that does not care.
    this.#next.catch(() => undefined);
  }
}
