/**
 * Keeps the keys of the in-memory index in order, for range scans. It resembles a two-level B-tree:
 * each *leaf* is an array of up to 8,192 record numbers that belong to one key range.
 *
 * Sorting is lazy. An insert only finds its leaf by binary search and appends to it. A leaf is sorted
 * when a scan reaches it, which takes about 1 ms. Point reads and overwrites do not touch this
 * structure. New (*fresh*) records are placed in batches of 4,096, so that their CPU cache misses
 * overlap. A full leaf is split at the quartiles of a sample, without being sorted.
 *
 * Deleted records are marked *dead*, and are removed (*swept*) when they make up a third of their leaf.
 * A small leaf is merged with a neighbour. An *image* is a saved copy of the index, from which leaves
 * are loaded lazily.
 */

import { bytesOf } from "../../model/bytes.js";
import type { IdRange } from "../key-index.js";
import { MAX_KEY_BYTES } from "../keys/key-probe.js";
import { compareKeyWords, type KeyWords, prefixOf, shortestBetween } from "../keys/key-words.js";
import type { MemoryBudget } from "../tables/memory-budget.js";
import type { TableReader, TableWriter } from "../tables/table-image.js";
import { createLeaf, LEAF_RECORDS, type Leaf, LeafDivision, PARTS } from "./leaf.js";
import { SAMPLE_GAP, SampleCache } from "./leaf-samples.js";
import { LeafSort } from "./leaf-sort.js";
import { sweepDead } from "./record-batch.js";
import type { RecordTable } from "./record-table.js";
import { Separators } from "./separators.js";

/** Records sampled to find quartiles. The parts then nearly always hold 11 to 39 % each. */
const SAMPLE_RECORDS = 63;
/** Fewer dead records than this are not worth a sweep. */
const MIN_SWEEP = 64;
/** Records put into their leaves at once. */
const FRESH_RECORDS = 4096;
const MAX_LEAVES = 2 ** 31;
const LEAF_BYTES = 4 * LEAF_RECORDS;

export class KeyOrder {
  /** Changes whenever leaves appear, vanish or are replaced. */
  version = 0;
  readonly separators = new Separators();
  readonly #leaves: Leaf[];
  readonly #sorter: LeafSort;
  readonly #division: LeafDivision;
  readonly #samples: SampleCache;
  readonly #records: RecordTable;
  readonly #budget: MemoryBudget;
  /** Records that are in no leaf yet. `#places` receives the leaves that they belong to. */
  readonly #fresh = new Int32Array(FRESH_RECORDS);
  readonly #places = new Int32Array(FRESH_RECORDS);
  #freshCount = 0;
  #lastSwept = 0;

  /** @throws BitcaskError `BITCASK_INDEX_FULL` */
  constructor(records: RecordTable, budget: MemoryBudget) {
    this.#records = records;
    this.#budget = budget;
    this.#sorter = new LeafSort(records);
    this.#division = new LeafDivision(records);
    this.#samples = new SampleCache(this, records);
    this.#leaves = [createLeaf(budget)];
  }

  get leafCount(): number {
    return this.#leaves.length;
  }

  /** Adds a record. @throws BitcaskError `BITCASK_INDEX_FULL` while the budget is enforced */
  insert(id: number): void {
    this.#fresh[this.#freshCount++] = id;
    if (this.#freshCount === FRESH_RECORDS) this.settle();
  }

  /** Puts all records into their leaves. It must be called before leaves are read. */
  settle(): void {
    const records = this.#records;
    const fresh = this.#fresh;
    const places = this.#places;
    const separators = this.separators;
    const to = this.#freshCount;
    this.#freshCount = 0;
    for (let from = 0; from < to;) {
      separators.findRecords(records, fresh, { from, to }, places);
      from = this.#place({ from, to });
    }
  }

  /** Marks record `id` of this key as dead. It is freed now or by a later sweep. */
  retire(id: number, key: KeyWords): void {
    // Settle first. It may sweep the leaf, which would free this record before it is counted as
    // dead.
    this.settle();
    this.#records.retire(id);
    const index = this.separators.find(key);
    const leaf = this.#leaves[index] as Leaf;
    leaf.dead++;
    const due = leaf.dead >= MIN_SWEEP && leaf.dead * 3 > leaf.count;
    if (!due && leaf.dead < leaf.count) return;
    this.#sweep(leaf);
    if (leaf.count < LEAF_RECORDS / 8) this.#join(index);
  }

  /** Frees the dead records of one leaf; successive calls go round all leaves. */
  sweepNext(): void {
    this.#lastSwept = (this.#lastSwept + 1) % this.#leaves.length;
    this.#sweep(this.#leaves[this.#lastSwept] as Leaf);
  }

  /** Frees all dead records. */
  sweepAll(): void {
    this.sweepSome(Infinity);
  }

  /** Frees about `count` dead records. @returns whether there may be more */
  sweepSome(count: number): boolean {
    this.settle();
    let left = count;
    for (const leaf of this.#leaves) {
      if (left <= 0) return true;
      left -= leaf.dead;
      this.#sweep(leaf);
    }
    return false;
  }

  /** Renumbers each record with `id >= end` to `numbers[id - end]`. */
  replaceFrom(end: number, numbers: Int32Array): void {
    for (const { ids, count } of this.#leaves) {
      for (let at = 0; at < count; at++) {
        const id = ids[at] as number;
        if (id >= end) ids[at] = numbers[id - end] as number;
      }
    }
  }

  leafOf(key: KeyWords): Leaf {
    return this.#leaves[this.separators.find(key)] as Leaf;
  }

  sortedLeaf(index: number): Leaf {
    const leaf = this.#leaves[index] as Leaf;
    if (leaf.sorted < leaf.count) this.#sortLeaf(leaf);
    return leaf;
  }

  /**
   * First index in a leaf's sorted part whose key is not before `key` (after it, when `after`).
   * @param key must be in the leaf's range
   */
  position(leafIndex: number, key: KeyWords, after: boolean): number {
    const leaf = this.#leaves[leafIndex] as Leaf;
    const samples = this.#samples.of(leaf, leafIndex);
    const { ids } = leaf;
    let low = 0;
    let high = leaf.sorted;
    while (low < high) {
      const half = (low + high) >>> 1;
      const sampled = half & -SAMPLE_GAP;
      const hasSample = samples !== undefined && sampled >= low;
      const middle = hasSample ? sampled : half;
      const id = ids[middle] as number;
      const order = hasSample
        ? samples.compareTo(id, middle, key)
        : this.#records.compareTo(id, key);
      if (order < 0 || (after && order === 0)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /**
   * Replaces an empty order's leaves. `bounds[i]` is the lower bound of `leaves[i + 1]`.
   * The budget already counts the leaves.
   */
  adopt(leaves: readonly Leaf[], bounds: readonly KeyWords[]): void {
    this.#budget.give(4 * (this.#leaves[0] as Leaf).ids.length);
    this.#leaves.length = 0;
    for (const leaf of leaves) this.#leaves.push(leaf);
    this.separators.replaceAll(bounds);
    this.version++;
  }

  /** The order must be settled. */
  save(image: TableWriter): void {
    image.number(this.#leaves.length);
    for (const [index, leaf] of this.#leaves.entries()) {
      image.number(leaf.count, leaf.sorted, leaf.dead);
      if (index > 0) saveKey(image, this.separators.boundOf(index));
      image.block(bytesOf(leaf.ids, leaf.count), LEAF_BYTES);
    }
  }

  /** Sorts all leaves and frees their dead records, one leaf per step. */
  *sortAll(): Generator<void> {
    this.settle();
    for (const leaf of this.#leaves) {
      this.#sortLeaf(leaf);
      yield;
    }
  }

  /**
   * Numbers all records from 1 on in the order of their keys, a leaf a step. The leaves must be
   * sorted.
   * @param numbers receives the new number of each record
   * @returns the first number that is free
   */
  *renumber(numbers: Int32Array): Generator<void, number> {
    let next = 1;
    for (const { ids, count } of this.#leaves) {
      for (let at = 0; at < count; at++) {
        numbers[ids[at] as number] = next;
        ids[at] = next++;
      }
      yield;
    }
    return next;
  }

  /** Restores an empty order from an image. @throws BitcaskError `BITCASK_INDEX_FULL` */
  restore(image: TableReader): void {
    const leafCount = image.count(MAX_LEAVES, 1);
    const leaves: Leaf[] = [];
    const bounds: KeyWords[] = [];
    for (let index = 0; index < leafCount; index++) {
      const count = image.count(LEAF_RECORDS);
      const sorted = image.count(count);
      const dead = image.count(count);
      if (index > 0) bounds.push(restoredKey(image));
      const leaf = createLeaf(this.#budget, count, image.block(4 * count, LEAF_BYTES));
      leaves.push(Object.assign(leaf, { count, sorted, dead }));
    }
    this.adopt(leaves, bounds);
  }

  /** Loads the leaves that are still in the image, one per step. */
  *readRest(): Generator<void> {
    // The list is copied, because leaves are joined and divided meanwhile. New ones are in memory.
    for (const leaf of [...this.#leaves]) {
      leaf.read();
      yield;
    }
  }

  /**
   * Appends fresh records to the leaves that were found for them, until it reaches a full leaf,
   * which it sweeps or splits.
   * @returns the index of the first unplaced record. The leaves of the remaining records must be
   *   looked up again.
   */
  #place({ from, to }: IdRange): number {
    const fresh = this.#fresh;
    const places = this.#places;
    const leaves = this.#leaves;
    const budget = this.#budget;
    for (let at = from; at < to; at++) {
      const index = places[at] as number;
      const leaf = leaves[index] as Leaf;
      const id = fresh[at] as number;
      if (leaf.count === LEAF_RECORDS) {
        this.#sweep(leaf);
        if (leaf.count > LEAF_RECORDS * 0.75) this.#divide(index, this.#records.keyWords(id));
        return at;
      }
      leaf.grow(budget);
      leaf.append(id);
    }
    return to;
  }

  /**
   * Copies the leaf for a save in progress. It must precede any reordering. Appending needs no
   * copy, since it overwrites no record that the save reads.
   */
  #preserve(leaf: Leaf): void {
    this.#budget.frozen?.preserve(leaf.ids, 0, leaf.count);
  }

  #sortLeaf(leaf: Leaf): void {
    this.#sweep(leaf);
    const fresh = leaf.count - leaf.sorted;
    if (fresh === 0) return;
    this.#preserve(leaf);
    if (fresh * 4 > leaf.sorted) {
      this.#sorter.sort(leaf.ids, 0, leaf.count);
    } else {
      this.#sorter.sort(leaf.ids, leaf.sorted, leaf.count);
      this.#sorter.merge(leaf.ids, leaf.sorted, leaf.count);
    }
    leaf.sorted = leaf.count;
    leaf.version++;
  }

  #sweep(leaf: Leaf): void {
    if (leaf.dead === 0) return;
    this.#preserve(leaf);
    const { ids, count, sorted } = leaf;
    leaf.sorted = sweepDead(this.#records, ids, { from: 0, to: sorted }, 0);
    const kept = sweepDead(this.#records, ids, { from: sorted, to: count }, leaf.sorted);
    leaf.count = kept;
    leaf.dead = 0;
    leaf.version++;
  }

  /** Divides a leaf without dead records. @throws BitcaskError `BITCASK_INDEX_FULL` */
  #divide(index: number, key: KeyWords): void {
    const leaf = this.#leaves[index] as Leaf;
    // For ascending inserts, start a new leaf instead of splitting, so that the earlier leaves stay
    // full.
    if (index === this.#leaves.length - 1 && this.#isBehind(leaf, key)) {
      this.#addLeaf(index + 1, createLeaf(this.#budget), prefixOf(key, key.length));
      return;
    }
    const bounds = this.#innerBounds(leaf);
    const skip = this.separators.sharedWords(index);
    this.#preserve(leaf);
    const parts = this.#division.divide(leaf, bounds, skip, this.#budget);
    for (const [at, part] of parts.entries()) {
      this.#addLeaf(index + 1 + at, part, bounds[at] as KeyWords);
    }
  }

  #addLeaf(index: number, leaf: Leaf, bound: KeyWords): void {
    this.#leaves.splice(index, 0, leaf);
    this.separators.insert(index, bound);
    this.version++;
  }

  /** Whether the whole leaf is in ascending order and `key` sorts after all of it. */
  #isBehind(leaf: Leaf, key: KeyWords): boolean {
    const { ids, count } = leaf;
    if (this.#records.compareTo(ids[count - 1] as number, key) >= 0) return false;
    for (let at = Math.max(1, leaf.sorted); at < count; at++) {
      if (this.#records.compareKeys(ids[at - 1] as number, ids[at] as number) >= 0) return false;
    }
    leaf.sorted = count;
    return true;
  }

  /** Bounds that divide the leaf into parts of about equal size. */
  #innerBounds(leaf: Leaf): KeyWords[] {
    const { count, ids } = leaf;
    const isSorted = leaf.sorted === count;
    const sample: KeyWords[] = [];
    if (!isSorted) {
      const step = count / (SAMPLE_RECORDS + 1);
      for (let pick = 1; pick <= SAMPLE_RECORDS; pick++) {
        sample.push(this.#records.keyWords(ids[Math.floor(pick * step)] as number));
      }
      sample.sort((a, b) => compareKeyWords(a, b));
    }
    const bounds: KeyWords[] = [];
    for (let part = 1; part < PARTS; part++) {
      const at = Math.floor((part * (isSorted ? count : sample.length)) / PARTS);
      const [low, high] = isSorted
        ? [this.#records.keyWords(ids[at - 1] as number), this.#records.keyWords(ids[at] as number)]
        : [sample[at - 1] as KeyWords, sample[at] as KeyWords];
      bounds.push(shortestBetween(low, high));
    }
    return bounds;
  }

  /** Merges a small leaf with a neighbour, if the result is at most half full. */
  #join(index: number): void {
    if (this.#leaves.length === 1) return;
    const leftIndex = index === 0 ? 0 : index - 1;
    const left = this.#leaves[leftIndex] as Leaf;
    const right = this.#leaves[leftIndex + 1] as Leaf;
    const count = left.count + right.count;
    if (count > LEAF_RECORDS / 2) return;
    if (count > left.ids.length) {
      if (!this.#budget.allows(4 * LEAF_RECORDS)) return;
      const ids = left.ids;
      this.#budget.take(4 * (LEAF_RECORDS - ids.length));
      left.ids = new Int32Array(LEAF_RECORDS);
      left.ids.set(ids);
    }
    left.ids.set(right.ids.subarray(0, right.count), left.count);
    if (left.sorted === left.count) left.sorted += right.sorted;
    left.count = count;
    left.dead += right.dead;
    left.version++;
    this.#budget.give(4 * right.ids.length);
    this.#leaves.splice(leftIndex + 1, 1);
    this.separators.remove(leftIndex + 1);
    this.version++;
  }
}

function saveKey(image: TableWriter, { length, wordCount, words }: KeyWords): void {
  image.number(length, ...words.subarray(0, wordCount));
}

function restoredKey(image: TableReader): KeyWords {
  const length = image.count(MAX_KEY_BYTES);
  const wordCount = (length + 3) >>> 2;
  const words = new Int32Array(wordCount);
  for (let index = 0; index < wordCount; index++) words[index] = image.number();
  return { words, wordCount, length };
}
