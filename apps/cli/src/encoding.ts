/**
 * Decodes what people type into the bytes that Titan stores.
 *
 * Text is UTF-8. In the shell `\xNN` stands for any byte. Inside a JavaScript string such a byte
 * travels as the lone surrogate U+DC00 + byte, as in Python's PEP 383, because no valid text
 * contains one. {@link decodeArgument} turns it back.
 */

import { Buffer } from "node:buffer";
import { MAX_KEY_BYTES } from "@titan/kv-common";
import { decodeBytes, excerpt } from "@titan/kv-common/import";
import { UsageError } from "./errors.js";

export const ENCODINGS = Object.freeze(["utf8", "hex", "base64"] as const);

/** How bytes are written in arguments and in text output. */
export type Encoding = (typeof ENCODINGS)[number];

/** An encoding for keys and one for values. */
export interface Encodings {
  readonly key: Encoding;
  readonly value: Encoding;
}

const ESCAPED_BYTE = 0xdc00;
const LONE_SURROGATE = /\p{Surrogate}/u;

/** The character that stands for `byte`, 0 to 255, until {@link decodeArgument} decodes it. */
export function escapedByte(byte: number): string {
  return String.fromCharCode(ESCAPED_BYTE + byte);
}

/**
 * The bytes that `text` stands for. `what` names it in messages: "key", "value", "prefix".
 * @throws UsageError when it is not such an encoding, or had invalid bytes
 */
export function decodeArgument(text: string, encoding: Encoding, what: string): Uint8Array {
  if (encoding !== "utf8") {
    const bytes = decodeBytes(text, encoding);
    if (bytes !== undefined) return bytes;
    const hint = encoding === "hex" ? ": two digits 0-9 a-f for each byte" : "";
    throw new UsageError(`the ${what} ${excerpt(text)} is not ${encoding}${hint}`);
  }
  if (text.includes("\uFFFD")) {
    // Node replaces bytes that are not UTF-8 with U+FFFD before we can see them. Continuing would
    // store something other than what was typed.
    throw new UsageError(
      `the ${what} has bytes that are not UTF-8 (or the character U+FFFD); write it with --hex or ` +
        "--base64, or as \\xNN in the shell",
    );
  }
  return LONE_SURROGATE.test(text) ? decodeEscapedBytes(text, what) : Buffer.from(text, "utf8");
}

function decodeEscapedBytes(text: string, what: string): Uint8Array {
  const parts: Buffer[] = [];
  for (const character of text) {
    const code = character.charCodeAt(0);
    const isEscaped = character.length === 1 && code >= ESCAPED_BYTE && code <= ESCAPED_BYTE + 0xff;
    if (isEscaped) parts.push(Buffer.of(code - ESCAPED_BYTE));
    else if (!LONE_SURROGATE.test(character)) parts.push(Buffer.from(character, "utf8"));
    else throw new UsageError(`the ${what} has an unpaired surrogate, which is not valid Unicode`);
  }
  return Buffer.concat(parts);
}

/** Returns `bytes`. @throws UsageError when they cannot be a key */
export function checkKey(bytes: Uint8Array): Uint8Array {
  if (bytes.length === 0)
    throw new UsageError("the key is empty; a key must have at least one byte");
  return checkLength(bytes, "key");
}

export function checkLength(bytes: Uint8Array, what: string): Uint8Array {
  if (bytes.length <= MAX_KEY_BYTES) return bytes;
  throw new UsageError(`the ${what} has ${bytes.length} bytes; the maximum is ${MAX_KEY_BYTES}`);
}
