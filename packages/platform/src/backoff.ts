/** Exponential back-off. */

import type { Random } from "./ports.js";

/** Bounds of a series of waits, in milliseconds. Invariant: `1 <= baseMs <= maxMs`. */
export interface BackoffBounds {
  readonly baseMs: number;
  readonly maxMs: number;
}

/** The wait after `failures` (at least 1) in a row, without jitter. It doubles up to `maxMs`. */
export function backoffMs(failures: number, { baseMs, maxMs }: BackoffBounds): number {
  return Math.min(maxMs, baseMs * 2 ** (failures - 1));
}

/** Draws a wait from 0 to {@link backoffMs}, which best spreads the retries of many callers. */
export function fullJitterMs(random: Random, failures: number, bounds: BackoffBounds): number {
  return random.nextInt(Math.floor(backoffMs(failures, bounds)) + 1);
}

/** Draws a wait from the upper half of that range, for a single caller that must not spin. */
export function equalJitterMs(random: Random, failures: number, bounds: BackoffBounds): number {
  const half = Math.ceil(backoffMs(failures, bounds) / 2);
  return half + random.nextInt(half + 1);
}
