/**
 * Compares a *hint* (a file that lists the records of a data file) with those records while they
 * are scanned in order.
 */

import {
  BATCH_END,
  BATCH_PART,
  CONTROL,
  HAS_EXPIRY,
  type RecordHeader,
  TOMBSTONE,
} from "../../files/format/record-format.js";
import type { HintCursor } from "../../files/hint-cursor.js";
import type { LostRecord } from "./damage.js";

/** Whether a scan resumes inside a batch after a damaged range. */
export type BatchState = "inside a batch" | "between batches" | "unknown";

/** The hint's information about one damaged record. */
export interface HintedLoss {
  /** `undefined` for the engine's own control records. */
  readonly lost: LostRecord | undefined;
  /** Where the record ends. */
  readonly end: number;
  readonly sequence: number;
  readonly isBatchMember: boolean;
  readonly before: BatchState;
}

export class HintComparison {
  readonly #cursor: HintCursor | undefined;
  #mismatch: string | undefined;

  constructor(cursor: HintCursor | undefined) {
    this.#cursor = cursor;
  }

  /** Compares a sound record; `expiresAt` is the time floor of a control record. */
  compare(header: Readonly<RecordHeader>, key: Buffer, expiresAt: number, position: number): void {
    const cursor = this.#usable(position);
    if (cursor === undefined) return;
    const { entry } = cursor;
    const flags = header.flags & CONTROL ? CONTROL | HAS_EXPIRY : header.flags;
    const isSame =
      !cursor.isAtEnd &&
      entry.position === position &&
      entry.sequence === header.sequence &&
      entry.flags === flags &&
      entry.valueSize === header.valueSize &&
      entry.expiresAt === expiresAt &&
      cursor.key.equals(key);
    if (isSame) cursor.next();
    else this.#mismatch = `its entry for the record at ${position} does not match the data file`;
  }

  /**
   * Consumes the hint's entry for the damaged record at `position`. The data file ends at
   * `fileEnd`.
   */
  take(position: number, fileEnd: number): HintedLoss | undefined {
    const cursor = this.#usable(position);
    if (cursor === undefined) return undefined;
    const { flags, sequence } = cursor.entry;
    if (cursor.isAtEnd || cursor.entry.position !== position) {
      this.#mismatch = `it has no entry for the record at ${position}`;
      return undefined;
    }
    const { key } = cursor;
    const isDeletion = (flags & TOMBSTONE) !== 0;
    const lost: LostRecord | undefined =
      flags & CONTROL
        ? undefined
        : { key: Uint8Array.from(key), sequence, isDeletion, source: "hint" };
    const before = flags & BATCH_PART ? "inside a batch" : "between batches";
    const isBatchMember = (flags & (BATCH_PART | BATCH_END)) !== 0;
    cursor.next();
    const end = cursor.isAtEnd ? cursor.header.coveredBytes : cursor.entry.position;
    if (end <= position || end > fileEnd) {
      this.#mismatch = "its entries are not in the order of the data file";
      return undefined;
    }
    return { lost, end, sequence, isBatchMember, before };
  }

  /** Returns the reason why the hint is unusable, or `undefined` if it agrees with the data. */
  finish(): string | undefined {
    if (this.#cursor === undefined || this.#mismatch !== undefined) return this.#mismatch;
    return this.#cursor.isAtEnd
      ? this.#cursor.fault
      : "it has entries for records that do not exist";
  }

  #usable(position: number): HintCursor | undefined {
    if (this.#mismatch !== undefined || this.#cursor === undefined) return undefined;
    return position < this.#cursor.header.coveredBytes ? this.#cursor : undefined;
  }
}
