/**
 * Sorts the record numbers of a *leaf* (one key range of the in-memory index) by key.
 *
 * For each record, it packs the key's *head*, 39 bits that follow the common prefix, and the record's
 * array index into one double. `Float64Array.sort` then sorts these natively, without a comparator.
 * Each *run* of equal heads is sorted again by the following bits, so long common prefixes are not
 * compared repeatedly.
 */
import { LEAF_RECORDS } from "./leaf.js";
import { gatherHeads } from "./record-batch.js";
import type { RecordTable } from "./record-table.js";

const INDEX_RANGE = LEAF_RECORDS;
/**
 * A head uses the bits of a double's 53 that the index leaves, minus one because `base` is rounded
 * down.
 */
const HEAD_RANGE = 2 ** 52 / INDEX_RANGE;
/** Runs up to this long are sorted by insertion. */
const SHORT_RUN = 12;

// All stores share these arrays, which hold nothing between calls.
const scratch = new Int32Array(LEAF_RECORDS);
const scratchComposites = new Float64Array(LEAF_RECORDS);

export class LeafSort {
  readonly #records: RecordTable;

  constructor(records: RecordTable) {
    this.#records = records;
  }

  /** Sorts `ids[from, to)`, at most {@link LEAF_RECORDS} of them. */
  sort(ids: Int32Array, from: number, to: number): void {
    this.#sortFrom(ids, from, to, 0);
  }

  /** Merges the sorted `ids[0, sorted)` and `ids[sorted, count)` in place. */
  merge(ids: Int32Array, sorted: number, count: number): void {
    const records = this.#records;
    const tail = scratch;
    tail.set(ids.subarray(sorted, count));
    let end = sorted;
    // Going down from the tail's largest key, each block of the sorted part moves only once.
    for (let index = count - sorted - 1; index >= 0 && end > 0; index--) {
      const id = tail[index] as number;
      let low = 0;
      let high = end;
      while (low < high) {
        const middle = (low + high) >>> 1;
        if (records.compareKeys(ids[middle] as number, id) <= 0) low = middle + 1;
        else high = middle;
      }
      ids.copyWithin(low + index + 1, low, end);
      ids[low + index] = id;
      end = low;
      if (end === 0) {
        // The rest of the tail sorts before everything that was there.
        for (let rest = 0; rest < index; rest++) ids[rest] = tail[rest] as number;
      }
    }
  }

  #sortFrom(ids: Int32Array, from: number, to: number, knownSkip: number): void {
    if (to - from <= SHORT_RUN) {
      this.#insertionSort(ids, from, to);
      return;
    }
    const skip = this.#sharedWords(ids, from, to, knownSkip);
    if (skip < 0) {
      this.#sortByLength(ids, from, to);
      return;
    }
    const count = to - from;
    const composites = scratchComposites.subarray(0, count);
    scratch.set(ids.subarray(from, to));
    gatherHeads(this.#records, ids, { from, to }, skip, composites);
    let lowest = Number.POSITIVE_INFINITY;
    let highest = 0;
    for (let index = 0; index < count; index++) {
      const head = composites[index] as number;
      if (head < lowest) lowest = head;
      if (head > highest) highest = head;
    }
    // A leaf's keys lie close together, so subtracting the lowest head makes room for more bits.
    const step = Math.max(1, 2 ** Math.ceil(Math.log2((highest - lowest + 1) / HEAD_RANGE)));
    // `base` is a whole number of steps, so heads within one step share their first word.
    const base = lowest - (lowest % step);
    for (let index = 0; index < count; index++) {
      const head = Math.floor(((composites[index] as number) - base) / step);
      composites[index] = head * INDEX_RANGE + index;
    }
    composites.sort();
    // Runs are found before any of them is sorted, because sorting one reuses the scratch.
    const runs: number[] = [];
    let runStart = 0;
    let runHead = -1;
    for (let index = 0; index < count; index++) {
      const composite = composites[index] as number;
      ids[from + index] = scratch[composite % INDEX_RANGE] as number;
      const head = Math.floor(composite / INDEX_RANGE);
      if (head === runHead) continue;
      if (index - runStart > 1) runs.push(runStart, index);
      runStart = index;
      runHead = head;
    }
    if (count - runStart > 1) runs.push(runStart, count);
    for (let run = 0; run < runs.length; run += 2) {
      // Word `skip` is the same within a run, so each round goes at least one word deeper.
      const start = from + (runs[run] as number);
      this.#sortFrom(ids, start, from + (runs[run + 1] as number), skip + 1);
    }
  }

  /**
   * @returns the number of leading words that all keys share, at least `known`, or -1 if no word
   *   differs
   */
  #sharedWords(ids: Int32Array, from: number, to: number, known: number): number {
    const records = this.#records;
    const first = ids[from] as number;
    let longest = (records.keyLength(first) + 3) >>> 2;
    let shared = Number.MAX_SAFE_INTEGER;
    for (let at = from + 1; at < to; at++) {
      const id = ids[at] as number;
      longest = Math.max(longest, (records.keyLength(id) + 3) >>> 2);
      const limit = Math.min(shared, longest);
      const word = records.firstDifference(id, first, known, limit);
      if (word < limit) shared = word;
      if (shared === known) return known;
    }
    return shared === Number.MAX_SAFE_INTEGER ? -1 : shared;
  }

  /**
   * Sorts keys whose words are all equal: they differ only in trailing zero bytes, or are dead
   * records of one key.
   */
  #sortByLength(ids: Int32Array, from: number, to: number): void {
    const records = this.#records;
    ids.subarray(from, to).sort((a, b) => records.keyLength(a) - records.keyLength(b));
  }

  #insertionSort(ids: Int32Array, from: number, to: number): void {
    for (let at = from + 1; at < to; at++) {
      const id = ids[at] as number;
      let hole = at;
      while (hole > from && this.#records.compareKeys(ids[hole - 1] as number, id) > 0) {
        ids[hole] = ids[hole - 1] as number;
        hole--;
      }
      ids[hole] = id;
    }
  }
}
