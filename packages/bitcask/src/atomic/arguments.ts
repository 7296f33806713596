/** Checks of arguments that several atomic changes share. */

/** @throws RangeError unless `ms` is left out or a positive integer */
export function checkDuration(ms: number | undefined, name: string): void {
  if (ms === undefined || (Number.isSafeInteger(ms) && ms > 0)) return;
  throw new RangeError(`${name} must be a positive integer: ${ms}`);
}

/** @throws TypeError unless `list` is left out or an array */
export function toList<T>(list: readonly T[] | undefined, name: string): readonly T[] {
  if (list === undefined) return [];
  if (Array.isArray(list)) return list;
  throw new TypeError(`${name} must be an array`);
}

/** @throws TypeError unless `signal` is left out or an AbortSignal */
export function checkSignal(signal: AbortSignal | undefined): void {
  if (signal === undefined || typeof signal?.addEventListener === "function") return;
  throw new TypeError("signal must be an AbortSignal");
}
