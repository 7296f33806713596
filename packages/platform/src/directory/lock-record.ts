/**
 * The record in a lock file: one line of JSON and, for a store, its CRC-32 on a second line. Fields that
 * are not known are left alone, so releases can read each other's locks.
 */
import { crc32 } from "node:zlib";
import { withLineFeeds } from "../line-ends.js";
import type { DirectoryHolder } from "../ports.js";

export interface LockRecord extends DirectoryHolder {
  /** Tells this lock from every other. */
  readonly nonce: string;
}

/**
 * @param isChecked whether to append a checksum. The lock of the Raft log has none, because
 *   releases read that lock as plain JSON.
 */
export function encodeRecord(record: LockRecord, isChecked: boolean): Buffer {
  const text = JSON.stringify(record);
  return Buffer.from(isChecked ? `${text}\n${checksumOf(text)}\n` : text);
}

/** Returns `undefined` if the bytes do not identify a holder, or fail their checksum. */
export function decodeRecord(bytes: Uint8Array, isChecked: boolean): LockRecord | undefined {
  const [text = "", checksum, ...rest] = withLineFeeds(bytes).toString("utf8").split("\n");
  // Without the checksum, a flipped bit could make a living holder look like a dead process.
  if (isChecked && (checksum !== checksumOf(text) || rest.join("") !== "")) return undefined;
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch {
    return undefined;
  }
  if (typeof parsed !== "object" || parsed === null) return undefined;
  const { pid, host, startToken, nonce, guard } = parsed as Record<keyof LockRecord, unknown>;
  const isRecord =
    typeof pid === "number" &&
    typeof host === "string" &&
    typeof startToken === "string" &&
    typeof nonce === "string" &&
    /^[0-9a-f]{16}$/.test(nonce);
  if (!isRecord) return undefined;
  return { pid, host, startToken, nonce, ...(typeof guard === "string" ? { guard } : {}) };
}

function checksumOf(text: string): string {
  return crc32(text).toString(16).padStart(8, "0");
}
