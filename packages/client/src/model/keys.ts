/** Converts keys and key ranges between the caller's form and that of the gRPC contract. */

import { TextDecoder } from "node:util";
import type { Key, KeyOf, KeysOption, RangeBounds } from "@titan/kv-common";
import {
  BOUNDS,
  boundToBytes,
  copyOf,
  keyAfter,
  MAX_KEY_BYTES,
  ownCopy,
  prefixEnd,
  toLatin1,
} from "@titan/kv-common";
import type { KeyRange } from "@titan/proto";
import { notApplied } from "./errors.js";

export type { Key, KeyOf, KeysOption, RangeBounds };
export { BOUNDS, boundToBytes, copyOf, keyAfter, toLatin1 };

export function checkKeysOption(keys: KeysOption): KeysOption {
  if (keys === "string" || keys === "bytes") return keys;
  throw new TypeError('keys must be "string" or "bytes"');
}

export const NO_BYTES: Uint8Array = new Uint8Array(0);

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/**
 * @throws TypeError, RangeError unless it is 1 to 65,535 bytes, or well-formed text of that size
 */
export function keyToBytes(key: Key): Uint8Array {
  const bytes = boundToBytes(key, "key");
  if (bytes.length === 0) throw new RangeError("a key must not be empty");
  return bytes;
}

/** Checks a key that is used again after its call has returned, and copies it if it can change. */
export function retainKey(key: Key): Key {
  const bytes = keyToBytes(key);
  return typeof key === "string" ? key : bytes;
}

/** @throws ClientError `CLIENT_DECODE_FAILED` if text is wanted and the key is not UTF-8 */
export function keyFromBytes(bytes: Uint8Array, option: KeysOption): Key {
  if (option === "bytes") return ownCopy(bytes);
  try {
    return decoder.decode(bytes);
  } catch (cause) {
    const hex = Buffer.from(bytes.subarray(0, 32)).toString("hex");
    const shown = `0x${hex}${bytes.length > 32 ? "…" : ""}`;
    const message = `the key ${shown} is not UTF-8; use { keys: "bytes" }`;
    throw notApplied("CLIENT_DECODE_FAILED", message, { cause, key: bytes });
  }
}

/** `scan` also takes the contract's own bounds. An empty `end` is no bound. */
interface HalfOpenBounds {
  readonly start?: Key | undefined;
  readonly end?: Key | undefined;
}

/** Converts bounds to the contract's `[start, end)`. @returns undefined if they leave no key */
export function toKeyRange(bounds: RangeBounds & HalfOpenBounds): KeyRange | undefined {
  const prefix = optionalBound(bounds.prefix, "prefix") ?? NO_BYTES;
  const gt = optionalBound(bounds.gt, "gt");
  const gte = optionalBound(bounds.gte, "gte");
  const lt = optionalBound(bounds.lt, "lt");
  const lte = optionalBound(bounds.lte, "lte");
  const start = optionalBound(bounds.start, "start");
  const end = optionalBound(bounds.end, "end");
  if ((gt ?? gte ?? lt ?? lte) === undefined) {
    return { prefix, start: start ?? NO_BYTES, end: end ?? NO_BYTES };
  }
  const afterGt = gt === undefined ? NO_BYTES : successor(gt);
  if (afterGt === undefined) return undefined;
  const first = later(later(afterGt, gte), start);
  const behind = earlier(earlier(lt, lte && successor(lte)), end?.length === 0 ? undefined : end);
  if (behind !== undefined && Buffer.compare(first, behind) >= 0) return undefined;
  return { prefix, start: first, end: behind ?? NO_BYTES };
}

/** The next key in byte order; undefined after the last key that there can be. */
function successor(key: Uint8Array): Uint8Array | undefined {
  if (key.length < MAX_KEY_BYTES) return keyAfter(key);
  const next = prefixEnd(key);
  return next.length > 0 ? next : undefined;
}

function optionalBound(bound: Key | undefined, name: string): Uint8Array | undefined {
  return bound === undefined ? undefined : boundToBytes(bound, name);
}

function later(a: Uint8Array, b: Uint8Array | undefined): Uint8Array {
  return b === undefined || Buffer.compare(a, b) > 0 ? a : b;
}

function earlier(a: Uint8Array | undefined, b: Uint8Array | undefined): Uint8Array | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return Buffer.compare(a, b) <= 0 ? a : b;
}
