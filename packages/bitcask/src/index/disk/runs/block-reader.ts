/**
 * Reads blocks of sorted entries. Keys are prefix-compressed in whole words, so they are compared
 * and copied four bytes at a time. The restart table follows the entries, which makes it safe to
 * read up to three bytes beyond one.
 */

import { BLOCK_HEADER_BYTES } from "../../../files/format/run-format.js";
import { compareKeyWords, type KeyWords } from "../../keys/key-words.js";
import { Tag } from "./entry-value.js";
import { RunKey } from "./run-key.js";

/** A first byte of this value announces the long form of an entry's header. */
export const LONG_KEY = 255;

export const enum Header {
  ShortBytes = 2,
  LongBytes = 7,
}

const NO_BLOCK: DataView = new DataView(new ArrayBuffer(0));

function keyLengthAt(view: DataView, at: number): number {
  const length = view.getUint8(at);
  return length === LONG_KEY ? view.getInt32(at + 3, true) : length;
}

/** The end of the entries of the block at `base`, and the start of its restart table. */
function entriesEnd(view: DataView, base: number): number {
  const countAt = base + view.getInt32(base + 4, true) - 4;
  return countAt - 4 * view.getInt32(countAt, true);
}

/**
 * Compares a stored key with `key`, given that `from` words are equal.
 * @param origin where the stored key would start if it shared nothing
 * @returns the number of equal words if the stored key is less, -1 if equal, -2 if greater
 */
function match(
  view: DataView,
  origin: number,
  length: number,
  from: number,
  key: KeyWords,
): number {
  const { words } = key;
  const count = Math.min((length + 3) >> 2, key.wordCount);
  for (let index = from; index < count; index++) {
    let word = view.getInt32(origin + 4 * index);
    if (index === length >> 2) word &= -1 << (-length << 3);
    const wanted = words[index] as number;
    if (word !== wanted) return word >>> 0 < wanted >>> 0 ? index : -2;
  }
  if (length < key.length) return count;
  return length === key.length ? -1 : -2;
}

/** The last restart entry that is not above `key`, or else the first. */
function restartFor(view: DataView, base: number, table: number, key: KeyWords): number {
  let low = 0;
  let high = ((base + view.getInt32(base + 4, true) - table) >> 2) - 2;
  while (low < high) {
    const middle = (low + high + 1) >> 1;
    const at = base + view.getInt32(table + 4 * middle, true);
    const length = keyLengthAt(view, at);
    const origin = at + (length < LONG_KEY ? Header.ShortBytes : Header.LongBytes);
    if (match(view, origin, length, 0, key) === -2) high = middle - 1;
    else low = middle;
  }
  return base + view.getInt32(table + 4 * low, true);
}

/**
 * Finds the first entry at or after `key` without reconstructing any key.
 * @returns the offset of its value; -1 if there is none, or if `isExact` and the key differs
 */
export function findValue(view: DataView, base: number, key: KeyWords, isExact: boolean): number {
  const end = entriesEnd(view, base);
  let matched = 0;
  for (let at = restartFor(view, base, end, key); at < end;) {
    const length = keyLengthAt(view, at);
    const isShort = length < LONG_KEY;
    const shared = isShort ? view.getUint8(at + 1) : view.getUint16(at + 1, true);
    const origin = at + (isShort ? Header.ShortBytes : Header.LongBytes) - 4 * shared;
    const valueAt = origin + length;
    // The previous entry was less than `key`. If this one shares the first word that differed, it
    // is less too.
    if (shared <= matched) matched = match(view, origin, length, shared, key);
    if (matched < 0) return isExact && matched !== -1 ? -1 : valueAt;
    at = valueAt + (view.getUint8(valueAt) & Tag.SizeMask);
  }
  return -1;
}

/** A position in a block. A move that returns false leaves it unchanged. */
export class BlockReader {
  readonly key: RunKey = new RunKey();
  view: DataView = NO_BLOCK;
  valueAt = 0;
  #base = 0;
  #end = 0;
  #at = 0;
  #nextAt = 0;

  /** Goes before the first entry of the block at `base`. */
  open(view: DataView, base: number): this {
    this.view = view;
    this.#base = base;
    this.#end = entriesEnd(view, base);
    this.#nextAt = base + BLOCK_HEADER_BYTES;
    return this;
  }

  get isFirst(): boolean {
    return this.#at === this.#base + BLOCK_HEADER_BYTES;
  }

  get isLast(): boolean {
    return this.#nextAt >= this.#end;
  }

  next(): boolean {
    const at = this.#nextAt;
    if (at >= this.#end) return false;
    const { view } = this;
    const length = keyLengthAt(view, at);
    const isShort = length < LONG_KEY;
    let index = isShort ? view.getUint8(at + 1) : view.getUint16(at + 1, true);
    const origin = at + (isShort ? Header.ShortBytes : Header.LongBytes) - 4 * index;
    const words = this.key.resize(length);
    for (; index < length >> 2; index++) words[index] = view.getInt32(origin + 4 * index);
    if (length & 3) words[index] = view.getInt32(origin + 4 * index) & (-1 << (-length << 3));
    const valueAt = origin + length;
    this.#at = at;
    this.valueAt = valueAt;
    this.#nextAt = valueAt + (view.getUint8(valueAt) & Tag.SizeMask);
    return true;
  }

  previous(): boolean {
    if (this.isFirst) return false;
    this.#goBefore(this.#at);
    return true;
  }

  last(): void {
    this.#goBefore(this.#end);
  }

  /** Goes to the first entry at or after `key`, or else to the last. */
  seek(key: KeyWords): void {
    this.#nextAt = restartFor(this.view, this.#base, this.#end, key);
    while (this.next() && compareKeyWords(this.key, key) < 0);
  }

  #goBefore(end: number): void {
    const { view } = this;
    const base = this.#base;
    let restart = base + view.getInt32(base + 4, true) - 8;
    while (base + view.getInt32(restart, true) >= end) restart -= 4;
    this.#nextAt = base + view.getInt32(restart, true);
    while (this.#nextAt < end) this.next();
  }
}
