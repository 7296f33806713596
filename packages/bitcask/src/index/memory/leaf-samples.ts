/**
 * Speeds up the binary search in a *leaf* of the in-memory index (see `key-order.ts`). Comparing with
 * a record costs up to three CPU cache misses. So a search notes a few words of every fourth key that it
 * meets in one array, and later searches read records only for their last two steps.
 */
import { compareWords, type KeyWords, wordAt } from "../keys/key-words.js";
import { LEAF_RECORDS, type Leaf } from "./leaf.js";
import type { RecordTable } from "./record-table.js";

/** The distance between samples, which is a power of two. */
export const SAMPLE_GAP = 4;
const SAMPLE_WORDS = 3;
/** Smaller leaves get no samples, so a small store allocates none. */
const MIN_RECORDS = 1024;
/** The leaves that can have samples at once, which take 3 MiB outside the memory budget. */
const SLOTS = 128;
/** A slot goes to another leaf only at every such request, so that scattered seeks rarely clear it. */
const REQUESTS_TO_REPLACE = 16;

export class LeafSamples {
  /** The words that all keys in the leaf's range share. A sample has the next ones. */
  #sharedWords = 0;
  /** A sample whose first word is 0 counts as not noted yet. */
  readonly #words = new Int32Array((SAMPLE_WORDS * LEAF_RECORDS) / SAMPLE_GAP);
  readonly #records: RecordTable;

  constructor(records: RecordTable) {
    this.#records = records;
  }

  reset(sharedWords: number): void {
    this.#sharedWords = sharedWords;
    this.#words.fill(0);
  }

  /**
   * Compares record `id`, which is at `index` of the leaf, with a key in the leaf's range.
   * @param index a multiple of {@link SAMPLE_GAP}
   */
  compareTo(id: number, index: number, key: KeyWords): number {
    const words = this.#words;
    const shared = this.#sharedWords;
    const start = (index / SAMPLE_GAP) * SAMPLE_WORDS;
    if (words[start] === 0) {
      for (let at = 0; at < SAMPLE_WORDS; at++)
        words[start + at] = this.#records.keyWord(id, shared + at);
    }
    for (let at = 0; at < SAMPLE_WORDS; at++) {
      const order = compareWords(words[start + at] as number, wordAt(key, shared + at));
      if (order !== 0) return order;
    }
    return this.#records.compareTo(id, key);
  }
}

interface Slot {
  readonly samples: LeafSamples;
  readonly leafIndex: number;
  readonly leafVersion: number;
  readonly orderVersion: number;
}

interface Order {
  readonly version: number;
  readonly separators: { sharedWords(leafIndex: number): number };
}

/** A direct-mapped cache of the samples of leaves. */
export class SampleCache {
  readonly #slots = new Map<number, Slot>();
  readonly #order: Order;
  readonly #records: RecordTable;
  #refusals = 0;

  constructor(order: Order, records: RecordTable) {
    this.#order = order;
    this.#records = records;
  }

  /** The result is valid until the next call, or until the order changes. */
  of(leaf: Leaf, leafIndex: number): LeafSamples | undefined {
    if (leaf.sorted < MIN_RECORDS) return undefined;
    const { version, separators } = this.#order;
    const slot = this.#slots.get(leafIndex % SLOTS);
    if (slot?.orderVersion === version) {
      const isOwn = slot.leafIndex === leafIndex;
      if (isOwn && slot.leafVersion === leaf.version) return slot.samples;
      if (!isOwn && ++this.#refusals % REQUESTS_TO_REPLACE !== 0) return undefined;
    }
    const samples = slot?.samples ?? new LeafSamples(this.#records);
    samples.reset(separators.sharedWords(leafIndex));
    const taken = { samples, leafIndex, leafVersion: leaf.version, orderVersion: version };
    this.#slots.set(leafIndex % SLOTS, taken);
    return samples;
  }
}
