/**
 * Caches the newest entries of all groups, up to a size and a count. The oldest write is evicted
 * first, because followers read the end of a log; those further behind read the disk.
 *
 * Invariants: `#bytes` and `#count` are sums over all tails; each tail is contiguous.
 */

import type { Entry } from "../../core/entry.js";
import type { ResolvedWalOptions } from "../options.js";

/** Memory that an entry takes beside its data: the object, its buffer, and the slots in lists. */
const OVERHEAD_BYTES = 200;
/**
 * Each append adds a *mark* to a queue that sets the order of eviction. With more marks than this,
 * the oldest is evicted even if the cache has room.
 */
const MAX_MARKS = 65_536;

/** The cached end of one group's log. Owned by the group, filled and emptied by the cache. */
export class CachedTail {
  /** @internal Slots before `head` are free. */
  entries: (Entry | undefined)[] = [];
  /** @internal */
  head = 0;

  get(index: number): Entry | undefined {
    const first = this.entries[this.head];
    return first === undefined || index < first.index
      ? undefined
      : this.entries[this.head + index - first.index];
  }
}

interface Mark {
  readonly tail: CachedTail;
  /** Evicting the mark drops the tail's entries up to this index. */
  readonly through: number;
}

export type CacheLimits = Pick<ResolvedWalOptions, "cacheBytes" | "cacheEntries">;

export class EntryCache {
  readonly #maxBytes: number;
  readonly #maxCount: number;
  #bytes = 0;
  #count = 0;
  #marks: (Mark | undefined)[] = [];
  #nextMark = 0;

  /** Without limits it caches nothing. */
  constructor(limits?: CacheLimits) {
    this.#maxBytes = limits?.cacheBytes ?? 0;
    this.#maxCount = limits?.cacheEntries ?? 0;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Appends entries to a tail. Call {@link EntryCache.dropFrom} with the first entry's index before
   * this.
   */
  append(tail: CachedTail, entries: readonly Entry[]): void {
    const last = entries.at(-1);
    if (last === undefined || this.#maxBytes === 0) return;
    const before = tail.entries.at(-1);
    if (before !== undefined && before.index + 1 !== entries[0]?.index) this.clear(tail);
    for (const entry of entries) {
      tail.entries.push(entry);
      this.#bytes += cost(entry);
    }
    this.#count += entries.length;
    this.#marks.push({ tail, through: last.index });
    while (this.#isOverfull) this.#evict();
  }

  dropFrom(tail: CachedTail, index: number): void {
    for (let last = tail.entries.at(-1); last !== undefined && last.index >= index;) {
      tail.entries.pop();
      this.#bytes -= cost(last);
      this.#count -= 1;
      last = tail.entries.length > tail.head ? tail.entries.at(-1) : undefined;
    }
    this.#tidy(tail);
  }

  dropThrough(tail: CachedTail, index: number): void {
    for (let first = tail.entries[tail.head]; first !== undefined && first.index <= index;) {
      tail.entries[tail.head] = undefined;
      tail.head += 1;
      this.#bytes -= cost(first);
      this.#count -= 1;
      first = tail.entries[tail.head];
    }
    this.#tidy(tail);
  }

  clear(tail: CachedTail): void {
    this.dropFrom(tail, 0);
  }

  get #isOverfull(): boolean {
    const marks = this.#marks.length - this.#nextMark;
    return this.#bytes > this.#maxBytes || this.#count > this.#maxCount || marks > MAX_MARKS;
  }

  #evict(): void {
    const mark = this.#marks[this.#nextMark];
    if (mark === undefined) return;
    this.#marks[this.#nextMark] = undefined;
    this.#nextMark += 1;
    if (this.#nextMark > 1024 && this.#nextMark * 2 > this.#marks.length) {
      this.#marks = this.#marks.slice(this.#nextMark);
      this.#nextMark = 0;
    }
    // After a truncation, a mark may cover newer entries at the same indexes, which are then
    // evicted early.
    this.dropThrough(mark.tail, mark.through);
  }

  #tidy(tail: CachedTail): void {
    if (tail.head === tail.entries.length) {
      tail.entries = [];
      tail.head = 0;
    } else if (tail.head > 64 && tail.head * 2 > tail.entries.length) {
      tail.entries = tail.entries.slice(tail.head);
      tail.head = 0;
    }
  }
}

function cost(entry: Entry): number {
  return OVERHEAD_BYTES + entry.data.length;
}
