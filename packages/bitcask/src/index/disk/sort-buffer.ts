// The in-memory stage of the external sort of index entries. It packs the entries into one typed array,
// and sorts them in short steps, between which the caller can yield to the event loop.

import type { Location } from "../key-index.js";
import type { KeyWords } from "../keys/key-words.js";

/** An entry has three doubles (sequence, position, expiry), and then these 32-bit words. */
const FILE_ID = 6;
const SIZE = 7;
const KEY_LENGTH = 8;
const KEY = 9;
/** Bytes per entry in the two arrays that sorting uses. */
const ORDER_BYTES = 8;
const MOVES_PER_STEP = 4096;
/** Room for the entries that arrive between two checks of `isFull`. */
const SLACK_WORDS = 32 * 1024;

/** Entries in ascending order of their keys. */
export interface SortedEntries {
  /** Moves to the first entry, then to each further one. @returns false at the end */
  next(): boolean;
  readonly key: KeyWords;
  location(out: Location): void;
}

/** Collects keys and locations outside the JavaScript heap, and sorts them by key in steps. */
export class SortBuffer {
  count = 0;
  readonly #maxBytes: number;
  #words = new Int32Array(256);
  #numbers = new Float64Array(this.#words.buffer);
  #end = 0;
  #maxKeyWords = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** A full buffer still accepts entries. */
  get isFull(): boolean {
    return 4 * this.#end + ORDER_BYTES * this.count >= this.#maxBytes;
  }

  add(key: KeyWords, location: Location): void {
    const at = this.#end;
    this.#end += entryWords(key.length);
    if (this.#end > this.#words.length) this.#grow();
    const words = this.#words;
    this.#numbers[at >> 1] = location.sequence;
    this.#numbers[(at >> 1) + 1] = location.position;
    this.#numbers[(at >> 1) + 2] = location.expiresAt;
    words[at + FILE_ID] = location.fileId;
    words[at + SIZE] = location.size;
    words[at + KEY_LENGTH] = key.length;
    for (let word = 0; word < key.wordCount; word++)
      words[at + KEY + word] = key.words[word] as number;
    if (key.wordCount > this.#maxKeyWords) this.#maxKeyWords = key.wordCount;
    this.count += 1;
  }

  /** Empties the buffer. @returns its entries, valid until the next `add` */
  *sorting(): Generator<void, SortedEntries> {
    const sort = new MergeSort(this.#words, this.count);
    while (sort.step()) yield;
    this.count = 0;
    this.#end = 0;
    return new BufferedEntries(this.#words, sort.order, this.#maxKeyWords);
  }

  /**
   * Grows the buffer. It jumps to the full size early, because untouched pages cost nothing and
   * large copies are slow.
   */
  #grow(): void {
    const full = Math.max(this.#end, 2 * Math.ceil(this.#maxBytes / 8)) + SLACK_WORDS;
    const words = new Int32Array(this.#end < SLACK_WORDS ? 2 * this.#end : full);
    words.set(this.#words);
    this.#words = words;
    this.#numbers = new Float64Array(words.buffer);
  }
}

/**
 * Returns an entry's size in words, rounded up to an even number so that the next entry's doubles
 * are aligned.
 */
function entryWords(keyLength: number): number {
  return (KEY + ((keyLength + 3) >>> 2) + 1) & ~1;
}

/** A bottom-up merge sort of entry offsets that can pause anywhere. */
class MergeSort {
  order: Int32Array;
  #target: Int32Array;
  readonly #words: Int32Array;
  #width = 1;
  #written = 0;
  #left = 0;
  #middle = 0;
  #right = 0;
  #end = 0;

  constructor(words: Int32Array, count: number) {
    this.#words = words;
    this.order = new Int32Array(count);
    this.#target = new Int32Array(count);
    for (let index = 0, at = 0; index < count; index++) {
      this.order[index] = at;
      at += entryWords(words[at + KEY_LENGTH] as number);
    }
  }

  /** @returns false once `order` is sorted */
  step(): boolean {
    const { order } = this;
    if (this.#width >= order.length) return false;
    const stop = Math.min(order.length, this.#written + MOVES_PER_STEP);
    for (let at = this.#written; at < stop; at++) {
      if (at === this.#end) {
        this.#left = at;
        this.#middle = Math.min(order.length, at + this.#width);
        this.#right = this.#middle;
        this.#end = Math.min(order.length, at + 2 * this.#width);
      }
      const takesLeft =
        this.#right === this.#end ||
        (this.#left < this.#middle &&
          isInOrder(this.#words, order[this.#left] as number, order[this.#right] as number));
      this.#target[at] = order[takesLeft ? this.#left++ : this.#right++] as number;
    }
    this.#written = stop;
    if (stop < order.length) return true;
    this.order = this.#target;
    this.#target = order;
    this.#width *= 2;
    this.#written = 0;
    this.#end = 0;
    return true;
  }
}

function isInOrder(words: Int32Array, first: number, second: number): boolean {
  const firstLength = words[first + KEY_LENGTH] as number;
  const secondLength = words[second + KEY_LENGTH] as number;
  const end = KEY + ((Math.min(firstLength, secondLength) + 3) >>> 2);
  for (let word = KEY; word < end; word++) {
    const a = words[first + word] as number;
    const b = words[second + word] as number;
    if (a !== b) return a >>> 0 < b >>> 0;
  }
  return firstLength <= secondLength;
}

class BufferedEntries implements SortedEntries {
  readonly key: { words: Int32Array; wordCount: number; length: number };
  readonly #words: Int32Array;
  readonly #numbers: Float64Array;
  readonly #order: Int32Array;
  #index = 0;
  #at = 0;

  constructor(words: Int32Array, order: Int32Array, maxKeyWords: number) {
    this.key = { words: new Int32Array(maxKeyWords), wordCount: 0, length: 0 };
    this.#words = words;
    this.#numbers = new Float64Array(words.buffer);
    this.#order = order;
  }

  next(): boolean {
    if (this.#index === this.#order.length) return false;
    const { key } = this;
    const at = this.#order[this.#index++] as number;
    this.#at = at;
    key.length = this.#words[at + KEY_LENGTH] as number;
    key.wordCount = (key.length + 3) >>> 2;
    for (let word = 0; word < key.wordCount; word++)
      key.words[word] = this.#words[at + KEY + word] as number;
    return true;
  }

  location(out: Location): void {
    const at = this.#at;
    out.sequence = this.#numbers[at >> 1] as number;
    out.position = this.#numbers[(at >> 1) + 1] as number;
    out.expiresAt = this.#numbers[(at >> 1) + 2] as number;
    out.fileId = (this.#words[at + FILE_ID] as number) >>> 0;
    out.size = (this.#words[at + SIZE] as number) >>> 0;
  }
}
