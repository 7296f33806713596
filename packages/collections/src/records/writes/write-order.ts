/**
 * Runs the transactions that write records, in the order of the calls. The store orders the calls
 * that name the same record or unique value. This file handles two cases that show only after a
 * read. In both examples, the program does not await the first call.
 *
 * - `delete(1)`, then `put({ id: 2, email })` with the unique email of record 1. The calls name no
 *   common key, so the put may run first, and find that record 1 is the value's *owner*. It then lets
 *   the earlier calls on the owner finish, and tries again.
 * - `clear()`, then `put({ id: 9 })`. That *deletion*, like `deleteMany`, takes many transactions, and
 *   must not remove the new record. So the put first applies the deletion to the old record 9, which
 *   the deletion then skips. If the deletion is still queued, the put waits until it starts.
 *
 * A call waits only for earlier calls, so these waits form no cycle. See
 * docs/internals/scheduling.md.
 */
import {
  nameInKeyspace,
  ORIGIN,
  type Origin,
  type RecordWrite,
  withTimeLeft,
} from "@titan/kv-common";
import type { IndexLayout } from "../../format/layout.js";
import type { RecordOptions } from "../../model/api.js";
import { LARGEST_STEP } from "../context/bounded-reads.js";
import type { Invoke } from "../context/call-order.js";
import type { Context, TextTransaction } from "../context/context.js";
import { type Scope, waitFor } from "../context/scopes.js";
import { ownersIn } from "./changes.js";
import {
  DeletionAhead,
  DeletionQueue,
  type QueuedDeletion,
  type Selection,
} from "./deletion-queue.js";
import { PendingWrite, PendingWrites } from "./pending-writes.js";
import type { RecordChange } from "./writes.js";

/** Runs one transaction of a call, which writes `changes`. */
export type Transact = <R>(
  changes: readonly RecordChange[],
  work: (tx: TextTransaction) => Promise<R>,
) => Promise<R>;

/** Says that the first `count` changes of a call are stored, so that later calls on them may start. */
export type Release = (count: number) => void;

interface WriteKind {
  /** The record's ID, if the call is an `update` or a `patch`. */
  readonly updated?: string;
  readonly areNew?: boolean;
  /** Whether the call runs a function of the program. */
  readonly hasCallback?: boolean;
}

/** The most deletions that run at once. Each write has to consult all of them. */
const MAX_DELETIONS = 8;
const MAX_WAITING = 2 ** 20;
/** The most retries of a write whose unique value has a new owner each time. */
const MAX_OWNER_CHANGES = 1_000;
/** A bulk write is ordered by the unique values of only this many records, to bound its memory. */
const MAX_RECORDS_WITH_VALUES = 10_000;

const WAIT_REASONS = {
  room: "other deletions of its collection",
  deletion: "an earlier deletion that may match its records",
  owner: "earlier writes of the record that has its unique value",
};

/** The clock for wrappers, which do not expose their own. */
const HOST_CLOCK: Pick<Origin["clock"], "monotonicMs"> = { monotonicMs: () => performance.now() };

export interface RunningDeletion {
  /** Its position among all deletions of the collection, from 1. */
  readonly number: number;
  /**
   * Whether the deletion has an `onError`, which may wait for later calls. Such a deletion does not
   * count toward `MAX_DELETIONS`.
   */
  readonly hasHandler: boolean;
  readonly ended: Promise<unknown>;
  /** Applies the deletion to these records now, and never again. Resolves to whether it deleted any. */
  decide(ids: string[], isIndependent: boolean): Promise<boolean>;
}

/** The unfinished calls on a collection, except for those within a caller's transaction. */
interface Calls {
  readonly writes: PendingWrites;
  readonly deletions: Set<RunningDeletion>;
  readonly queue: DeletionQueue;
  /** The number of the last deletion that was called. */
  lastDeletion: number;
  /** The tail of the queue of waiting deletions. It resolves when the last of them has started. */
  line?: Promise<void> | undefined;
  waiting: number;
}

/** The unfinished deletions that were called before a write. */
interface EarlierDeletions {
  /** The number of the last deletion that was called before the write. */
  readonly last: number;
  /** The deletions that have started. Each is applied to the write's records before the write. */
  readonly running: RunningDeletion[];
  readonly hasQueued: boolean;
  readonly isIndependent: boolean;
}

/** The calls by store or client, and by collection. All handles of a collection share them. */
const calls = new WeakMap<object, Map<string, Calls>>();

export class WriteOrder {
  readonly calls: Calls;
  readonly #context: Context;
  readonly #scope: Scope;
  readonly #clock: Pick<Origin["clock"], "monotonicMs">;

  constructor(context: Context, scope: Scope) {
    this.#context = context;
    this.#scope = scope;
    // Wrappers do not tell which store or client they belong to.
    const origin = Reflect.get(context.db, ORIGIN) as Origin | undefined;
    this.#clock = origin?.clock ?? HOST_CLOCK;
    const owner = origin?.owner ?? context.db;
    const name = nameInKeyspace(origin?.keyspace ?? "", context.layout.name);
    const byName = calls.get(owner) ?? new Map<string, Calls>();
    this.calls = byName.get(name) ?? {
      writes: new PendingWrites(),
      deletions: new Set(),
      queue: new DeletionQueue(),
      lastDeletion: 0,
      waiting: 0,
    };
    calls.set(owner, byName.set(name, this.calls));
  }

  /** Whether a deletion outside of callers' transactions runs or waits. */
  get isDeleting(): boolean {
    return this.calls.deletions.size + this.calls.queue.size > 0;
  }

  /** Starts a deletion as soon as fewer than `MAX_DELETIONS` others are running. */
  inLine(selection: Selection, start: (number: number) => Promise<void>): Promise<void> {
    const { calls } = this;
    const { options } = selection.plan;
    const number = ++calls.lastDeletion;
    const blocking = (): RunningDeletion[] => [...calls.deletions].filter((one) => !one.hasHandler);
    const isFull = (): boolean => blocking().length >= MAX_DELETIONS;
    if (options.independent === true || (calls.line === undefined && !isFull()))
      return start(number);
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
    const waited = waitFor(this.#scope, turn, WAIT_REASONS.room, options);
    const result = waited.then(() => start(number)).finally(() => calls.queue.delete(queued));
    const queued: QueuedDeletion = {
      ...selection,
      number,
      started: Promise.allSettled([waited]),
      ended: Promise.allSettled([result]),
    };
    calls.queue.add(queued);
    // A call that times out or is aborted leaves the queue without waiting for a free slot.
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
    call: (transact: Transact, invoke: Invoke, release: Release) => Promise<R>,
    { updated, areNew, hasCallback = false }: WriteKind = {},
  ): Promise<R> {
    const start = (invoke: Invoke): Promise<R> =>
      this.#start(changes, options, hasCallback, (transact, release) =>
        call(transact, invoke, release),
      );
    // The keys to prefetch. Unique values are included only for new records, since for an existing
    // record it depends on the stored values which of them are read.
    const keys = (): string[] => (areNew ? orderedKeys : recordKeys)(this.#context, changes);
    return this.#scope.inOrder((_, invoke) => start(invoke), updated, keys);
  }

  async #start<R>(
    changes: readonly RecordChange[],
    options: RecordOptions | undefined,
    hasCallback: boolean,
    call: (transact: Transact, release: Release) => Promise<R>,
  ): Promise<R> {
    const { layout, definitions } = this.#context;
    // Capture the indexes now, because the call must release the same keys that it was ordered by,
    // even if the indexes change meanwhile.
    const indexes = definitions.last?.indexes ?? [];
    const order: RecordWrite = {
      group: layout.name,
      keys: this.#scope.isShared ? [] : orderedKeys(this.#context, changes, indexes),
      bytes: changes.slice(0, LARGEST_STEP).reduce((sum, { text = "" }) => sum + text.length, 0),
      isOneStep: changes.length === 1,
      hasCallback,
    };
    const [scope, { writes, lastDeletion }] = [this.#scope, this.calls];
    const ahead = this.#earlierDeletions(options);
    const transact: Transact = (step, work) =>
      scope.transaction(this.#afterDeletions(ahead, step, work), options, order);
    if (scope.isShared) return call(transact, () => undefined);
    const write = new PendingWrite(changes, order, lastDeletion);
    const release: Release = (count) => {
      const first = write.storedCount;
      write.noteStored(count);
      order.turn?.release(orderedKeys(this.#context, changes.slice(first, count), indexes, first));
    };
    writes.add(write);
    try {
      const isFirst = write.previous === undefined && ahead === undefined;
      const end = call(isFirst ? transact : this.#retrying(write, ahead, options), release);
      write.end = end;
      return await end;
    } finally {
      writes.delete(write);
      order.turn?.end();
    }
  }

  #earlierDeletions(options: RecordOptions | undefined): EarlierDeletions | undefined {
    const { deletions, queue, lastDeletion: last } = this.calls;
    if (!this.isDeleting) return undefined;
    const isIndependent = options?.independent === true;
    return { last, running: [...deletions], hasQueued: queue.size > 0, isIndependent };
  }

  /**
   * Wraps `work` so that earlier deletions are first applied to its records. If `work` fails with a
   * duplicate, they are also applied to the records that own the unique values. This happens within
   * the transaction, so the call keeps its place in the order, its deadline and its signal.
   */
  #afterDeletions<R>(
    ahead: EarlierDeletions | undefined,
    changes: readonly RecordChange[],
    work: (tx: TextTransaction) => Promise<R>,
  ): (tx: TextTransaction) => Promise<R> {
    if (ahead === undefined) return work;
    const ids = changes.map(({ id }) => id);
    return async (tx) => {
      if (await this.#applyDeletions(ahead, tx, ids)) this.calls.queue.pass(ids, ahead.last);
      return work(tx).catch(async (failure: unknown) => {
        await this.#applyDeletions(ahead, tx, [...ownersIn(failure)]);
        throw failure;
      });
    };
  }

  /**
   * Applies the earlier deletions to these records.
   * @returns whether deletions are queued, and none of them matches
   * @throws DeletionAhead if the write has to wait outside its transaction
   */
  async #applyDeletions(
    ahead: EarlierDeletions,
    tx: TextTransaction,
    ids: string[],
  ): Promise<boolean> {
    const isAhead = ({ number }: QueuedDeletion): boolean =>
      number <= ahead.last && !ahead.running.some((one) => one.number === number);
    const [context, { isShared }] = [this.#context, this.#scope];
    // A caller's transaction would conflict with the deletion of a record that it has read, so the
    // records are read outside it. The store does not order such a transaction after earlier
    // writes, so it waits for them here.
    const reader = isShared ? context.store : tx;
    if (isShared && ahead.hasQueued && !ahead.isIndependent) {
      const earlier = this.calls.writes.before(ahead.last);
      await Promise.all(earlier.flatMap((one) => one.whenDoneWith(ids) ?? []));
    }
    for (;;) {
      for (const deletion of ahead.running) await deletion.decide(ids, ahead.isIndependent);
      if (!ahead.hasQueued) return false;
      const match = await this.calls.queue.lastMatch(context, reader, ids, isAhead);
      // An independent call never waits here: it may come from a write that the deletions wait for.
      if (match === undefined || ahead.isIndependent) return match === undefined;
      if (!isShared) throw new DeletionAhead(match);
      await this.#untilStarted(ahead, match);
    }
  }

  /**
   * Waits until a queued deletion is among `ahead.running` or has ended, so that the write does not
   * wait for it twice.
   */
  async #untilStarted(ahead: EarlierDeletions, deletion: QueuedDeletion): Promise<void> {
    await deletion.started;
    const running = [...this.calls.deletions].find(({ number }) => number === deletion.number);
    if (running === undefined) await deletion.ended;
    else ahead.running.push(running);
  }

  /**
   * A `Transact` that retries a step which has met a queued deletion or a duplicate, after waiting
   * for those earlier calls, within what is left of `timeoutMs`. A duplicate is final only if it
   * was found after the earlier calls on its owner had finished.
   */
  #retrying(
    write: PendingWrite,
    ahead: EarlierDeletions | undefined,
    options: RecordOptions | undefined,
  ): Transact {
    const scope = this.#scope;
    return <R>(step: readonly RecordChange[], work: (tx: TextTransaction) => Promise<R>) => {
      const startMs = options?.timeoutMs === undefined ? 0 : this.#clock.monotonicMs();
      let hasEarlierCalls = ahead !== undefined;
      const trackedWork = this.#afterDeletions(ahead, step, (tx) => {
        hasEarlierCalls ||= write.previous !== undefined;
        return work(tx);
      });
      const run = (
        limits: RecordOptions | undefined,
        ownerChanges: number,
        awaited?: ReadonlySet<string>,
      ): Promise<R> =>
        scope.transaction(trackedWork, limits, write.order).catch(async (failure: unknown) => {
          const timeLeft = (): RecordOptions | undefined => this.#timeLeft(options, startMs);
          if (failure instanceof DeletionAhead) {
            const started = this.#untilStarted(ahead as EarlierDeletions, failure.deletion);
            await waitFor(scope, started, WAIT_REASONS.deletion, timeLeft());
            return run(timeLeft(), ownerChanges, awaited);
          }
          const owners = ownersIn(failure);
          const isFinal = !hasEarlierCalls || owners.every((id) => awaited?.has(id));
          if (isFinal || ownerChanges === MAX_OWNER_CHANGES) throw failure;
          const earlier = write.awaitWritesOf(owners);
          if (earlier.length > 0)
            await waitFor(scope, Promise.all(earlier), WAIT_REASONS.owner, timeLeft());
          return run(timeLeft(), ownerChanges + 1, new Set([...(awaited ?? []), ...owners]));
        });
      return run(options, 0);
    };
  }

  #timeLeft(options: RecordOptions | undefined, startMs: number): RecordOptions | undefined {
    if (options?.timeoutMs === undefined) return options;
    const leftMs = options.timeoutMs - (this.#clock.monotonicMs() - startMs);
    return withTimeLeft(options, options.timeoutMs, Math.max(1, Math.ceil(leftMs)));
  }
}

function recordKeys({ layout }: Context, changes: readonly RecordChange[]): string[] {
  return changes.map(({ id }) => layout.recordPrefix + id);
}

/**
 * The keys of the records, and of the unique values that the call is known to give them.
 * @param first the position of `changes` among all changes of the call
 */
function orderedKeys(
  context: Context,
  changes: readonly RecordChange[],
  indexes: readonly IndexLayout[] = context.definitions.last?.indexes ?? [],
  first: number = 0,
): string[] {
  const keys = recordKeys(context, changes);
  for (const index of indexes) {
    if (!index.stored.unique) continue;
    for (const change of changes.slice(0, Math.max(0, MAX_RECORDS_WITH_VALUES - first))) {
      if (change.text === undefined) continue;
      for (const key of index.entriesOfStored(change.data, change.id)) keys.push(key);
    }
  }
  return keys;
}
