/**
 * Finds and removes the expired keys of the disk index (an LSM tree of memtables and sorted runs).
 *
 * A *correction* shifts the expiry times that were computed while the clock was wrong. The index stores
 * the original times and applies corrections on every read, so that none can be applied twice.
 */

import {
  correctedExpiry,
  type ExpiryCorrection,
  withCorrection,
} from "../../model/time/time-record.js";
import { createLocation, type IndexExpiries, type Location } from "../key-index.js";
import type { KeyWords } from "../keys/key-words.js";
import type { DiskIndex } from "./disk-index.js";
import type { Memtable } from "./memtable.js";
import { MemtableCursor } from "./memtable-cursor.js";

const ENTRIES_PER_STEP = 512;

export class DiskExpiries implements IndexExpiries {
  readonly #index: DiskIndex;
  readonly #onCorrected: () => void;
  #corrections: readonly ExpiryCorrection[];

  constructor(
    index: DiskIndex,
    onCorrected: () => void,
    corrections: readonly ExpiryCorrection[] = [],
  ) {
    this.#index = index;
    this.#onCorrected = onCorrected;
    this.#corrections = corrections;
  }

  /** The real expiry of a stored entry. */
  of({ sequence, expiresAt }: Location): number {
    return expiresAt === 0 ? 0 : correctedExpiry(this.#corrections, sequence, expiresAt);
  }

  /** Visits no keys, so the caller must drop all expiries that it has cached. */
  *correct(correction: ExpiryCorrection): Generator<void> {
    this.#corrections = withCorrection(this.#corrections, correction);
    this.#onCorrected();
    yield;
  }

  *forget(
    time: number,
    onForgotten: (from: Location) => void,
  ): Generator<Promise<void> | void, number> {
    const index = this.#index;
    const found = createLocation();
    // The most by which the corrections can make an expiry earlier than the stored one.
    const marginMs = this.#corrections.reduce((sum, { byMs }) => sum + Math.max(0, -byMs), 0);
    const visit = (key: KeyWords, stored: Location): boolean => {
      if (this.of(stored) > time) return false;
      index.probe.loadWords(key);
      if (index.find(found) && found.sequence === stored.sequence) {
        index.forgetFound(found);
        onForgotten(found);
      }
      return true;
    };
    const { active, frozen } = index;
    const runs = index.tree.current.retain();
    try {
      const inActive = yield* sweep(active, time + marginMs, visit);
      const inFrozen = frozen ? yield* sweep(frozen, time + marginMs, visit) : inActive;
      const inRuns = yield* runs.due(time + marginMs, visit);
      return Math.min(inActive, inFrozen, inRuns) - marginMs;
    } catch (error) {
      throw index.noteFailure(error);
    } finally {
      runs.release();
    }
  }
}

/** Visits the memtable's entries that expire by `time`, and returns the earliest remaining expiry. */
function* sweep(
  table: Memtable,
  time: number,
  visit: (key: KeyWords, stored: Location) => boolean,
): Generator<void, number> {
  const before = table.earliestExpiry;
  if (before > time) return before;
  // Reset the minimum. Writes that happen while the sweep yields will lower it again.
  table.earliestExpiry = Number.POSITIVE_INFINITY;
  let earliest = Number.POSITIVE_INFINITY;
  const cursor = new MemtableCursor(table);
  let hasEntry = cursor.seek(undefined);
  try {
    for (let count = 1; hasEntry; hasEntry = cursor.next(), count++) {
      const expiresAt = cursor.isTombstone ? 0 : cursor.entry.expiresAt;
      const remains = expiresAt !== 0 && (expiresAt > time || !visit(cursor.key, cursor.entry));
      if (remains) earliest = Math.min(earliest, expiresAt);
      if (count % ENTRIES_PER_STEP === 0) yield;
    }
  } finally {
    table.earliestExpiry = Math.min(table.earliestExpiry, hasEntry ? before : earliest);
  }
  return table.earliestExpiry;
}
