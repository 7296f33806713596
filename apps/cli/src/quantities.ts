/** Durations, sizes and counts as people write them. `name` is the option's, for messages. */
import { UsageError } from "./errors.js";

export const UNIT_MS = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const;
/** The longest wait that options take; well below what a timer can hold. */
export const DAY_MS = UNIT_MS.d;

const UNIT_BYTES: Readonly<Record<string, number>> = {
  "": 1,
  KiB: 1024,
  MiB: 1024 ** 2,
  GiB: 1024 ** 3,
  TiB: 1024 ** 4,
};

/**
 * Reads `500ms`, `5s`, `1.5m`, `2h` or `7d` as whole milliseconds from 1 to `maxMs`. A bare number
 * is refused, because other tools mean seconds by it and Titan's APIs milliseconds.
 */
export function parseDuration(text: string, name: string, maxMs = Number.MAX_SAFE_INTEGER): number {
  const match = /^(\d+(?:\.\d+)?)(ms|s|m|h|d)$/.exec(text);
  if (match === null) {
    throw new UsageError(`${name} takes a duration with a unit, such as 500ms, 5s, 2m, 1h or 7d`);
  }
  const ms = Math.round(Number(match[1]) * UNIT_MS[match[2] as keyof typeof UNIT_MS]);
  if (ms < 1) throw new UsageError(`${name} must be at least 1ms`);
  if (ms > maxMs) throw new UsageError(`${name} must be at most ${maxMs}ms`);
  return ms;
}

/** Reads `100`, `4KiB` or `1MiB` as bytes from 0 to `max`. */
export function parseSize(text: string, name: string, max = Number.MAX_SAFE_INTEGER): number {
  const match = /^(\d+)([KMGT]iB|)$/.exec(text);
  if (match === null) {
    throw new UsageError(`${name} takes a size, such as 100, 4KiB or 1MiB, not '${text}'`);
  }
  const bytes = Number(match[1]) * (UNIT_BYTES[match[2] ?? ""] ?? 1);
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
