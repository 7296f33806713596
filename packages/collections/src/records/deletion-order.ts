/**
 * Orders a deletion of many steps before the writes that are called while it runs. Between two steps,
 * it decides the records of those writes ahead of their turn, and from then on spares what they store.
 */
import { type Context, nextTurn } from "./context.js";
import { SeenRecords } from "./seen-records.js";
import type { RecordChange } from "./writes.js";

/** By store or client, since a program may open a collection more than once. */
const running = new WeakMap<object, Set<DeletionOrder>>();

export function runningDeletions({ db, layout }: Context): DeletionOrder[] {
  return [...(running.get(db) ?? [])].filter(({ collection }) => collection === layout.name);
}

export class DeletionOrder {
  /** Whether no further record will be deleted. */
  isComplete = false;
  readonly collection: string;
  readonly #running: Set<DeletionOrder>;
  readonly #decide: ((ids: string[]) => Promise<void>) | undefined;
  readonly #isInTransaction: boolean;
  /** Holds records with their text, so that a write that has failed spares nothing. */
  readonly #spared = new SeenRecords((limit) => {
    this.#failure ??= { cause: new RangeError(`over ${limit} writes were called meanwhile`) };
  });
  #failure: { readonly cause: unknown } | undefined;
  #last: Promise<void> = Promise.resolve();
  /** The records of the step that `#last` stands for, until it begins. */
  #waiting: string[] | undefined;

  constructor(
    context: Context,
    decide: ((ids: string[]) => Promise<void>) | undefined,
    isInTransaction: boolean,
  ) {
    this.collection = context.layout.name;
    this.#running = (running.get(context.db) ?? new Set()).add(this);
    running.set(context.db, this.#running);
    this.#decide = decide;
    this.#isInTransaction = isInTransaction;
  }

  /** Runs `work` after the earlier steps, unless one has failed. */
  step(work: () => Promise<void>): Promise<void> {
    this.#waiting = undefined;
    const result = this.#last.then(() => {
      if (this.#failure !== undefined) throw this.#failure.cause;
      return this.isComplete ? undefined : work();
    });
    this.#last = result.catch((cause: unknown) => void (this.#failure ??= { cause }));
    return result;
  }

  /** Resolves when a write of these records may begin. The writes resume in call order. */
  decide(changes: readonly RecordChange[]): Promise<void> {
    const decide = this.#decide;
    if (this.#isInTransaction) return Promise.resolve();
    if (decide === undefined || this.isComplete) return this.#last;
    if (this.#waiting === undefined) {
      const ids: string[] = [];
      void this.step(() => {
        if (this.#waiting === ids) this.#waiting = undefined;
        return decide(ids);
      });
      this.#waiting = ids;
    }
    for (const { id } of changes) this.#waiting.push(id);
    return this.#last;
  }

  spare(changes: readonly RecordChange[]): void {
    if (this.isComplete) return;
    for (const { id, text } of changes) if (text !== undefined) this.#spared.add(id + text);
  }

  spares(id: string, text: string): boolean {
    if (this.#failure !== undefined) throw this.#failure.cause;
    return this.#spared.has(id + text);
  }

  async end(): Promise<void> {
    this.isComplete = true;
    // The waiting writes have to resume before a new one can pass them.
    if (!this.#isInTransaction) await this.#last.then(nextTurn);
    this.#running.delete(this);
  }
}
