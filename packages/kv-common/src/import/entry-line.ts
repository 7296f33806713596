/** Writes entries as lines of JSON. Bytes that are not UTF-8 are written as base64. */

import { Buffer, isUtf8 } from "node:buffer";
import { MAX_RECORD_LENGTH } from "./record-limit.js";
import type { ByteEncoding } from "./records.js";

type JsonBytes = string | { readonly base64: string };

export interface LineEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly ttlMs?: number | undefined;
  readonly expiresAtMs?: number | undefined;
  /** Marks a concurrent value of the previous line's key, as a quorum keyspace can have. */
  readonly sibling?: true;
}

/** A view of the same memory, not a copy. */
export function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/**
 * Bytes as a string if they are UTF-8, and otherwise as `{ base64 }`. With another `encoding` than
 * UTF-8 the result is never a string, because `import --hex` and `--base64` would decode it.
 */
export function jsonBytes(bytes: Uint8Array, encoding: ByteEncoding = "utf8"): JsonBytes {
  const buffer = bufferOf(bytes);
  const isText = encoding === "utf8" && isUtf8(buffer);
  return isText ? buffer.toString("utf8") : { base64: buffer.toString("base64") };
}

/**
 * One line of an export, with its line end. A value is also written as base64 when its text, with
 * JSON's escapes, would make the line too long for `import`.
 */
export function formatEntryLine(
  { key, value, ttlMs, expiresAtMs, sibling }: LineEntry,
  maxBytes: number = MAX_RECORD_LENGTH,
  encodings?: Readonly<Record<"key" | "value", ByteEncoding>>,
): string {
  const json = {
    key: jsonBytes(key, encodings?.key),
    value: jsonBytes(value, encodings?.value),
    ttlMs,
    expiresAtMs,
    sibling,
  };
  // The longest escape, such as `\u0000`, takes six bytes for one.
  const isSurelyShort = 6 * (key.length + value.length) + 100 <= maxBytes;
  const line = JSON.stringify(json);
  if (isSurelyShort || Buffer.byteLength(line) <= maxBytes) return `${line}\n`;
  return `${JSON.stringify({ ...json, value: jsonBytes(value, "base64") })}\n`;
}
