/**
 * Holds back the records of a batch until its end has been seen. Records that belong to no batch pass
 * straight through, and so may overtake those of a batch.
 */
import { BATCH_END, BATCH_PART } from "../format/record-format.js";
import { HeldRecords } from "./held-records.js";
import type { LoadedRecord } from "./index-loader.js";

/** Delivered in one step: some tenths of a millisecond. */
const RECORDS_PER_STEP = 256;

export class BatchAssembler {
  readonly #deliver: (record: LoadedRecord, key: Uint8Array) => void;
  readonly #held = new HeldRecords();
  /** How many held records belong to batches whose end has been seen. */
  #completeCount = 0;
  #lastSequence = 0;
  /** Where the batch that is still open began. */
  openSince: number | undefined;
  /** In words, what breaks the rules of batches; `undefined` while nothing has. */
  fault: string | undefined;

  constructor(deliver: (record: LoadedRecord, key: Uint8Array) => void) {
    this.#deliver = deliver;
  }

  /**
   * Takes the next record of the file. Does nothing after a fault.
   * @returns whether the record was taken
   */
  add(record: LoadedRecord, key: Uint8Array, position: number): boolean {
    if (this.fault !== undefined) return false;
    const isMember = (record.flags & (BATCH_PART | BATCH_END)) !== 0;
    const isOpen = this.openSince !== undefined;
    if (isOpen && (!isMember || record.sequence !== this.#lastSequence + 1)) {
      this.fault = "a batch is interrupted by another record";
      return false;
    }
    this.#lastSequence = record.sequence;
    if (!isMember) {
      this.#deliver(record, key);
      return true;
    }
    if (record.flags & BATCH_PART) {
      this.openSince ??= position;
      this.#held.push(record, key);
      return true;
    }
    if (!isOpen) {
      this.fault = "a batch ends that never began";
      return false;
    }
    this.#held.push(record, key);
    this.#completeCount = this.#held.length;
    this.openSince = undefined;
    return true;
  }

  /** Delivers what was held back of batches that are complete by now, in steps: they may be large. */
  *delivering(): Generator<void> {
    while (this.#completeCount > 0) {
      this.#held.shift(this.#deliver);
      if (--this.#completeCount % RECORDS_PER_STEP === 0) yield;
    }
  }
}
