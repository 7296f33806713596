/** What the manifest says of time, so that the next opening can go on from there. */

/** One moment, by every clock there is; see `StoreTime`. */
export interface TimeRecord {
  /** Certain store time. */
  readonly storeMs: number;
  /** Claimed beyond that; negative after the wall clock went back. */
  readonly claimMs: number;
  /** For how long the claim has stood. */
  readonly heldMs: number;
  readonly wallMs: number;
  /** Which start of the machine `uptimeMs` counts from; empty: nobody knows. */
  readonly start: string;
  readonly uptimeMs: number;
}

/** For a copy that knows of no clock but its maker's wall clock. */
export function recordOf(storeMs: number, wallMs: number): TimeRecord {
  return { storeMs, claimMs: 0, heldMs: 0, wallMs, start: "", uptimeMs: 0 };
}

/**
 * Expiries on disk that were counted from a wrong time. Those of the records with numbers in
 * `[fromSequence, beforeSequence)` that lie in `(afterMs, upToMs]` are `byMs` later than they say.
 */
export interface ExpiryCorrection {
  readonly fromSequence: number;
  readonly beforeSequence: number;
  readonly afterMs: number;
  readonly upToMs: number;
  readonly byMs: number;
}

/** More are not kept: each comes from a clock that was put right soon after an opening. */
const MAX_CORRECTIONS = 100;
/** A clock that was this far ahead has frozen the time of a store, in a release that let it. */
const FROZEN_MS = 24 * 3_600_000;

export function withCorrection(
  corrections: readonly ExpiryCorrection[] = [],
  correction: ExpiryCorrection,
): ExpiryCorrection[] {
  const all = [...corrections, correction];
  // The first may be the one that healed the whole store.
  return all.length > MAX_CORRECTIONS
    ? [...all.slice(0, 1), ...all.slice(1 - MAX_CORRECTIONS)]
    : all;
}

/** When a record expires that says `expiresAt`. */
export function correctedExpiry(
  corrections: readonly ExpiryCorrection[],
  sequence: number,
  expiresAt: number,
): number {
  let corrected = expiresAt;
  if (expiresAt === 0) return 0;
  for (const { fromSequence, beforeSequence, afterMs, upToMs, byMs } of corrections) {
    const isMeant = sequence >= fromSequence && sequence < beforeSequence;
    // In the past it may lie, but 0 is never.
    if (isMeant && corrected > afterMs && corrected <= upToMs)
      corrected = Math.max(1, corrected + byMs);
  }
  return corrected;
}

/**
 * For a store whose time stood still since a clock was far ahead, as the floor shows that was judged then.
 * Its time goes on from there. But keys that have time left by a clock that is right were never meant to
 * be gone: those that expire nearer to now than to the floor.
 * @returns `undefined` when time did not stand still
 */
export function correctionOfFrozen(
  floorMs: number,
  wallMs: number,
  beforeSequence: number,
): ExpiryCorrection | undefined {
  const byMs = floorMs - wallMs;
  if (byMs <= 0) return undefined;
  if (byMs < FROZEN_MS) {
    // Nothing beyond the floor was judged: that expires when the wall clock says so.
    const upToMs = Number.MAX_SAFE_INTEGER - byMs;
    return { fromSequence: 0, beforeSequence, afterMs: floorMs, upToMs, byMs };
  }
  const upToMs = wallMs + Math.floor(byMs / 2);
  return { fromSequence: 0, beforeSequence, afterMs: wallMs, upToMs, byMs };
}
