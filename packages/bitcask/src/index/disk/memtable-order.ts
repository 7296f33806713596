/**
 * The key order of a memtable. New entries are sorted in small batches, and segments of similar size
 * are merged up to a limit, so that neither a write nor a scan ever sorts the whole table.
 */
import type { KeyWords } from "../keys/key-words.js";

/** The word offsets of an entry's key length and key; see `memtable.ts`. */
export const META = 9;
export const KEY = 10;
export const LENGTH_MASK = 0x1_ffff;

const BATCH_ENTRIES = 2048;
/** Merging this many entries takes about a millisecond. */
const MAX_SEGMENT_ENTRIES = 32_768;

export class MemtableOrder {
  readonly #segments: Int32Array[] = [];
  #unsorted: number[] = [];

  add(words: Int32Array, at: number): void {
    if (this.#unsorted.push(at) === BATCH_ENTRIES) this.#sortBatch(words);
  }

  segments(words: Int32Array): Int32Array[] {
    if (this.#unsorted.length > 0) this.#sortBatch(words);
    return [...this.#segments];
  }

  #sortBatch(words: Int32Array): void {
    const segments = this.#segments;
    let sorted = mergePasses(words, new Int32Array(this.#unsorted), 1);
    this.#unsorted = [];
    for (let last = segments.at(-1); last !== undefined; last = segments.at(-1)) {
      const length = last.length + sorted.length;
      if (last.length >= 2 * sorted.length || length > MAX_SEGMENT_ENTRIES) break;
      const [longer, shorter] = last.length > sorted.length ? [last, sorted] : [sorted, last];
      const both = new Int32Array(length);
      both.set(longer);
      both.set(shorter, longer.length);
      sorted = mergePasses(words, both, longer.length);
      segments.pop();
    }
    segments.push(sorted);
  }
}

/** Completes a bottom-up merge sort of entries that are sorted in groups of `sortedWidth`. */
function mergePasses(words: Int32Array, entries: Int32Array, sortedWidth: number): Int32Array {
  const { length } = entries;
  let from = entries;
  let into: Int32Array = new Int32Array(length);
  for (let width = sortedWidth; width < length; width *= 2) {
    for (let out = 0; out < length;) {
      const middle = Math.min(length, out + width);
      const end = Math.min(length, middle + width);
      let left = out;
      let right = middle;
      while (left < middle && right < end) {
        const isLeft = compareEntries(words, from[left] as number, from[right] as number) < 0;
        into[out++] = from[isLeft ? left++ : right++] as number;
      }
      while (left < middle) into[out++] = from[left++] as number;
      while (right < end) into[out++] = from[right++] as number;
    }
    [from, into] = [into, from];
  }
  return from;
}

export function compareEntries(words: Int32Array, a: number, b: number): number {
  const length = (words[b + META] as number) & LENGTH_MASK;
  return compareWith(words, a, words, b + KEY, length);
}

/** The number of entries that sort before `key`, or with `orEqual` not after it. */
export function rankOf(
  words: Int32Array,
  segment: Int32Array,
  key: KeyWords,
  orEqual: boolean,
): number {
  let low = 0;
  let high = segment.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const order = compareWith(words, segment[middle] as number, key.words, 0, key.length);
    if (order < 0 || (order === 0 && orEqual)) low = middle + 1;
    else high = middle;
  }
  return low;
}

function compareWith(
  words: Int32Array,
  at: number,
  other: Int32Array,
  otherAt: number,
  otherLength: number,
): number {
  const length = (words[at + META] as number) & LENGTH_MASK;
  const count = (Math.min(length, otherLength) + 3) >>> 2;
  for (let index = 0; index < count; index++) {
    const mine = words[at + KEY + index] as number;
    const theirs = other[otherAt + index] as number;
    if (mine !== theirs) return mine >>> 0 < theirs >>> 0 ? -1 : 1;
  }
  return length - otherLength;
}
