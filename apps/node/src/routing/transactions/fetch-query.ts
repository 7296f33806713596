/**
 * Types and helpers for *scan and fetch*, which reads a page of a range together with the keys that its
 * values refer to, as in an index lookup. `scan-and-fetch.ts` and `remote-fetch.ts` share them.
 */

import { Buffer } from "node:buffer";
import type { KeySpan } from "@titan/kv-common";
import type { ScanAndFetch } from "../../model/kv/commit.js";
import { toKvError } from "../../model/kv/engine-failure.js";
import { MAX_KEY_BYTES } from "../../model/kv/limits.js";
import type { ShardLayout } from "../../model/map/shard-layout.js";
import type { RequestScope } from "../../model/request-scope.js";
import type { ShardRange } from "../../shard/shard-replica.js";
import { toKeySpan } from "../scan-range.js";
import { shardOfPrefix, shardsOfRange } from "../shard-table.js";

export const ATTEMPTS = 3;
/**
 * The limit on scanned values. The merge holds one value of each shard without reserving memory for
 * it.
 */
export const MAX_SCANNED_VALUE_BYTES: number = 256 * 1024;
export const UNSUPPORTED: Error = new Error("no node can serve a shard that the read needs");
export const DECLINED: Error = new Error("the read would have to wait, or is too large");

/**
 * Whether the call is declined after this error. The caller then falls back to plain reads, which
 * wait for elections and report damage. They would hide a defect, and add to an overload.
 */
export function isDeclinedAfter(error: unknown, scope: RequestScope): boolean {
  if (error === DECLINED || (scope.signal?.aborted === true && error === scope.signal.reason))
    return true;
  const code = toKvError(error)?.code ?? "INTERNAL";
  return code !== "INTERNAL" && code !== "OVERLOADED";
}

/** What all attempts of one call share. */
export interface Query {
  readonly keyspace: number;
  readonly request: ScanAndFetch;
  readonly layout: ShardLayout;
  /** The range to scan, or undefined if no key can be within the bounds. */
  readonly range: ShardRange | undefined;
  /** Set if the bounds match only this key, so that only its shard is needed. */
  readonly onlyKey: Uint8Array | undefined;
  readonly rangeShards: readonly number[];
  /** The shards of the range and of the request's keys. Fetched keys may be on others. */
  readonly shards: readonly number[];
  /** The shard of all fetched keys, if they cannot be on several. */
  readonly fetchShard: number | undefined;
  readonly responseBytes: number;
}

export function queryOf(
  keyspace: number,
  request: ScanAndFetch,
  layout: ShardLayout,
  responseBytes: number,
): Query {
  const { reverse, fetchPrefix } = request;
  const span = toKeySpan(request);
  const onlyKey = span && !request.keysOnly && !request.selection ? onlyKeyOf(span) : undefined;
  const scanned = span && !onlyKey ? shardsOfRange(layout, request) : [];
  const rangeShards = onlyKey ? [layout.shardOf(onlyKey)] : scanned;
  const shards = [...rangeShards];
  for (const key of request.keys) {
    const shard = layout.shardOf(key);
    if (!shards.includes(shard)) shards.push(shard);
  }
  return {
    keyspace,
    request,
    layout,
    onlyKey,
    range: span && { keyspace, afterFrom: false, reverse, from: span.from, to: span.to },
    rangeShards,
    shards,
    fetchShard: fetchPrefix && shardOfPrefix(layout, fetchPrefix),
    responseBytes,
  };
}

function onlyKeyOf({ from, to }: KeySpan): Uint8Array | undefined {
  const isKey = from.length > 0 && from.length <= MAX_KEY_BYTES;
  const isNext = to.length === from.length + 1 && to[from.length] === 0;
  return isKey && isNext && from.every((byte, at) => byte === to[at]) ? from : undefined;
}

/** @returns the key that an entry with this value refers to, if there can be one */
export function fetchedKey(
  { fetchPrefix }: ScanAndFetch,
  value: Uint8Array,
): Uint8Array | undefined {
  if (fetchPrefix === undefined) return undefined;
  const length = fetchPrefix.length + value.length;
  if (length === 0 || length > MAX_KEY_BYTES) return undefined;
  const key = Buffer.allocUnsafe(length);
  key.set(fetchPrefix);
  key.set(value, fetchPrefix.length);
  return key;
}

/** The limits of the page in a response that already holds `usedBytes`. */
export function pageLimits(
  { request, responseBytes }: Query,
  usedBytes: number,
): { readonly limit: number; readonly maxBytes: number } {
  const roomBytes = Math.max(1, responseBytes - usedBytes);
  return { limit: request.limit, maxBytes: Math.min(request.maxBytes || roomBytes, roomBytes) };
}
