/** Encodes and decodes binary keys and values as text in URLs and JSON. */

import { isUtf8 } from "node:buffer";
import { invalidField } from "../../model/kv/kv-error.js";

export const KEY_ENCODINGS = ["utf8", "hex", "base64"] as const;
type KeyEncoding = (typeof KEY_ENCODINGS)[number];

export const NO_BYTES: Buffer = Buffer.alloc(0);
const LONE_SURROGATE = /\p{Surrogate}/u;
/**
 * Control characters, which make a value be sent as base64. JSON would need six bytes for each, and
 * terminals interpret them.
 */
// oxlint-disable-next-line no-control-regex
const CONTROL = /[\0-\x08\x0b\x0c\x0e-\x1f]/;

/** @param text from a URL, with one character for each byte */
export function keyOfUrl(field: string, text = "", encoding: KeyEncoding = "utf8"): Buffer {
  if (encoding === "base64") return fromBase64(field, text);
  if (encoding === "utf8") return Buffer.from(text, "latin1");
  if (text.length % 2 === 0 && /^[\da-f]*$/i.test(text)) return Buffer.from(text, "hex");
  throw invalidField(field, "expected pairs of hexadecimal digits");
}

/**
 * Decodes standard or URL-safe base64, with or without padding. Unlike Node's decoder, it rejects
 * invalid characters.
 */
export function fromBase64(field: string, text: string): Buffer {
  const bytes = Buffer.from(text, "base64");
  const digits = text.replace(/={1,2}$/, "");
  const isWhole = Math.ceil((bytes.length * 4) / 3) === digits.length;
  if (isWhole && !/[^\w+/-]/.test(digits)) return bytes;
  throw invalidField(field, "expected base64");
}

export function toBase64Url(bytes: Uint8Array): string {
  return bufferOf(bytes).toString("base64url");
}

type Field = "key" | "value";
type Fields = { [Name in Field | `${Field}Base64`]?: string | undefined };

/**
 * Reads the field `NAME`, which is text, or `NAMEBase64`.
 * @param path of `source` in the request @throws KvError `FIELD_INVALID`
 */
export function readBytes(source: Fields, name: Field, path: string): Buffer {
  const text: string | undefined = source[name];
  const encoded: string | undefined = source[`${name}Base64`];
  if (text === undefined && encoded !== undefined) {
    return fromBase64(`${path}.${name}Base64`, encoded);
  }
  if (text === undefined || encoded !== undefined) {
    throw invalidField(path, `expected either ${name} or ${name}Base64`);
  }
  if (!LONE_SURROGATE.test(text)) return Buffer.from(text);
  throw invalidField(`${path}.${name}`, `has half of a surrogate pair: use ${name}Base64`);
}

/** Adds the field `NAME` to `fields` if the bytes are text, and otherwise `NAMEBase64`. */
export function showBytes(
  name: Field,
  bytes: Uint8Array,
  isAlwaysBase64 = false,
  fields: Fields = {},
): Fields {
  const buffer = bytes instanceof Buffer ? bytes : bufferOf(bytes);
  const text = !isAlwaysBase64 && isUtf8(buffer) ? buffer.toString() : undefined;
  if (text !== undefined && !CONTROL.test(text)) fields[name] = text;
  else fields[`${name}Base64`] = buffer.toString("base64");
  return fields;
}

function bufferOf({ buffer, byteOffset, byteLength }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength);
}
