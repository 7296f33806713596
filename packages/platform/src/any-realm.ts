/**
 * Type checks that work across realms. Test environments and `vm` have their own `Error` and
 * `Uint8Array`, so `instanceof` fails for values from Node's own modules.
 */
import { inspect, types } from "node:util";

/** Whether `value` is a `Uint8Array`, which includes a `Buffer`. */
export function isBytes(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array || types.isUint8Array(value);
}

export function isError(value: unknown): value is Error {
  return value instanceof Error || types.isNativeError(value);
}

/** Whether `value` is a `RangeError`, such as a read past the end of a `Buffer` throws. */
export function isRangeError(value: unknown): value is RangeError {
  return isError(value) && value.name === "RangeError";
}

/** The message of any thrown value. */
export function reasonOf(error: unknown): string {
  if (isError(error)) return error.message;
  try {
    return String(error);
  } catch {
    // An object without a prototype has no string form.
    return inspect(error);
  }
}

/** The POSIX code of an operating system's error, such as `"ENOSPC"`. */
export function posixCode(error: unknown): string | undefined {
  if (typeof error !== "object" || error === null || !("code" in error)) return undefined;
  return typeof error.code === "string" ? error.code : undefined;
}

/** Whether a call failed before it began, because no file can be opened. */
export function isOutOfDescriptors(error: unknown): boolean {
  const code = posixCode(error);
  return code === "EMFILE" || code === "ENFILE";
}
