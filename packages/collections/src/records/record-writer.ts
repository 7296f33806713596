/** Runs the transactions that write records, in the order of the calls. */
import { EXPECT, type RecordWrite } from "@titan/kv-common";
import { ChurnMap } from "@titan/platform";
import { keyOf } from "../format/layout.js";
import type { RecordOptions } from "../model/api.js";
import { CollectionError, isCollectionError } from "../model/errors.js";
import { type BoundedReader, LARGEST_STEP } from "./bounded-reads.js";
import type { Context, TextTransaction } from "./context.js";
import { runningDeletions } from "./deletion-order.js";
import type { EncodedRecord } from "./record-codec.js";
import type { Scope } from "./scopes.js";
import { type RecordChange, type Replaced, writeRecords } from "./writes.js";

/** Keeps the deletions that were called earlier from deleting these records. */
export type Spare = (changes: readonly RecordChange[]) => void;

export class RecordWriter {
  readonly #context: Context;
  readonly #scope: Scope;
  /** Whether the last step of a `putMany` had only new records, as in a first load. */
  #isLoading = false;
  /** The last unfinished call on each record, among those that write one record. */
  readonly #pending = new ChurnMap<
    string,
    { readonly number: number; readonly end: Promise<unknown> }
  >();
  /** The unfinished calls that write several records. */
  readonly #batches = new Set<Promise<unknown>>();
  #calls = 0;

  constructor(context: Context, scope: Scope) {
    this.#context = context;
    this.#scope = scope;
  }

  /** @param stored what the stored record must be for the change to be written */
  write(
    change: RecordChange,
    stored: "absent" | "present" | "any",
    options: RecordOptions | undefined,
  ): Promise<Replaced> {
    const isWanted = ([old]: Replaced): boolean =>
      stored === "any" || (old === undefined) === (stored === "absent");
    const work = this.#work([change], stored === "absent", isWanted);
    return this.inOrder([change], options, (order) =>
      this.#scope.transaction(work, options, order),
    );
  }

  /**
   * Writes records in one transaction.
   * @param reader bounds what the step reads, if the caller can try fewer records
   */
  async writeStep(
    records: readonly EncodedRecord[],
    { mustBeNew, options }: { mustBeNew: boolean; options: RecordOptions | undefined },
    order: RecordWrite,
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
    const work = this.#work(distinct, mustBeNew || this.#isLoading, mustBeNew ? areNew : undefined);
    const step = reader ? (tx: TextTransaction) => work(reader.limit(context, tx)) : work;
    const replaced = await this.#scope.transaction(step, options, order);
    this.#isLoading = areNew(replaced);
    const existing = mustBeNew ? distinct.find((_, at) => replaced[at] !== undefined) : undefined;
    if (existing !== undefined) throw alreadyExists(context, existing.id, "already exists");
  }

  /** Runs a call whose transactions follow the earlier calls on its records, and precede the later ones. */
  async inOrder<R>(
    changes: readonly RecordChange[],
    options: RecordOptions | undefined,
    call: (order: RecordWrite, spare: Spare) => Promise<R>,
  ): Promise<R> {
    const { layout } = this.#context;
    const order: RecordWrite = {
      group: layout.name,
      keys: changes.map(({ id }) => layout.recordPrefix + id),
      bytes: changes.slice(0, LARGEST_STEP).reduce((sum, { text = "" }) => sum + text.length, 0),
      isOneStep: changes.length === 1,
    };
    const earlier = runningDeletions(this.#context);
    const spare: Spare = (written) => {
      for (const deletion of earlier) deletion.spare(written);
    };
    const start = (): Promise<R> => {
      spare(changes);
      return call(order, spare);
    };
    // A deletion may itself be waiting for the transaction from which such a call comes.
    const waits = earlier.length > 0 && !this.#scope.isShared && options?.independent !== true;
    const turn = waits && Promise.all(earlier.map((deletion) => deletion.decide(changes)));
    const run = turn ? () => turn.then(start) : start;
    let batch: Promise<R> | undefined;
    try {
      if (order.isOneStep && !this.#scope.isShared)
        return await this.#afterOwners((changes[0] as RecordChange).id, run);
      batch = run();
      this.#batches.add(batch);
      return await batch;
    } finally {
      if (batch !== undefined) this.#batches.delete(batch);
      order.turn?.end();
    }
  }

  /** Waits for the writes that have been called so far. */
  settled(): Promise<unknown> {
    const single = Array.from(this.#pending.values(), ({ end }) => end);
    return Promise.allSettled([...single, ...this.#batches]);
  }

  /** A unique value is no duplicate if an earlier call is taking it from its owner. */
  async #afterOwners<R>(id: string, call: () => Promise<R>): Promise<R> {
    const pending = this.#pending;
    const number = ++this.#calls;
    const retry = async (failure: unknown): Promise<R> => {
      if (!isCollectionError(failure, "COLLECTION_DUPLICATE") || failure.index === undefined)
        throw failure;
      const owner = pending.get(this.#context.layout.idOf(failure.key));
      if (owner !== undefined && owner.number < number) await Promise.allSettled([owner.end]);
      return call();
    };
    const own = { number, end: pending.size === 0 ? call() : call().catch(retry) };
    pending.set(id, own);
    try {
      return await own.end;
    } finally {
      if (pending.get(id) === own) pending.delete(id);
    }
  }

  #work(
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
