/**
 * Keeps read-only transactions from starving. Under steady writes, some key of a large read set has
 * always changed by the time it is validated. So after a conflict, the whole set is fetched by one
 * consistent read, and an attempt that reads nothing else needs no validation. The keys of earlier
 * attempts are fetched too, since a callback may choose among them.
 */
import { type CommitRequest, isWithin, type PageRequest, type RangePage } from "@titan/kv-common";
import type { Caller } from "../../call/caller.js";
import { isClientError } from "../../model/errors.js";
import { toLatin1 } from "../../model/keys.js";
import type { CallOptions } from "../../model/requests.js";
import { type Read, toRange, toRead } from "./reads.js";

type Found = ReadonlyMap<string, Read>;

const MAX_EARLIER_KEYS = 256;
const SIZE_ERRORS = ["CLIENT_RESOURCE_EXHAUSTED", "CLIENT_INVALID_ARGUMENT"];

export function isSizeError(error: unknown): boolean {
  return isClientError(error) && SIZE_ERRORS.includes(error.code);
}

export class ReadSnapshot {
  readonly #caller: Caller;
  readonly #keyspace: string;
  readonly #previous: CommitRequest<Read>;
  /**
   * The keys found in the ranges, distinct and ascending. Overlapping ranges may have seen
   * different keys.
   */
  readonly #keysInRanges: readonly Uint8Array[];
  #found: Promise<Found | undefined> | undefined;
  #isTooLarge = false;
  /** Whether the snapshot has served all reads so far. */
  isSufficient = true;

  /**
   * @param previous the attempt that conflicted
   * @param earlier the snapshot of that attempt
   */
  constructor(
    caller: Caller,
    keyspace: string,
    previous: CommitRequest<Read>,
    earlier?: ReadSnapshot,
  ) {
    this.#caller = caller;
    this.#keyspace = keyspace;
    const known = new Set(previous.reads.map(({ key }) => toLatin1(key)));
    const others = (earlier && !earlier.#isTooLarge ? earlier.#previous.reads : [])
      .filter(({ key }) => !known.has(toLatin1(key)))
      .slice(0, MAX_EARLIER_KEYS);
    this.#previous = { ...previous, reads: [...previous.reads, ...others] };
    const entries = previous.ranges.flatMap((range) => range.entries);
    const keys = new Map(entries.map(({ key }) => [toLatin1(key), key]));
    this.#keysInRanges = [...keys.values()].sort((a, b) => Buffer.compare(a, b));
  }

  /** @returns `undefined` if the keys have to be read from the cluster */
  async read(keys: readonly Uint8Array[], bounds: CallOptions): Promise<Read[] | undefined> {
    this.#found ??= this.#fetch(bounds);
    const found = await this.#found;
    const reads = keys.flatMap((key) => found?.get(toLatin1(key)) ?? []);
    return found !== undefined && reads.length === keys.length ? reads : this.#miss();
  }

  /** @returns `undefined` if the page has to be read from the cluster */
  async scan(page: PageRequest, bounds: CallOptions): Promise<RangePage<Read> | undefined> {
    for (const range of this.#previous.ranges) {
      const { from, to } = range;
      if (!isWithin(range, page.from) && !isWithin(page, from)) continue;
      const coversLow = Buffer.compare(from, page.from) <= 0;
      const coversHigh =
        to.length === 0 || (page.to.length > 0 && Buffer.compare(page.to, to) <= 0);
      if (!(page.reverse ? coversHigh : coversLow)) continue;
      const keys = this.#keysInRanges.filter((key) => isWithin(page, key) && isWithin(range, key));
      const hasMore = !(coversLow && coversHigh) || keys.length > page.limit;
      if (hasMore && keys.length === 0) continue;
      if (page.reverse) keys.reverse();
      const entries = await this.read(keys.slice(0, page.limit), bounds);
      return entries && { entries, hasMore };
    }
    return this.#miss();
  }

  #miss(): undefined {
    this.isSufficient = false;
  }

  /** @returns `undefined` if a range has gained or lost a key, or the values do not fit a response */
  async #fetch(bounds: CallOptions): Promise<Found | undefined> {
    const { reads, ranges } = this.#previous;
    // The server confirms that ranges hold exactly the requested keys, so all others are absent.
    const implied = ({ key }: Read): boolean => ranges.some((range) => isWithin(range, key));
    const found = new Map<string, Read>();
    const gets = this.#keysInRanges.map((key) => ({ key }));
    for (const read of reads) {
      const { key } = read;
      if (implied(read)) found.set(toLatin1(key), { key, value: undefined, revision: 0 });
      else gets.push({ key });
    }
    const request = { gets, ranges: ranges.map(toRange), keyspace: this.#keyspace };
    try {
      const { results, rangesDiffer } = (await this.#caller.call("getMany", request, bounds))
        .answer;
      if (rangesDiffer) return undefined;
      for (const [at, { key }] of gets.entries()) {
        const result = results[at];
        if (result === undefined) return undefined;
        found.set(toLatin1(key), toRead(key, result));
      }
      return found;
    } catch (error) {
      this.#isTooLarge = isSizeError(error);
      if (this.#isTooLarge) return undefined;
      throw error;
    }
  }
}
