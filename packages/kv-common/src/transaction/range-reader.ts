/**
 * Serves one `tx.entries()`. It merges the pages of a stored range with the transaction's buffered
 * writes. It also records how far the loop has come, so that the commit validates only that part of
 * the range.
 */
import { type KeySpan, keyAfter } from "../keys/key-span.js";
import {
  afterWrite,
  type BufferedWrite,
  type KeyRead,
  type PageRequest,
  type RangePage,
  type RangeRead,
} from "./backend.js";
import { hasValue } from "./text-entry.js";

/** Pages grow, because many loops end after a few entries. */
const FIRST_PAGE = 32;
const LARGEST_PAGE = 1024;

interface RangeSource<Read> {
  scan(page: PageRequest): RangePage<Read> | Promise<RangePage<Read>>;
  /**
   * Counts an entry against the transaction's limits. A snapshot has no such function, and its
   * entries are not kept for validation.
   */
  readonly count: ((entry: Read) => void) | undefined;
}

export class RangeReader<Read extends KeyRead> {
  readonly #range: PageRequest;
  readonly #source: RangeSource<Read>;
  /** The buffered writes that the scan has not reached yet, with the next one at the end. */
  readonly #writes: BufferedWrite[];
  readonly #seen: Read[] = [];
  #page: RangePage<Read> = { entries: [], hasMore: true };
  #at = 0;
  #pageSize: number;
  #left: number;
  #reached: KeyRead | "end" | undefined;
  /** The entry that `advance` has found, or `undefined` at the end. */
  current: KeyRead | undefined;

  /** @param writes those within the range, in the opposite order of the scan */
  constructor(range: PageRequest, writes: Iterable<BufferedWrite>, source: RangeSource<Read>) {
    this.#range = range;
    this.#source = source;
    this.#left = range.limit;
    this.#pageSize = Math.min(range.limit, FIRST_PAGE);
    this.#writes = [...writes];
  }

  /** Goes to the next entry that exists. @returns false if it needs a `fetch` first */
  advance(): boolean {
    this.current = undefined;
    while (this.#left > 0 && this.current === undefined) {
      if (this.#at === this.#page.entries.length && this.#page.hasMore) return false;
      const entry = this.#take();
      this.#reached = entry ?? "end";
      if (entry === undefined) break;
      if (!hasValue(entry)) continue;
      this.#left -= 1;
      this.current = entry;
    }
    return true;
  }

  /** The part of the range that the loop has reached, with its stored entries, for the commit. */
  condition(): RangeRead<Read> | undefined {
    const reached = this.#reached;
    if (reached === undefined) return undefined;
    const { from, to, reverse } = this.#range;
    const entries = reverse ? this.#seen.toReversed() : this.#seen.slice();
    if (reached === "end") return { from, to, entries };
    const { key } = reached;
    return reverse ? { from: key, to, entries } : { from, to: keyAfter(key), entries };
  }

  #take(): KeyRead | undefined {
    const stored = this.#page.entries[this.#at];
    const written = this.#writes.at(-1);
    if (stored === undefined) return this.#writes.pop();
    const order = written === undefined ? -1 : this.#order(stored, written);
    if (order <= 0) {
      if (this.#source.count === undefined) this.#seen.pop();
      else this.#source.count(stored);
      this.#seen.push(stored);
      this.#at += 1;
    }
    if (order < 0) return stored;
    return afterWrite(this.#writes.pop() as BufferedWrite, order === 0 ? stored : undefined);
  }

  /** Reads the next page. Calls must not overlap. */
  async fetch(): Promise<void> {
    const { from, to } = this.#unread();
    const isEmpty = to.length > 0 && Buffer.compare(from, to) >= 0;
    this.#page = isEmpty
      ? { entries: [], hasMore: false }
      : await this.#source.scan({ ...this.#range, from, to, limit: this.#pageSize });
    this.#at = 0;
    this.#pageSize = Math.min(4 * this.#pageSize, LARGEST_PAGE);
  }

  #unread(): KeySpan {
    const { from, to, reverse } = this.#range;
    const last = this.#seen.at(-1)?.key;
    if (last === undefined) return { from, to };
    return reverse ? { from, to: last } : { from: keyAfter(last), to };
  }

  #order(a: KeyRead, b: KeyRead): number {
    return this.#range.reverse ? Buffer.compare(b.key, a.key) : Buffer.compare(a.key, b.key);
  }
}
