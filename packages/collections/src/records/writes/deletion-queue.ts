/**
 * The calls of `deleteMany` and `clear` that had to wait for other deletions. They stay here until
 * they end.
 *
 * Suppose that a deletion of all users in Oslo is queued, and a later put moves user 7 from Rome to
 * Oslo. The stored record does not match, so the put may *pass* the deletion. The deletion must then
 * *spare* user 7, since it was called before the put.
 *
 * Deletions are indexed by the prefix of their range, so that a write need not test each of them.
 */
import { dataOf } from "../../format/layout.js";
import { type Context, readLeniently, type TextTransaction } from "../context/context.js";
import { markerWrites } from "../context/markers.js";
import { isInRange, type QueryPlan } from "../plans/query-plan.js";

/** Once this many records are spared, further writes wait for all earlier deletions. */
const MAX_SPARED = 2 ** 20;
/** A record is looked up under each prefix of its positions, up to this length. */
const LONGEST_PREFIX = 256;

/** Which records a deletion is going to delete. */
export interface Selection {
  /** The name of its index, or "" for the primary key. */
  readonly index: string;
  readonly plan: QueryPlan;
  /** Applies the deletion's filter to a record within its range. */
  maySelect(id: string, text: string): boolean;
}

export interface QueuedDeletion extends Selection {
  /** Its position among all deletions of the collection, from 1. */
  readonly number: number;
  /** Resolves when it has started or has given up. */
  readonly started: Promise<unknown>;
  /** Resolves when it has left the queue. */
  readonly ended: Promise<unknown>;
}

/** Ends a write's transaction, so that the write can wait for a deletion without a deadline running. */
export class DeletionAhead extends Error {
  constructor(readonly deletion: QueuedDeletion) {
    super("an earlier deletion may match the record");
  }
}

export class DeletionQueue {
  /** All queued deletions. This set, like each set of `#byPrefix`, is in call order. */
  readonly #all = new Set<QueuedDeletion>();
  readonly #byPrefix = new Map<string, Set<QueuedDeletion>>();
  /** For each record, the number of the last deletion that a write of it has passed. */
  readonly #passed = new Map<string, number>();

  get size(): number {
    return this.#all.size;
  }

  add(deletion: QueuedDeletion): void {
    const prefix = prefixOf(deletion);
    this.#all.add(deletion);
    this.#byPrefix.set(prefix, (this.#byPrefix.get(prefix) ?? new Set()).add(deletion));
  }

  delete(deletion: QueuedDeletion): void {
    const prefix = prefixOf(deletion);
    this.#all.delete(deletion);
    const samePrefix = this.#byPrefix.get(prefix);
    if (samePrefix?.delete(deletion) === true && samePrefix.size === 0)
      this.#byPrefix.delete(prefix);
    const [oldest] = this.#all;
    for (const [id, number] of this.#passed) {
      if (oldest !== undefined && number >= oldest.number) break;
      this.#passed.delete(id);
    }
  }

  /** Makes the deletions up to and including `number` spare these records. */
  pass(ids: readonly string[], number: number): void {
    if (this.#all.size === 0) return;
    for (const id of ids) {
      if (this.isSpared(id, number)) continue;
      // The entry moves to the end, since `delete` drops entries from the front.
      this.#passed.delete(id);
      this.#passed.set(id, number);
    }
  }

  isSpared(id: string, number: number): boolean {
    return (this.#passed.get(id) ?? 0) >= number;
  }

  /** Reads the records, and finds the last of the deletions that are ahead and may match one. */
  async lastMatch(
    context: Context,
    reader: Pick<TextTransaction, "get" | "getMany">,
    ids: readonly string[],
    isAhead: (deletion: QueuedDeletion) => boolean,
  ): Promise<QueuedDeletion | undefined> {
    if (this.#all.size === 0 || ids.length === 0) return undefined;
    const { layout, definitions } = context;
    const keys = ids.map((id) => layout.recordPrefix + id);
    const texts = await readLeniently(reader, [...keys, layout.definitionKey]);
    const { stored, indexes } = definitions.parse(texts.pop());
    // A deletion first brings marked records up to date, which can move them into its range. So any
    // deletion may match a marked record. A record is marked if removing it would write a marker
    // key.
    const removals = ids.map((id) => ({ id }));
    const areMarked = markerWrites(context, stored, removals, texts).length > 0;
    if (areMarked || this.#passed.size >= MAX_SPARED) return [...this.#all].findLast(isAhead);
    let last: QueuedDeletion | undefined;
    for (const [at, id] of ids.entries()) {
      const text = texts[at];
      if (text === undefined) continue;
      const data = dataOf(text);
      const byIndex = indexes.flatMap((index) =>
        index
          .entriesOfStored(data, id)
          .flatMap((key) => this.#covering(index.stored.name, key.slice(index.prefix.length))),
      );
      for (const one of [...this.#covering("", id), ...byIndex].toReversed()) {
        const isCandidate = one.number > (last?.number ?? 0) && !this.isSpared(id, one.number);
        if (isCandidate && isAhead(one) && one.maySelect(id, text)) last = one;
      }
    }
    return last;
  }

  #covering(index: string, position: string): QueuedDeletion[] {
    const found: QueuedDeletion[] = [];
    for (let length = 0; length <= Math.min(position.length, LONGEST_PREFIX); length++) {
      for (const one of this.#byPrefix.get(`${index} ${position.slice(0, length)}`) ?? [])
        if (isInRange(one.plan, position)) found.push(one);
    }
    return found;
  }
}

/** The name of the index, followed by what all positions of the range begin with. */
function prefixOf({ index, plan: { prefix, from, to } }: Selection): string {
  let length = 0;
  while (length < from.length && from[length] === to[length]) length += 1;
  const common = length > prefix.length ? from.slice(0, length) : prefix;
  return `${index} ${common.slice(0, LONGEST_PREFIX)}`;
}
