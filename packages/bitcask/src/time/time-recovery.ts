import { turnOfEventLoop } from "@titan/platform";
import type { Manifest } from "../format/manifest.js";
import type { Keydir } from "../keydir/keydir.js";
import type { Clock } from "../ports.js";
import { StoreTime } from "./store-time.js";
import { correctionOfFrozen, type ExpiryCorrection, withCorrection } from "./time-record.js";

/** The time of a store that was just read, and how expiries in its files differ from what they say. */
export async function recoverTime(
  clock: Clock,
  { time: record, expiryCorrections = [] }: Manifest,
  found: {
    readonly keydir: Keydir;
    readonly timeFloorMs: number;
    readonly nextSequence: number;
  },
): Promise<{
  readonly now: StoreTime;
  readonly expiryCorrections: readonly ExpiryCorrection[];
  /** Whether the keydir has other expiries than what it was filled from. */
  readonly hasHealed: boolean;
}> {
  const { keydir, timeFloorMs: floor, nextSequence: beforeSequence } = found;
  const wallMs = Math.floor(clock.wallMs());
  const correction =
    record === undefined
      ? correctionOfFrozen({ floorMs: floor, wallMs, beforeSequence })
      : undefined;
  const now = new StoreTime(clock, { floor, record, isEmpty: keydir.size === 0 });
  if (correction === undefined) return { now, expiryCorrections, hasHealed: false };
  for (const _ of keydir.expiries.correct(correction, () => undefined)) await turnOfEventLoop();
  const all = withCorrection(expiryCorrections, correction);
  return { now, expiryCorrections: all, hasHealed: true };
}
