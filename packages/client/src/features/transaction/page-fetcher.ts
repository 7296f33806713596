/**
 * Implements `ScanAndFetch` for a cluster. This is the fast path by which a collection reads a page: a
 * single `GetMany` request scans a range of index entries and fetches the records that they point to.
 */
import {
  classifyError,
  type FetchedPage,
  type FetchRequest,
  stringValues,
  type TransactionCall,
  utf8ToBytes,
} from "@titan/kv-common";
import type { GetManyResponse } from "@titan/proto";
import type { Caller } from "../../call/caller.js";
import { isClientError } from "../../model/errors.js";
import { keyToBytes, toKeyRange } from "../../model/keys.js";
import { boundsOf } from "./snapshot-backend.js";

/** After a refusal that is likely to last, similar requests are not sent for this long. */
const PAUSE_MS = 5_000;
const MAX_PAUSES = 1024;

export class PageFetcher {
  readonly #caller: Caller;
  /** When each pause ends, indexed by keyspace and first key. */
  readonly #pauses = new Map<string, number>();

  constructor(caller: Caller) {
    this.#caller = caller;
  }

  /**
   * @returns undefined if the page must be read by a transaction instead. That includes undecodable
   *   data, which the transaction then reports.
   */
  async fetch(
    keyspace: string,
    {
      keys,
      range: bounds,
      limit,
      maxBytes,
      fetchPrefix: prefix,
      keysOnly,
      wholeRange,
    }: FetchRequest,
    call: TransactionCall,
  ): Promise<FetchedPage | undefined> {
    const { clock } = this.#caller.context;
    const name = `${keyspace} ${keys[0]}`;
    const range = toKeyRange(bounds);
    if (range === undefined || clock.monotonicMs() < (this.#pauses.get(name) ?? -Infinity))
      return undefined;
    const fetchPrefix = prefix === undefined ? undefined : utf8ToBytes(prefix);
    const reverse = bounds.reverse === true;
    const scan = { range, reverse, limit, maxBytes, fetchPrefix, keysOnly, wholeRange };
    const gets = keys.map((key) => ({ key: keyToBytes(key) }));
    try {
      const request = { gets, ranges: [], keyspace, scan };
      const { answer } = await this.#caller.call("getMany", request, boundsOf(call));
      if (answer.page !== undefined || answer.rangesDiffer) return toText(answer);
    } catch (error) {
      // A user may be allowed to read the keys that are fetched, but not their whole prefix.
      const { kind } = classifyError(error);
      if (kind !== "denied" && kind !== "unsupported") {
        if (isBeyondLimits(error)) return undefined;
        throw error;
      }
    }
    if (this.#pauses.size >= MAX_PAUSES) this.#pauses.clear();
    this.#pauses.set(name, clock.monotonicMs() + PAUSE_MS);
    return undefined;
  }
}

/** Whether a request exceeded a size limit, which the smaller requests of a transaction may not. */
function isBeyondLimits(error: unknown): boolean {
  if (!isClientError(error)) return false;
  const { kind } = classifyError(error);
  const isLargeMessage = kind === "full" && error.reason === undefined;
  return isLargeMessage || kind === "too-large" || kind === "invalid-argument";
}

function toText({ results, page }: GetManyResponse): FetchedPage | undefined {
  if (page === undefined) return undefined;
  const text = (bytes: Uint8Array): string => stringValues.decode(bytes);
  try {
    const values = results.map(({ found, value }) => (found ? text(value) : undefined));
    const rows = page.rows.map(({ key, value, fetched }) => ({
      key: text(key),
      value: text(value),
      fetched: fetched && text(fetched),
    }));
    return { values, rows, hasMore: page.hasMore };
  } catch {
    return undefined;
  }
}
