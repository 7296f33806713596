/**
 * Records the progress of recent restores, so that a shard can refuse their delayed or superseded
 * writes. A restore labels its writes with a *run* (its attempt) and a *step* within that run. One
 * record has the highest label of each restore, and both halves of a split inherit it.
 */

import { decode, encode, list, struct, text, varint, versioned } from "../../model/layout.js";
import type { StoreReader } from "../store/shard-store.js";
import { RESTORE_STEPS_KEY, type RecordWriter } from "./system-keys.js";

export interface RestoreStep {
  readonly restoreId: string;
  readonly run: number;
  readonly step: number;
}

/** A live restore uses one ID for each keyspace, and a cluster has at most 1,024. */
const MAX_RESTORES = 2048;
export const RESTORE_STEP = struct({ restoreId: text, run: varint, step: varint });
const RECORD = versioned(1, "the steps of restores", struct({ steps: list(RESTORE_STEP, 3) }));

export class RestoreStepTable {
  readonly #writer: RecordWriter;
  /** The highest step of each restore. The most recently raised one comes last. */
  #steps: readonly RestoreStep[];

  constructor(db: StoreReader, writer: RecordWriter) {
    this.#writer = writer;
    const record = db.getSync(RESTORE_STEPS_KEY);
    this.#steps = record === undefined ? [] : decode(RECORD, record).steps;
  }

  get records(): number {
    return Math.sign(this.#steps.length);
  }

  highest(restoreId: string): RestoreStep {
    return this.#steps.find((one) => one.restoreId === restoreId) ?? { restoreId, run: 0, step: 0 };
  }

  isSuperseded(at: RestoreStep): boolean {
    return isBefore(at, this.highest(at.restoreId));
  }

  raise(at: RestoreStep): void {
    if (!isBefore(this.highest(at.restoreId), at)) return;
    const others = this.#steps.filter(({ restoreId }) => restoreId !== at.restoreId);
    this.#steps = [...others.slice(1 - MAX_RESTORES), at];
    this.#writer.putRecord(RESTORE_STEPS_KEY, encode(RECORD, { steps: this.#steps }));
  }
}

function isBefore(a: RestoreStep, b: RestoreStep): boolean {
  return a.run === b.run ? a.step < b.step : a.run < b.run;
}
