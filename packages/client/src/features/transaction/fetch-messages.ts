/** Converts a `ScanAndFetch` to and from the messages of `GetMany`. */
import {
  classifyError,
  type FetchedPage,
  type FetchRequest,
  type KeySelection,
  MATCHES,
  stringValues,
  utf8ToBytes,
} from "@titan/kv-common";
import type {
  GetManyRequest,
  GetManyResponse,
  KeySelection as SelectionMessage,
  TailMatch,
} from "@titan/proto";
import { isClientError } from "../../model/errors.js";
import { keyToBytes, toKeyRange } from "../../model/keys.js";
import { unpackPage } from "./packed-page.js";

/** @returns undefined if no key can be within the request's bounds */
export function toGetMany(keyspace: string, request: FetchRequest): GetManyRequest | undefined {
  const { keys, limit, maxBytes, fetchPrefix: prefix, keysOnly, wholeRange } = request;
  const range = toKeyRange(request.range);
  if (range === undefined) return undefined;
  const fetchPrefix = prefix === undefined ? undefined : utf8ToBytes(prefix);
  const reverse = request.range.reverse === true;
  const selection = request.selection && toMessage(request.selection);
  const scan = {
    range,
    reverse,
    limit,
    maxBytes,
    fetchPrefix,
    keysOnly,
    wholeRange,
    selection,
    packed: true,
  };
  return { gets: keys.map((key) => ({ key: keyToBytes(key) })), ranges: [], keyspace, scan };
}

function toMessage({ parts, match, skip, countOnly }: KeySelection): SelectionMessage {
  const sent = parts.map(({ head, from, to }, at) => ({
    head: utf8ToBytes(head),
    start: from === parts[at - 1]?.from ? undefined : utf8ToBytes(from),
    end: to === parts[at - 1]?.to ? undefined : utf8ToBytes(to),
  }));
  return { parts: sent, match: MATCHES.indexOf(match) as TailMatch, skip, countOnly };
}

/** @returns undefined if the response has no page, or one that is not text */
export function toFetchedPage({ results, page }: GetManyResponse): FetchedPage | undefined {
  if (page === undefined) return undefined;
  const text = (bytes: Uint8Array): string => stringValues.decode(bytes);
  try {
    const { values, rows } = page.packed
      ? unpackPage(page.packed)
      : {
          values: results.map(({ found, value }) => (found ? text(value) : undefined)),
          rows: page.rows.map(({ key, value, fetched }) => ({
            key: text(key),
            value: text(value),
            fetched: fetched && text(fetched),
          })),
        };
    const { hasMore, skipped, next } = page;
    return { values, rows, hasMore, skipped, next: next && text(next) };
  } catch {
    return undefined;
  }
}

/**
 * Whether similar requests are likely to be refused too. For example, a user may be allowed to read
 * the keys that are fetched, but not their whole prefix.
 */
export function isLastingRefusal(error: unknown): boolean {
  const { kind } = classifyError(error);
  return kind === "denied" || kind === "unsupported";
}

/** Whether a request exceeded a size limit, which the smaller requests of a transaction may not. */
export function isBeyondLimits(error: unknown): boolean {
  if (!isClientError(error)) return false;
  const { kind } = classifyError(error);
  const isLargeMessage = kind === "full" && error.reason === undefined;
  return isLargeMessage || kind === "too-large" || kind === "invalid-argument";
}
