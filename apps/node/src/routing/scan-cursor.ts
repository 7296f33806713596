/**
 * A cursor over one shard's or node's part of a scan. It prefetches the next page if that is needed.
 */

import type { ScanEntry } from "../model/kv/requests.js";
import type { ReadMemory, Reservation } from "../model/memory-budget.js";
import type { RequestScope } from "../model/request-scope.js";
import { isWrongShard } from "../shard/replica-errors.js";
import type { ShardPage, ShardRange } from "../shard/shard-replica.js";
import { behind } from "./scan-range.js";

export interface FetchOptions {
  /** The memory to which a value that is larger than a page is charged. */
  readonly memory?: ReadMemory | undefined;
  /** Asks for the first key alone, without its value. */
  readonly isPeek?: boolean;
  /** The scan needs no more keys than this. */
  readonly wanted?: number;
  /** How many pages to fetch at once. @default 1 */
  readonly pages?: number;
}

/** What the cursors of a scan share. */
export interface Demand {
  /** The keys that the scan's limit still allows. */
  left: number;
  readonly cursors: number;
}

export type FetchPage = (range: ShardRange, options: FetchOptions) => Promise<ShardPage>;

interface Fetch {
  /** Resolves with undefined if there was no memory for the page's first value. */
  readonly page: Promise<ShardPage | undefined>;
  readonly memory: Reservation | undefined;
}

const NOTHING = new Uint8Array(0);

/**
 * A merge needs the next key of every shard, but only one value at a time. If there is no memory
 * for a large value, a cursor therefore keeps only its key, and loads the value when the merge
 * reaches it.
 */
export class ShardCursor {
  readonly #fetch: FetchPage;
  readonly #scope: RequestScope;
  readonly #demand: Demand;
  /** The part of the range after the current page; undefined at the end. */
  #rest: ShardRange | undefined;
  readonly #range: ShardRange;
  #entries: readonly ScanEntry[] = [];
  #at = 0;
  #memory: Reservation | undefined;
  #next: Fetch | undefined;
  /** The memory that the current entry's value needs, if only its key is known; otherwise 0. */
  #missingBytes = 0;
  nowMs = 0;

  constructor(range: ShardRange, fetch: FetchPage, scope: RequestScope, demand: Demand) {
    this.#demand = demand;
    this.#fetch = fetch;
    this.#scope = scope;
    this.#range = range;
    this.#rest = range;
    this.#next = this.#begin(range);
  }

  /** The next entry; undefined at the end, or while `isWaiting`. */
  get entry(): ScanEntry | undefined {
    return this.#entries[this.#at];
  }

  /** Whether {@link ShardCursor.load} must be called before the entry is used. */
  get lacksValue(): boolean {
    return this.#missingBytes > 0;
  }

  /** Whether there may be an entry that has to be waited for. */
  get isWaiting(): boolean {
    return this.entry === undefined && this.#rest !== undefined;
  }

  /**
   * Moves to the next entry.
   * @returns the page's memory if the page is now used up. The caller must release it.
   */
  advance(): Reservation | undefined {
    this.#at += 1;
    if (this.#at < this.#entries.length) return undefined;
    const memory = this.#memory;
    this.#memory = undefined;
    this.#entries = [];
    return memory;
  }

  /**
   * Fetches until there is an entry or the range has ended.
   * @throws the errors of the fetch
   */
  async fill(): Promise<void> {
    while (this.entry === undefined && this.#rest !== undefined) {
      const rest = this.#rest;
      const { page, memory } = this.#next ?? this.#begin(rest);
      this.#next = undefined;
      this.#memory = memory;
      const fetched = await page;
      if (fetched !== undefined) {
        this.#use(rest, fetched, memory);
        continue;
      }
      memory?.release();
      // Report the value as garbage, since a quorum replica reads the whole record just to find its
      // key.
      memory?.budget.onTaken?.(memory.wanted);
      const [first] = (await this.#fetch(rest, { isPeek: true })).entries;
      if (first === undefined) this.#rest = undefined;
      else this.#keepKey(first, memory?.wanted ?? 0);
    }
  }

  /**
   * Loads the missing value by fetching from the current key, which may have been deleted
   * meanwhile.
   * @param beforeWaiting must release all other memory of the scan
   */
  async load(beforeWaiting: () => void): Promise<void> {
    const rest = this.#rest as ShardRange;
    const memory = (this.#scope.stream as Reservation).part();
    if (!memory.hasRoom(this.#missingBytes)) beforeWaiting();
    const page = await memory.run(this.#missingBytes, this.#scope, () =>
      this.#fetch(rest, { memory }).catch((error: unknown) => {
        beforeWaiting();
        if (isWrongShard(error)) memory.release();
        throw error;
      }),
    );
    this.#use(rest, page, memory);
    await this.fill();
  }

  /** Drops the pages that hold reserved memory. */
  unload(): void {
    this.#next?.memory?.release();
    this.#next = undefined;
    const { entry } = this;
    const bytes = this.#memory?.bytes ?? 0;
    if (entry === undefined || bytes === 0) return;
    this.#memory?.release();
    this.#keepKey(entry, bytes);
  }

  /** Gives back all its memory, also that of a fetch that is still running. */
  close(): void {
    this.#memory?.release();
    this.#next?.memory?.release();
  }

  #use(range: ShardRange, page: ShardPage, memory: Reservation | undefined): void {
    const last = page.entries.at(-1);
    this.#entries = page.entries;
    this.#at = 0;
    this.#memory = memory;
    this.#missingBytes = 0;
    this.nowMs = page.nowMs;
    this.#rest = last === undefined || !page.isMore ? undefined : behind(range, last.key);
    if (last === undefined) memory?.release();
    if (this.#rest === undefined || memory?.bytes || this.#scope.isOnePage === true) return;
    const { left, cursors } = this.#demand;
    if (page.entries.length * cursors <= left) this.#next = this.#begin(this.#rest);
  }

  #keepKey(entry: ScanEntry, bytes: number): void {
    // Copy the key, since a view would keep its whole page in memory.
    const key = Buffer.from(entry.key);
    this.#entries = [{ ...entry, key, value: NOTHING }];
    this.#at = 0;
    this.#missingBytes = bytes;
    this.#rest = this.#range.reverse
      ? { ...this.#range, to: Buffer.concat([key, Uint8Array.of(0)]) }
      : { ...this.#range, from: key, afterFrom: false };
  }

  #begin(range: ShardRange): Fetch {
    const memory = this.#scope.stream?.part();
    // One key beyond the limit shows whether more follow.
    const wanted = this.#demand.left + 1;
    const page = this.#fetch(range, { memory, wanted }).catch((error: unknown) => {
      if (memory?.mayRetry(error) === true) return undefined;
      throw error;
    });
    // Avoid an unhandled rejection. `fill` reports the failure if the scan gets that far.
    page.catch(() => undefined);
    return { page, memory };
  }
}
