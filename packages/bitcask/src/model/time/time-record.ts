/**
 * The clock readings and expiry corrections that the manifest stores, so that the store's own clock can
 * continue at the next opening (see `store-time.ts`). *Certain* time has been measured, while a *claim*
 * is elapsed time for which the wall clock is the only evidence. The *floor* is the latest expiry known
 * to have passed.
 */

/** One moment by the store's clock, the wall clock and the uptime; see `StoreTime`. */
export interface TimeRecord {
  /** Certain store time. */
  readonly storeMs: number;
  /** The time claimed beyond `storeMs`; negative after the wall clock went back. */
  readonly claimMs: number;
  /** For how long the claim has stood. */
  readonly heldMs: number;
  readonly wallMs: number;
  /** Names the boot that `uptimeMs` counts from; empty if that is unknown. */
  readonly start: string;
  readonly uptimeMs: number;
}

/** The record for a restored backup, which knows only its maker's store time and wall clock. */
export function recordOf(storeMs: number, wallMs: number): TimeRecord {
  return { storeMs, claimMs: 0, heldMs: 0, wallMs, start: "", uptimeMs: 0 };
}

/**
 * Corrects expiries on disk that were computed from a wrong time. It applies to records with a
 * sequence number in `[fromSequence, beforeSequence)` and an expiry in `(afterMs, upToMs]`. Their
 * real expiry is `byMs` later than the stored one.
 */
export interface ExpiryCorrection {
  readonly fromSequence: number;
  readonly beforeSequence: number;
  readonly afterMs: number;
  readonly upToMs: number;
  readonly byMs: number;
}

/** In earlier releases, a clock that was this far ahead froze the time of a store. */
const FROZEN_MS = 24 * 3_600_000;

export function withCorrection(
  corrections: readonly ExpiryCorrection[] = [],
  correction: ExpiryCorrection,
): ExpiryCorrection[] {
  // Old corrections are never dropped, or their records would expire at the wrong time, or come
  // back after expiring.
  return [...corrections, correction];
}

/** The real expiry of a record whose stored expiry is `expiresAt`. */
export function correctedExpiry(
  corrections: readonly ExpiryCorrection[],
  sequence: number,
  expiresAt: number,
): number {
  let corrected = expiresAt;
  if (expiresAt === 0) return 0;
  for (const { fromSequence, beforeSequence, afterMs, upToMs, byMs } of corrections) {
    const isMeant = sequence >= fromSequence && sequence < beforeSequence;
    // The result may lie in the past, but must not be 0, which means never.
    if (isMeant && corrected > afterMs && corrected <= upToMs)
      corrected = Math.max(1, corrected + byMs);
  }
  return corrected;
}

/**
 * The correction for a store of an earlier release whose floor is ahead of the wall clock, because
 * a clock was once wrong. Time continues from the floor. Keys whose expiry is nearer to now than to
 * the floor keep the time that they have left.
 * @returns `undefined` if the floor is not ahead
 */
export function correctionOfFrozen(
  floorMs: number,
  wallMs: number,
  beforeSequence: number,
): ExpiryCorrection | undefined {
  const byMs = floorMs - wallMs;
  if (byMs <= 0) return undefined;
  if (byMs < FROZEN_MS) {
    // Keys beyond the floor were never seen as expired, so they expire by the wall clock.
    const upToMs = Number.MAX_SAFE_INTEGER - byMs;
    return { fromSequence: 0, beforeSequence, afterMs: floorMs, upToMs, byMs };
  }
  const upToMs = wallMs + Math.floor(byMs / 2);
  return { fromSequence: 0, beforeSequence, afterMs: wallMs, upToMs, byMs };
}
