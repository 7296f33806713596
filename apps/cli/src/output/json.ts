/** Keys and values in JSON output. */
import { Buffer, isUtf8 } from "node:buffer";
import { MAX_RECORD_LENGTH } from "@titan/kv-common/import";
import type { Encoding, Encodings } from "../encoding.js";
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

export type ExportedEntry = ShownEntry & {
  readonly value: Uint8Array;
  readonly expiresAtMs?: number;
  /** Marks a further value of the previous line's key. */
  readonly sibling?: true;
};

/** `import --hex` and `--base64` decode strings, so an export with these options writes none. */
function encoded(bytes: Uint8Array, encoding: Encoding = "utf8"): JsonBytes {
  return encoding === "utf8" ? jsonBytes(bytes) : base64Bytes(bytes);
}

/**
 * One line of an export, with its line end. A value is also written as base64 when its text, with
 * JSON's escapes, would make the line too long for `import`.
 */
export function formatEntryLine(
  { key, value, ttlMs, expiresAtMs, sibling }: ExportedEntry,
  maxBytes = MAX_RECORD_LENGTH,
  encodings?: Encodings,
): string {
  const json = {
    key: encoded(key, encodings?.key),
    value: encoded(value, encodings?.value),
    ttlMs,
    expiresAtMs,
    sibling,
  };
  // The longest escape, such as `\u0000`, takes six bytes for one.
  const isSurelyShort = 6 * (key.length + value.length) + 100 <= maxBytes;
  const line = JSON.stringify(json);
  if (isSurelyShort || Buffer.byteLength(line) <= maxBytes) return `${line}\n`;
  return jsonLine({ ...json, value: base64Bytes(value) });
}
