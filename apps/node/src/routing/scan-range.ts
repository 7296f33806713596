/**
 * The bounds of scans, and their cursors. A cursor is opaque to callers: a version (1), the
 * direction (0 forward, 1 reverse), and the last key of the page.
 */

import { isWithin, type KeyBounds, type KeySpan, spanOf } from "@titan/kv-common";
import { invalidField } from "../model/kv/kv-error.js";
import { MAX_KEY_BYTES } from "../model/kv/limits.js";
import type { ScanRequest } from "../model/kv/requests.js";
import type { ShardRange } from "../shard/shard-replica.js";

const CURSOR_VERSION = 1;
const CURSOR_HEADER_BYTES = 2;

/**
 * Returns the span of keys within the bounds, or undefined if it is empty.
 * @throws KvError `FIELD_INVALID`
 */
export function toKeySpan({ prefix, start, end }: KeyBounds): KeySpan | undefined {
  checkBound("range.prefix", prefix);
  checkBound("range.start", start);
  checkBound("range.end", end);
  return spanOf({ prefix, start, end });
}

function checkBound(field: string, { length }: Uint8Array): void {
  if (length > MAX_KEY_BYTES + 1) throw invalidField(field, "exceeds the maximum key length");
}

/**
 * What a scan has still to read; `undefined` when nothing can be left.
 * @throws KvError `FIELD_INVALID` (range, cursor)
 */
export function toShardRange(
  request: KeyBounds & Pick<ScanRequest, "keyspace" | "reverse" | "cursor">,
): ShardRange | undefined {
  const { keyspace, reverse, cursor } = request;
  const span = toKeySpan(request);
  if (span === undefined) return undefined;
  const range = { keyspace, ...span, afterFrom: false, reverse };
  if (cursor.length === 0) return range;
  const last = decodeCursor(cursor, reverse);
  if (!isWithin(span, last)) throw invalidField("cursor", "belongs to another range");
  return behind(range, last);
}

/** Returns the rest of `range` after `lastKey` in scan order, or undefined if nothing can be left. */
export function behind(range: ShardRange, lastKey: Uint8Array): ShardRange | undefined {
  if (!range.reverse) return { ...range, from: lastKey, afterFrom: true };
  return Buffer.compare(range.from, lastKey) < 0 ? { ...range, to: lastKey } : undefined;
}

export function encodeCursor(lastKey: Uint8Array, reverse: boolean): Uint8Array {
  const cursor = Buffer.allocUnsafe(CURSOR_HEADER_BYTES + lastKey.length);
  cursor[0] = CURSOR_VERSION;
  cursor[1] = reverse ? 1 : 0;
  cursor.set(lastKey, CURSOR_HEADER_BYTES);
  return cursor;
}

/** @returns the last key of the page @throws KvError `FIELD_INVALID` */
export function decodeCursor(cursor: Uint8Array, reverse: boolean): Uint8Array {
  const key = cursor.subarray(CURSOR_HEADER_BYTES);
  if (cursor[0] !== CURSOR_VERSION || key.length === 0 || key.length > MAX_KEY_BYTES) {
    throw invalidField("cursor", "was not issued by this server");
  }
  if (cursor[1] !== (reverse ? 1 : 0)) {
    throw invalidField("cursor", "belongs to a scan in the other direction");
  }
  return key;
}
