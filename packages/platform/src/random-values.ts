/** Ids, tokens and salts from an injected source. */

import type { Random } from "./ports.js";

/** Draws an id or a token of `digits` hexadecimal digits. */
export function randomHex(random: Random, digits: number): string {
  let text = "";
  while (text.length < digits)
    text += random
      .nextInt(2 ** 32)
      .toString(16)
      .padStart(8, "0");
  return text.slice(0, digits);
}

/** @param length a multiple of 4 */
export function randomBytes(random: Random, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(length);
  for (let at = 0; at < length; at += 4) bytes.writeUInt32LE(random.nextInt(2 ** 32), at);
  return bytes;
}
