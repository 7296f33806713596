/** Escapes bytes so that they are safe to show in a terminal or on one line. */

import { type Buffer, isUtf8 } from "node:buffer";
import { bufferOf } from "@titan/kv-common/import";
import { escapeControls } from "@titan/platform";
import type { Encoding } from "../encoding.js";

const NAMED: Readonly<Record<string, string>> = {
  "\n": "\\n",
  "\r": "\\r",
  "\t": "\\t",
  "\\": "\\\\",
};

/**
 * One line of text for `bytes`. With `"utf8"`, backslash, tab and line ends become `\\ \t \n \r` and
 * every other unsafe or non-UTF-8 byte `\xNN`; the shell's double quotes read all of that back.
 */
export function printable(bytes: Uint8Array, encoding: Encoding = "utf8"): string {
  const buffer = bufferOf(bytes);
  if (encoding !== "utf8") return buffer.toString(encoding);
  if (isUtf8(buffer)) {
    const text = buffer.toString("utf8");
    if (isPlain(text) && !text.includes("\\")) return text;
  }
  let line = "";
  for (let at = 0; at < buffer.length;) {
    const character = characterAt(buffer, at);
    line += escapeCharacter(character);
    at += character.length;
  }
  return line;
}

/**
 * A value for a terminal: as it is when it is plain text, else as {@link printable} writes it.
 * `isExact` says which.
 */
export function terminalText(bytes: Uint8Array): { text: string; isExact: boolean } {
  const text = isUtf8(bytes) ? bufferOf(bytes).toString("utf8") : undefined;
  if (text !== undefined && escapeControls(text, "\n\t") === text) return { text, isExact: true };
  return { text: printable(bytes), isExact: false };
}

/** Readers would take U+FFFD for lost bytes, so it is not plain either. */
function isPlain(text: string): boolean {
  return escapeControls(text) === text && !text.includes("\ufffd");
}

/** The bytes of the UTF-8 character that begins at `at`, or one byte when there is none. */
function characterAt(buffer: Buffer, at: number): Buffer {
  const lead = buffer[at] ?? 0;
  const length = lead < 0xc0 ? 1 : lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
  const character = buffer.subarray(at, at + length);
  return isUtf8(character) ? character : buffer.subarray(at, at + 1);
}

function escapeCharacter(character: Buffer): string {
  if (isUtf8(character)) {
    const text = character.toString("utf8");
    const named = NAMED[text];
    if (named !== undefined) return named;
    if (isPlain(text)) return text;
  }
  return Array.from(character, (byte) => `\\x${byte.toString(16).padStart(2, "0")}`).join("");
}
