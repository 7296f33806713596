/** Checks of arguments. A wrong type is a TypeError, and a wrong value a RangeError. */

import { wrongType } from "@titan/platform/portable-checks";

export function checkFunction(name: string, value: unknown): void {
  if (typeof value !== "function") throw wrongType(name, "a function", value);
}

/**
 * Rejects a promise from a callback, which would otherwise count as true or be used as the value.
 */
export function refusePromise<T>(callback: string, result: T): T {
  if (typeof (result as { then?: unknown } | undefined)?.then !== "function") return result;
  throw new TypeError(`${callback} returned a promise; pass a function that is not async`);
}
