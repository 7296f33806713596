/** Writes whole records, one at a time or in the steps of a bulk write. */
import { EXPECT } from "@titan/kv-common";
import { keyOf } from "../../format/layout.js";
import type { RecordOptions } from "../../model/api.js";
import { CollectionError } from "../../model/errors.js";
import type { EncodedRecord } from "../codec/record-codec.js";
import { type BoundedReader, STEP_BYTES } from "../context/bounded-reads.js";
import type { Context, TextTransaction } from "../context/context.js";
import type { Scope } from "../context/scopes.js";
import { type Transact, WriteOrder } from "./write-order.js";
import { type RecordChange, type Replaced, writeRecords } from "./writes.js";

export class RecordWriter {
  readonly order: WriteOrder;
  readonly #context: Context;
  readonly #scope: Scope;
  /** Whether the last transaction of a `putMany` wrote only new records, as in an initial import. */
  #isLoading = false;

  constructor(context: Context, scope: Scope) {
    this.order = new WriteOrder(context, scope);
    this.#context = context;
    this.#scope = scope;
  }

  /**
   * Writes or deletes one record.
   * @param stored the write is skipped unless the stored record is in this state
   */
  write(
    change: RecordChange,
    stored: "absent" | "present" | "any",
    options: RecordOptions | undefined,
  ): Promise<Replaced> {
    const isWanted = ([old]: Replaced): boolean =>
      stored === "any" || (old === undefined) === (stored === "absent");
    const work = this.#writeCallback([change], stored === "absent", isWanted);
    const { keyLimit, layout } = this.#context;
    const step: typeof work =
      stored === "present"
        ? (tx) => keyLimit.lookUp(tx, [layout.recordPrefix + change.id], work)
        : work;
    const call = (transact: Transact): Promise<Replaced> => transact([change], step);
    return this.order.inOrder([change], options, call, { areNew: stored === "absent" });
  }

  /**
   * Writes one *step* of a bulk write, which is a batch of records in one transaction.
   * @param reader limits how much the step reads, if the caller can retry with fewer records
   */
  async writeStep(
    records: readonly EncodedRecord[],
    mustBeNew: boolean,
    transact: Transact,
    reader: BoundedReader | undefined,
  ): Promise<void> {
    const context = this.#context;
    const distinct = lastOfEach(records);
    if (mustBeNew && distinct.length < records.length) {
      const kept = new Set(distinct);
      const { id } = records.find((one) => !kept.has(one)) as EncodedRecord;
      throw alreadyExists(context, id, "is given twice");
    }
    const areNew = (replaced: Replaced): boolean => replaced.every((text) => text === undefined);
    const expectsNew = mustBeNew || this.#isLoading;
    const work = this.#writeCallback(distinct, expectsNew, mustBeNew ? areNew : undefined);
    const step: typeof work = reader
      ? (tx) => work(reader.limit(context, tx, STEP_BYTES, !expectsNew))
      : work;
    const replaced = await transact(distinct, step);
    this.#isLoading = areNew(replaced);
    const existing = mustBeNew ? distinct.find((_, at) => replaced[at] !== undefined) : undefined;
    if (existing !== undefined) throw alreadyExists(context, existing.id, "already exists");
  }

  #writeCallback(
    changes: readonly RecordChange[],
    areNew: boolean,
    isWanted?: (replaced: Replaced) => boolean,
  ): (tx: TextTransaction) => Promise<Replaced> {
    const context = this.#context;
    const expected = areNew ? changes.map(({ id }) => context.layout.recordPrefix + id) : [];
    return (tx) =>
      this.#scope.exclusively(tx, (own) => {
        own[EXPECT]?.(expected, "absent");
        return writeRecords(context, own, changes, isWanted);
      });
  }
}

/** Of several records with one primary key, only the last is written. */
function lastOfEach(records: readonly EncodedRecord[]): EncodedRecord[] {
  return [...new Map(records.map((record) => [record.id, record])).values()];
}

export function alreadyExists({ layout }: Context, id: string, reason: string): CollectionError {
  const key = keyOf(id);
  const message = `${layout.describe(id)} ${reason}`;
  return new CollectionError("COLLECTION_DUPLICATE", message, { key, value: key });
}
