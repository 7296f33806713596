/** Keys and values in JSON output. `input/operations.ts` reads them back. */
import { Buffer, isUtf8 } from "node:buffer";
import { MAX_LINE_BYTES } from "../input/lines.js";
import type { ByteEntry } from "../ports.js";
import { bufferOf } from "./printable.js";

export type JsonBytes = string | { readonly base64: string };

/** What is printed of an entry of a scan, or of a change in a watch. */
export interface ShownEntry {
  readonly key: Uint8Array;
  readonly value?: Uint8Array;
  readonly revision: number;
  readonly ttlMs?: number | undefined;
}

export function jsonLine(object: object): string {
  return `${JSON.stringify(object)}\n`;
}

/** Bytes as a string when they are UTF-8, else as base64. */
export function jsonBytes(bytes: Uint8Array): JsonBytes {
  return isUtf8(bytes) ? bufferOf(bytes).toString("utf8") : base64Bytes(bytes);
}

function base64Bytes(bytes: Uint8Array): JsonBytes {
  return { base64: bufferOf(bytes).toString("base64") };
}

export function jsonEntry({ key, value, revision, ttlMs }: ShownEntry): object {
  return { key: jsonBytes(key), value: value && jsonBytes(value), revision, ttlMs };
}

/**
 * One line of an export, with its line end. A value is also written as base64 when its text, with
 * JSON's escapes, would make the line too long for `import`.
 */
export function formatEntryLine(
  { key, value, ttlMs }: ByteEntry,
  maxBytes = MAX_LINE_BYTES,
): string {
  const json = { key: jsonBytes(key), value: jsonBytes(value), ttlMs };
  // The longest escape, such as `\u0000`, takes six bytes for one.
  const isSurelyShort = 6 * (key.length + value.length) + 100 <= maxBytes;
  const line = JSON.stringify(json);
  if (isSurelyShort || Buffer.byteLength(line) <= maxBytes) return `${line}\n`;
  return jsonLine({ ...json, value: base64Bytes(value) });
}
