/** Reads the small files that operators write: configuration, keys and tokens. */

import { closeSync, openSync, readSync } from "node:fs";
import { isAbsolute, resolve } from "node:path";
import { posixCode, reasonWithoutPath } from "@titan/platform";
import { decodeText, getBOMEncoding } from "@titan/platform/text";

const MAX_FILE_BYTES = 1024 * 1024;

export const HAS_NUL_BYTES =
  "it contains NUL bytes (binary data, UTF-32, or UTF-16 without a byte order mark)";

/**
 * Reads a file or pipe of at most 1 MiB.
 * @throws Error whose message says why it cannot be read
 */
export function readSettingsFile(path: string): Buffer {
  const buffer = Buffer.alloc(MAX_FILE_BYTES + 1);
  let length = 0;
  let descriptor: number | undefined;
  try {
    descriptor = openSync(path, "r");
    while (length < buffer.length) {
      const count = readSync(descriptor, buffer, length, buffer.length - length, null);
      if (count === 0) return buffer.subarray(0, length);
      length += count;
    }
  } catch (cause) {
    throw new Error(explainReadError(cause, path), { cause });
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
  throw new Error("it is larger than 1 MiB");
}

function explainReadError(error: unknown, path: string): string {
  const code = posixCode(error);
  if (code === "EISDIR") {
    return "it is a directory (Docker creates one when the source of a mount does not exist)";
  }
  if (code === "EACCES") {
    return `EACCES: permission denied for user ID ${process.getuid?.() ?? "of this process"}`;
  }
  if (code !== "ENOENT") return reasonWithoutPath(error);
  if (path.startsWith("~")) return 'ENOENT: no such file ("~" is not expanded)';
  return `ENOENT: no such file${isAbsolute(path) ? "" : ` (the working directory is ${resolve()})`}`;
}

/** @throws Error that says why the file is not text, and names the first line with invalid bytes */
export function decodeValidText(bytes: Uint8Array): string {
  const text = decodeText(bytes);
  if (text.includes("\0")) throw new Error(`${HAS_NUL_BYTES}; save it as UTF-8 text`);
  try {
    return decodeText(bytes, { fatal: true });
  } catch (cause) {
    const line = text.slice(0, text.indexOf("\uFFFD")).split(/\r\n?|\n/).length;
    const encoding = getBOMEncoding(bytes)?.toUpperCase() ?? "UTF-8";
    throw new Error(`line ${line} is not valid ${encoding}; save the file as UTF-8`, { cause });
  }
}
