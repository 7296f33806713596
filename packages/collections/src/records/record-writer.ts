/**
 * Runs the transactions that write records, in the order of the calls. The store orders the calls that
 * name the same record or unique value. Which call frees a value is known only once its owner has been
 * read, so a write that meets a duplicate lets the earlier calls on the owner finish, and tries again.
 * A call waits only for earlier calls, so these waits form no cycle.
 */
import { EXPECT, ORIGIN, type Origin, type RecordWrite } from "@titan/kv-common";
import { keyOf } from "../format/layout.js";
import type { RecordOptions } from "../model/api.js";
import { CollectionError } from "../model/errors.js";
import { type BoundedReader, LARGEST_STEP } from "./bounded-reads.js";
import type { Invoke } from "./call-order.js";
import { ownersIn } from "./changes.js";
import type { Context, TextTransaction } from "./context.js";
import { PendingWrite, PendingWrites } from "./pending-writes.js";
import type { EncodedRecord } from "./record-codec.js";
import { type Scope, waitFor } from "./scopes.js";
import { type RecordChange, type Replaced, writeRecords } from "./writes.js";

/** Runs one transaction of a call, which writes `changes`. */
export type Transact = <R>(
  changes: readonly RecordChange[],
  work: (tx: TextTransaction) => Promise<R>,
) => Promise<R>;

/** Each write consults all deletions that run, so further ones wait, and with them all later calls. */
const MAX_DELETIONS = 8;
const MAX_WAITING = 2 ** 20;
/** A write tries again only for a new owner, so this ends one whose value keeps changing hands. */
const MAX_HANDOVERS = 1_000;
/** Each ordered value takes memory until its call ends, so a load orders those of so many records. */
const MAX_RECORDS_WITH_VALUES = 10_000;

export interface RunningDeletion {
  /** Whether its `onError` may wait for later calls. Such a deletion makes none of them wait. */
  readonly hasHandler: boolean;
  readonly ended: Promise<unknown>;
  /** Applies the deletion to these records now, and never again. Resolves to whether it deleted any. */
  decide(ids: string[], isIndependent: boolean): Promise<boolean>;
}

/** The unfinished calls on a collection, except for those within a caller's transaction. */
interface Calls {
  readonly writes: PendingWrites;
  readonly deletions: Set<RunningDeletion>;
  /** Resolves when the last call that waits behind deletions has started. */
  line?: Promise<void> | undefined;
  waiting: number;
}

/** By store or client, since a program may open a collection more than once. */
const calls = new WeakMap<object, Map<string, Calls>>();

export class RecordWriter {
  readonly calls: Calls;
  readonly #context: Context;
  readonly #scope: Scope;
  /** Whether the last step of a `putMany` had only new records, as in a first load. */
  #isLoading = false;

  constructor(context: Context, scope: Scope) {
    this.#context = context;
    this.#scope = scope;
    // Wrappers, and the views of earlier releases, do not tell which store or client they belong to.
    const origin = Reflect.get(context.db, ORIGIN) as Origin | undefined;
    const owner = origin?.owner ?? context.db;
    const name = `${context.layout.name}#${origin?.keyspace ?? ""}`;
    const byName = calls.get(owner) ?? new Map<string, Calls>();
    this.calls = byName.get(name) ?? {
      writes: new PendingWrites(),
      deletions: new Set(),
      waiting: 0,
    };
    calls.set(owner, byName.set(name, this.calls));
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
    const { keyLimit, layout } = this.#context;
    const step: typeof work =
      stored === "present"
        ? (tx) => keyLimit.lookUp(tx, [layout.recordPrefix + change.id], work)
        : work;
    return this.inOrder([change], options, (transact) => transact([change], step));
  }

  /**
   * Writes records in one transaction.
   * @param reader bounds what the step reads, if the caller can try fewer records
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
    const work = this.#work(distinct, mustBeNew || this.#isLoading, mustBeNew ? areNew : undefined);
    const step = reader ? (tx: TextTransaction) => work(reader.limit(context, tx)) : work;
    const replaced = await transact(distinct, step);
    this.#isLoading = areNew(replaced);
    const existing = mustBeNew ? distinct.find((_, at) => replaced[at] !== undefined) : undefined;
    if (existing !== undefined) throw alreadyExists(context, existing.id, "already exists");
  }

  /** Starts a call after those that wait for running deletions to end. */
  inLine<R>(
    kind: "write" | "deletion",
    options: RecordOptions | undefined,
    start: () => Promise<R>,
  ): Promise<R> {
    const { calls } = this;
    const blocking = (): RunningDeletion[] => [...calls.deletions].filter((one) => !one.hasHandler);
    const isFull = (): boolean => kind === "deletion" && blocking().length >= MAX_DELETIONS;
    if (options?.independent === true || (calls.line === undefined && !isFull())) return start();
    if (calls.waiting >= MAX_WAITING)
      throw new RangeError(
        `the program has too many calls in flight: ${calls.waiting} wait for deletions`,
      );
    calls.waiting += 1;
    const ahead = calls.line ?? Promise.resolve();
    let hasLeft = false;
    const mustWait = (): boolean => !hasLeft && isFull();
    const turn = ahead.then(async () => {
      while (mustWait())
        await Promise.race(blocking().map(({ ended }) => ended)).catch(() => undefined);
    });
    const waited = waitFor(this.#scope, turn, options);
    const result = waited.then(start);
    // A call that gives up leaves the line without waiting for its turn.
    calls.line = Promise.allSettled([ahead, waited]).then(() => {
      hasLeft = true;
      if (--calls.waiting === 0) calls.line = undefined;
    });
    return result;
  }

  /** Runs a call whose transactions follow the earlier calls on its records, and precede the later ones. */
  inOrder<R>(
    changes: readonly RecordChange[],
    options: RecordOptions | undefined,
    call: (transact: Transact, invoke: Invoke) => Promise<R>,
    updated?: string,
  ): Promise<R> {
    const start = (invoke: Invoke): Promise<R> =>
      this.#start(changes, options, updated !== undefined, (transact) => call(transact, invoke));
    return this.#scope.inOrder(
      (_, invoke) => this.inLine("write", options, () => start(invoke)),
      updated,
    );
  }

  async #start<R>(
    changes: readonly RecordChange[],
    options: RecordOptions | undefined,
    hasCallback: boolean,
    call: (transact: Transact) => Promise<R>,
  ): Promise<R> {
    const { layout } = this.#context;
    const order: RecordWrite = {
      group: layout.name,
      keys: this.#scope.isShared ? [] : orderedKeys(this.#context, changes),
      bytes: changes.slice(0, LARGEST_STEP).reduce((sum, { text = "" }) => sum + text.length, 0),
      isOneStep: changes.length === 1,
      hasCallback,
    };
    const [scope, { writes }, deletions] = [this.#scope, this.calls, [...this.calls.deletions]];
    // A wait within the transaction keeps the call's place in the order, its deadline and its signal.
    const transact: Transact = (step, work) =>
      scope.transaction(
        deletions.length === 0
          ? work
          : (tx) => this.#afterDeletions(deletions, step, options, () => work(tx)),
        options,
        order,
      );
    if (scope.isShared) return call(transact);
    const write = new PendingWrite(changes, order);
    const isBehindDeletions = deletions.length > 0;
    writes.add(write);
    try {
      const isFirst = write.previous === undefined && !isBehindDeletions;
      const end = call(
        isFirst ? transact : this.#afterOwners(write, isBehindDeletions, options, transact),
      );
      write.end = end;
      return await end;
    } finally {
      writes.delete(write);
      order.turn?.end();
    }
  }

  async #afterDeletions<R>(
    deletions: readonly RunningDeletion[],
    changes: readonly RecordChange[],
    options: RecordOptions | undefined,
    work: () => Promise<R>,
  ): Promise<R> {
    const [ids, isIndependent] = [changes.map(({ id }) => id), options?.independent === true];
    for (const deletion of deletions) await deletion.decide(ids, isIndependent);
    return work().catch(async (failure: unknown) => {
      const owners = [...ownersIn(failure)];
      for (const deletion of deletions) await deletion.decide(owners, isIndependent);
      throw failure;
    });
  }

  /** A duplicate counts only if it was found after the earlier calls on its owner had finished. */
  #afterOwners(
    write: PendingWrite,
    isBehindDeletions: boolean,
    options: RecordOptions | undefined,
    transact: Transact,
  ): Transact {
    return <R>(step: readonly RecordChange[], work: (tx: TextTransaction) => Promise<R>) => {
      let isBehind = isBehindDeletions;
      const noting = (tx: TextTransaction): Promise<R> => {
        isBehind ||= write.previous !== undefined;
        return work(tx);
      };
      const run = (handovers: number, awaited?: ReadonlySet<string>): Promise<R> =>
        transact(step, noting).catch(async (failure: unknown) => {
          const owners = ownersIn(failure);
          const isCertain = !isBehind || owners.every((id) => awaited?.has(id));
          if (isCertain || handovers === MAX_HANDOVERS) throw failure;
          const earlier = write.earlierWritesOf(owners);
          if (earlier.length > 0) await waitFor(this.#scope, Promise.allSettled(earlier), options);
          return run(handovers + 1, new Set([...(awaited ?? []), ...owners]));
        });
      return run(0);
    };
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

/** The keys of the records, and of the unique values that the call is known to give them. */
function orderedKeys({ layout, definitions }: Context, changes: readonly RecordChange[]): string[] {
  const keys = changes.map(({ id }) => layout.recordPrefix + id);
  for (const index of definitions.last?.indexes ?? []) {
    if (!index.stored.unique) continue;
    for (const change of changes.slice(0, MAX_RECORDS_WITH_VALUES)) {
      if (change.text === undefined) continue;
      for (const key of index.entriesOfStored(change.data, change.id)) keys.push(key);
    }
  }
  return keys;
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
