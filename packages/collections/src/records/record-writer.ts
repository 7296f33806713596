/** Runs the transactions that write records, in the order of the calls. */
import { classifyError, EXPECT, type RecordWrite } from "@titan/kv-common";
import { ChurnMap } from "@titan/platform";
import type { RecordOptions } from "../model/api.js";
import { CollectionError, isCollectionError, messageOf } from "../model/errors.js";
import type { Context, TextTransaction } from "./context.js";
import type { EncodedRecord } from "./record-codec.js";
import type { Scope } from "./scopes.js";
import { type RecordChange, type Replaced, writeRecords } from "./writes.js";

const RECORDS_PER_TRANSACTION = 500;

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
    return this.inOrder([change], (order) => this.#scope.transaction(work, options, order));
  }

  putMany(records: readonly EncodedRecord[], options: RecordOptions | undefined): Promise<void> {
    const write = async (step: readonly EncodedRecord[], order?: RecordWrite): Promise<void> => {
      const work = this.#work(lastOfEach(step), this.#isLoading);
      const replaced = await this.#scope.transaction(work, options, order);
      this.#isLoading = replaced.every((text) => text === undefined);
    };
    if (this.#scope.isShared) return write(records);
    return this.inOrder(records, (order) => writeInSteps(records, (step) => write(step, order)));
  }

  /** Runs a call whose transactions follow the earlier calls on its records, and precede the later ones. */
  async inOrder<R>(
    changes: readonly RecordChange[],
    call: (order: RecordWrite) => Promise<R>,
  ): Promise<R> {
    const { layout } = this.#context;
    const order: RecordWrite = {
      group: layout.name,
      keys: changes.map(({ id }) => layout.recordPrefix + id),
      bytes: changes
        .slice(0, RECORDS_PER_TRANSACTION)
        .reduce((sum, { text = "" }) => sum + text.length, 0),
      isOneStep: changes.length === 1,
    };
    try {
      return await (order.isOneStep && !this.#scope.isShared
        ? this.#afterOwners((changes[0] as RecordChange).id, () => call(order))
        : call(order));
    } finally {
      order.turn?.end();
    }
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

async function writeInSteps(
  records: readonly EncodedRecord[],
  write: (step: readonly EncodedRecord[]) => Promise<unknown>,
): Promise<void> {
  let size = RECORDS_PER_TRANSACTION;
  for (let written = 0; written < records.length; ) {
    const step = records.slice(written, written + size);
    try {
      await write(step);
      written += step.length;
      size = Math.min(size + (size >> 2) + 1, RECORDS_PER_TRANSACTION);
    } catch (cause) {
      const { kind, outcome } = classifyError(cause);
      size = step.length >> 1;
      if (size > 0 && kind === "too-large") continue;
      // The outcome of a step may be passed on only if it is true of the whole call.
      if (step.length === records.length || (written === 0 && outcome === "not-applied"))
        throw cause;
      const message = `putMany() failed after it had stored ${written} of ${records.length} records: ${messageOf(cause)}`;
      throw new CollectionError("COLLECTION_PARTLY_WRITTEN", message, { written, cause });
    }
  }
}
