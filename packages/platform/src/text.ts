/**
 * Turns the bytes of users' files into text. It has its own entry point, so that stores do not
 * include the library.
 */
import { TextDecoder } from "node:util";
import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js";

export { getBOMEncoding };

/**
 * Decodes UTF-8, or the encoding that a byte order mark names. The mark is removed.
 * @param options with `fatal`, invalid bytes throw a `TypeError` instead of becoming U+FFFD
 */
export function decodeText(bytes: Uint8Array, options?: { readonly fatal: boolean }): string {
  return new TextDecoder(getBOMEncoding(bytes) ?? "utf-8", options).decode(bytes);
}
