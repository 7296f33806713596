// A *leaf* of the in-memory index is an array of the record numbers in one key range (see
// `key-order.ts`). A *dead* record is deleted but not yet removed from its leaf. A key's *head* is its
// first 52 bits after the common prefix, as a number. An *image* is a saved copy of the index, from
// which leaves are loaded lazily.

import type { IdRange } from "../key-index.js";
import { headOf, type KeyWords, wordAt } from "../keys/key-words.js";
import type { MemoryBudget } from "../tables/memory-budget.js";
import type { ImageBlock } from "../tables/table-image.js";
import { gatherHeads } from "./record-batch.js";
import type { RecordTable } from "./record-table.js";

/** Most records per leaf. The first scan of a leaf sorts them, which takes about 1 ms. */
export const LEAF_RECORDS = 8192;
const MIN_RECORDS = 64;

/**
 * The records of one range of keys: first a sorted part, then those that came since, unsorted.
 *
 * Invariants: `0 <= sorted <= count <= ids.length`; `ids[0, sorted)` ascend by key (equal keys only
 * when all but one of them are dead); `dead` of the records are dead.
 */
export class Leaf {
  count = 0;
  sorted = 0;
  dead = 0;
  /** Changes whenever a record changes its index; appending changes none. */
  version = 0;
  #memory: Int32Array | undefined;
  readonly #capacity: number;
  /** The block of the image that holds the records until they are first needed. */
  readonly #block: ImageBlock | undefined;

  /**
   * @param block holds the records in an image; the caller sets `count`, `sorted` and `dead`
   * @throws BitcaskError `BITCASK_INDEX_FULL`
   */
  constructor(capacity: number, budget: MemoryBudget, block?: ImageBlock) {
    budget.take(4 * capacity);
    this.#capacity = capacity;
    this.#block = block;
  }

  get ids(): Int32Array {
    return this.#memory ?? this.read();
  }

  set ids(ids: Int32Array) {
    this.#memory = ids;
  }

  /** Allocates the leaf's memory, and fills it from the image if there is one. */
  read(): Int32Array {
    if (this.#memory !== undefined) return this.#memory;
    const ids = new Int32Array(this.#capacity);
    this.#block?.needAll(ids);
    this.#memory = ids;
    return ids;
  }

  /** Makes room for one more record by doubling. @throws BitcaskError `BITCASK_INDEX_FULL` */
  grow(budget: MemoryBudget): void {
    if (this.count < this.ids.length) return;
    const ids = this.ids;
    budget.take(4 * ids.length);
    this.ids = new Int32Array(2 * ids.length);
    this.ids.set(ids);
  }

  append(id: number): void {
    this.ids[this.count++] = id;
  }
}

/** A leaf with room for `records`, small until more is needed. */
export function createLeaf(budget: MemoryBudget, records = 0, block?: ImageBlock): Leaf {
  let capacity = MIN_RECORDS;
  while (capacity < records) capacity *= 2;
  return new Leaf(capacity, budget, block);
}

/**
 * A full leaf is split into this many parts. With two, splitting would cost two cache misses per
 * record instead of 1.3.
 */
export const PARTS = 4;

// All stores share these arrays, which hold nothing between divisions.
const heads = new Float64Array(LEAF_RECORDS);
/** The part that each record goes to. */
const parts = new Uint8Array(LEAF_RECORDS);

/** Divides a leaf by key, without sorting it. */
export class LeafDivision {
  readonly #records: RecordTable;
  /** How many records go to each part. */
  readonly #counts = new Int32Array(PARTS);

  constructor(records: RecordTable) {
    this.#records = records;
  }

  /**
   * Keeps the records before the first bound in `leaf`, and moves the others to new leaves.
   * @param bounds ascending, `PARTS - 1` of them
   * @param skip words that all keys of the leaf share
   * @returns the other parts, in order
   * @throws BitcaskError `BITCASK_INDEX_FULL`; nothing has changed then
   */
  divide(leaf: Leaf, bounds: readonly KeyWords[], skip: number, budget: MemoryBudget): Leaf[] {
    const { ids, count, sorted } = leaf;
    const counts = this.#counts;
    gatherHeads(this.#records, ids, { from: 0, to: count }, skip, heads);
    counts.fill(0);
    this.#choose(ids, { from: 0, to: sorted }, bounds, skip);
    // The sorted part of the leaf gives each new leaf its sorted part.
    const sortedCounts = counts.slice();
    this.#choose(ids, { from: sorted, to: count }, bounds, skip);
    const others = bounds.map((_, index) => createLeaf(budget, counts[index + 1]));
    const targets = [ids, ...others.map((part) => part.ids)];
    counts.fill(0);
    for (let at = 0; at < count; at++) {
      const part = parts[at] as number;
      const to = counts[part] as number;
      (targets[part] as Int32Array)[to] = ids[at] as number;
      counts[part] = to + 1;
    }
    for (const [index, part] of [leaf, ...others].entries()) {
      part.count = counts[index] as number;
      part.sorted = sortedCounts[index] as number;
    }
    leaf.version++;
    return others;
  }

  /** Finds the parts of `ids[from, to)`, whose heads have been gathered. */
  #choose(ids: Int32Array, { from, to }: IdRange, bounds: readonly KeyWords[], skip: number): void {
    const counts = this.#counts;
    const [first = 0, second = 0, third = 0] = bounds.map((bound) =>
      headOf(wordAt(bound, skip), wordAt(bound, skip + 1)),
    );
    for (let at = from; at < to; at++) {
      const head = heads[at] as number;
      let part = head < second ? (head < first ? 0 : 1) : head < third ? 2 : 3;
      // On a tie with a bound, the whole key decides.
      if (head === first || head === second || head === third) {
        part = this.#partOf(ids[at] as number, bounds);
      }
      parts[at] = part;
      counts[part] = (counts[part] as number) + 1;
    }
  }

  #partOf(id: number, bounds: readonly KeyWords[]): number {
    const part = bounds.findIndex((bound) => this.#records.compareTo(id, bound) < 0);
    return part < 0 ? bounds.length : part;
  }
}
