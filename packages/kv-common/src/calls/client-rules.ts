/**
 * Constants and key checks that the SDK shares with the backup package, which must not import the
 * SDK.
 */

import { isBytes } from "@titan/platform";
import { utf8ToBytes } from "../values/values.js";

/** Set on each `ClientError`, whichever copy of the SDK made it. */
export const CLIENT_ERROR_MARK: unique symbol = Symbol.for("@titan/client:ClientError");

/** A lock's value begins with this many hex digits, which identify its holder. */
export const OWNER_DIGITS = 32;
/**
 * The fixed suffix of a lock holder's ID, whose other digits are random. A restore uses it to tell
 * a lock from an application's own hexadecimal token.
 */
export const OWNER_MARK = "10c4ed01";

/** The contract's limit on the length of a key (kv.proto). */
export const MAX_KEY_BYTES = 65_535;

/** Checks and encodes a key, a prefix or a bound of a range. It may be empty. */
export function boundToBytes(bound: string | Uint8Array, what: string): Uint8Array {
  if (typeof bound !== "string" && !isBytes(bound)) {
    const kind = bound === null ? "null" : typeof bound;
    const advice = Array.isArray(bound) ? "; for a tuple, use encodeKey()" : "";
    throw new TypeError(`a ${what} must be a string or a Uint8Array, not ${kind}${advice}`);
  }
  const bytes = typeof bound === "string" ? utf8ToBytes(bound) : copyOf(bound);
  if (bytes.length > MAX_KEY_BYTES) {
    throw new RangeError(`a ${what} must have at most ${MAX_KEY_BYTES} bytes, got ${bytes.length}`);
  }
  return bytes;
}

/**
 * Copies a caller's bytes, because the caller may reuse its buffer before the request is sent or
 * retried.
 */
export function copyOf(bytes: Uint8Array): Uint8Array {
  const copy = Buffer.from(bytes);
  return Buffer.isBuffer(bytes) ? copy : new Uint8Array(copy.buffer, copy.byteOffset, copy.length);
}
