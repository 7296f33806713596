/** Durations, sizes and counts as people write them. `name` is the option's, for messages. */
import { DURATION_UNITS, parseQuantity, SIZE_UNITS } from "@titan/platform";
import { UsageError } from "./errors.js";

/** The longest wait that options take; well below what a timer can hold. */
export const DAY_MS = 86_400_000;

/**
 * Reads `500ms`, `5s`, `1.5m`, `2h` or `7d` as whole milliseconds from 1 to `maxMs`. A bare number
 * is refused, because other tools mean seconds by it and Titan's APIs milliseconds.
 */
export function parseDuration(text: string, name: string, maxMs = Number.MAX_SAFE_INTEGER): number {
  const ms = Math.round(parseQuantity(text, DURATION_UNITS));
  if (Number.isNaN(ms) || text.includes(" ")) {
    throw new UsageError(`${name} takes a duration with a unit, such as 500ms, 5s, 2m, 1h or 7d`);
  }
  if (ms < 1) throw new UsageError(`${name} must be at least 1ms`);
  if (ms > maxMs) throw new UsageError(`${name} must be at most ${maxMs}ms`);
  return ms;
}

/** Reads `100`, `4KiB` or `1MiB` as bytes from 0 to `max`. */
export function parseSize(text: string, name: string, max = Number.MAX_SAFE_INTEGER): number {
  const bytes = parseQuantity(text, SIZE_UNITS);
  if (!/^\d+([KMGT]iB|)$/.test(text)) {
    throw new UsageError(`${name} takes a size, such as 100, 4KiB or 1MiB, not '${text}'`);
  }
  if (bytes > max) throw new UsageError(`${name} must be at most ${max} bytes, not ${text}`);
  return bytes;
}

/** Reads a whole number from 1 to `max`. */
export function parseCount(text: string, name: string, max = Number.MAX_SAFE_INTEGER): number {
  const count = Number(text);
  if (/^\d+$/.test(text) && count >= 1 && count <= max) return count;
  if (count > max && max < Number.MAX_SAFE_INTEGER) {
    throw new UsageError(`${name} must be at most ${max}, not ${text}`);
  }
  throw new UsageError(`${name} takes a positive integer, not '${text}'`);
}
