/** Writes entries as lines of JSON. Bytes that are not UTF-8 are written as base64. */
import { isUtf8 } from "node:buffer";
import { MAX_RECORD_LENGTH } from "@titan/kv-common/import";
import { asBuffer } from "../model/bytes.js";

export interface LineEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly expiresAtMs: number | undefined;
}

/** A string, or `{ base64 }` for bytes that are not UTF-8. */
export function toJsonBytes(bytes: Uint8Array): string | { readonly base64: string } {
  const buffer = asBuffer(bytes);
  return isUtf8(buffer) ? buffer.toString("utf8") : { base64: buffer.toString("base64") };
}

export function formatLine({ key, value, expiresAtMs }: LineEntry): string {
  const entry = { key: toJsonBytes(key), value: toJsonBytes(value), expiresAtMs };
  const line = `${JSON.stringify(entry)}\n`;
  if (Buffer.byteLength(line) <= MAX_RECORD_LENGTH) return line;
  // JSON takes six bytes for a control character, which can make text too long to be read back.
  const base64 = asBuffer(value).toString("base64");
  return `${JSON.stringify({ ...entry, value: { base64 } })}\n`;
}
