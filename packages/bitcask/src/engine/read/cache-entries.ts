/**
 * The memory of the value cache: entries back to back in segments off the JavaScript heap.
 *
 * ```
 * word 0   bits 0–16 value size; 17–28 key length; 29 it has extras; 30–31 reads
 * words    the key, as the keydir compares it: big-endian, zero-padded (`KeyWords`)
 * 2 words  extras, if any: time of expiry, low half first; the top bit marks a `Buffer`
 * words    the value, padded
 * ```
 * With its key an entry tells by itself whether it is the one that is sought: a hit needs no look
 * at the keydir's record.
 */
import type { ByteView } from "../../files/format/byte-view.js";
import type { KeyProbe } from "../../index/keys/key-probe.js";
import type { ReadSlab } from "./read-slab.js";

/**
 * Identifies an entry: the index of its first 32-bit word across all segments, plus 1. 0 means none.
 */
export type Address = number;

/** The data that an entry stores for one version of a key. */
export interface CachedVersion {
  readonly value: Uint8Array;
  /** Milliseconds since the Unix epoch; 0 means never. */
  readonly expiresAt: number;
  /** Codecs return a `Buffer`, and a hit must have the same class as a read from the disk. */
  readonly isBuffer?: boolean;
}

const KEY_SHIFT = 17;
const KEY_MASK = (1 << 12) - 1;
const IS_BUFFER = 1 << 31;
const HAS_EXTRAS = 1 << 29;
const READS_SHIFT = 30;
const SIZE_MASK = (1 << KEY_SHIFT) - 1;
const TWO_32 = 2 ** 32;
const MAX_READS = 3;
/** Up to this size, copying in a loop is faster than creating a view and calling `TypedArray.set`. */
const MAX_LOOP_BYTES = 320;
const NO_WORDS = new Int32Array(0);
/** The length of a longer key does not fit an entry's first word. */
export const MAX_CACHED_KEY_BYTES = KEY_MASK;
/** Larger values are not cached, since the page cache serves them just as fast. */
export const MAX_CACHED_VALUE_BYTES = 64 * 1024;

export interface Segment {
  readonly index: number;
  readonly source: ByteView;
  readonly words: Int32Array;
  /** Words in use. */
  filled: number;
  /** Words of the entries that were deleted, replaced or have expired. */
  dead: number;
  /** Orders the segments of all caches of a budget by age. */
  readonly tick: number;
}

export class CacheEntries {
  readonly #segmentBits: number;
  readonly #segments: (Segment | undefined)[] = [];
  readonly #freeIndexes: number[] = [];
  /** The `words` of each segment, so that a hit follows one pointer less. */
  readonly #words: Int32Array[] = [];

  /** @param segmentBytes a power of two */
  constructor(segmentBytes: number) {
    // `Math.log2` is avoided because its result is stored as a float and would be converted at
    // every use.
    this.#segmentBits = 29 - Math.clz32(segmentBytes);
  }

  addSegment(source: ByteView, tick: number): Segment {
    const index = this.#freeIndexes.pop() ?? this.#segments.length;
    const words = new Int32Array(source.buffer, 0, source.bytes.length >>> 2);
    const segment = { index, source, words, filled: 0, dead: 0, tick };
    this.#segments[index] = segment;
    this.#words[index] = words;
    return segment;
  }

  removeSegment({ index }: Segment): void {
    this.#segments[index] = undefined;
    this.#words[index] = NO_WORDS;
    this.#freeIndexes.push(index);
  }

  addressOf({ index }: Segment, at: number): Address {
    return ((index << this.#segmentBits) | at) + 1;
  }

  /**
   * Whether the entry's key equals the one in `probe`, the buffer that holds the key being looked up.
   */
  keyEquals(address: Address, probe: KeyProbe): boolean {
    const words = this.#wordsOf(address);
    const at = this.#wordOf(address);
    if ((((words[at] as number) >>> KEY_SHIFT) & KEY_MASK) !== probe.length) return false;
    const sought = probe.words;
    for (let index = 0; index < probe.wordCount; index++) {
      if (words[at + 1 + index] !== sought[index]) return false;
    }
    return true;
  }

  /** Loads the key of the entry at word `at` of a segment. */
  loadKey({ words }: Segment, at: number, probe: KeyProbe): void {
    probe.loadFrom(words, at + 1, ((words[at] as number) >>> KEY_SHIFT) & KEY_MASK);
  }

  /** A copy of the value; counts as a read of the entry. */
  read(address: Address, slab: ReadSlab): Uint8Array {
    const words = this.#wordsOf(address);
    const at = this.#wordOf(address);
    const state = words[at] as number;
    if (state >>> READS_SHIFT !== MAX_READS) words[at] = state + (1 << READS_SHIFT);
    const from = at + valueOffset(state);
    const size = state & SIZE_MASK;
    const copy =
      size <= MAX_LOOP_BYTES
        ? slab.copyOfWords(words, from, size)
        : slab.copyOf(new Uint8Array(this.#segmentOf(address).source.buffer, 4 * from, size));
    const isBuffer = state & HAS_EXTRAS && (words[from - 1] as number) & IS_BUFFER;
    return isBuffer ? Buffer.from(copy.buffer, copy.byteOffset, copy.length) : copy;
  }

  /** The value as text, unless it has a replacement character, which may stand for bad UTF-8. */
  readText(address: Address): string | undefined {
    const { words, source } = this.#segmentOf(address);
    const at = this.#wordOf(address);
    const state = words[at] as number;
    const start = 4 * (at + valueOffset(state));
    const text = source.bytes.toString(undefined, start, start + (state & SIZE_MASK));
    if (text.includes("\uFFFD")) return undefined;
    if (state >>> READS_SHIFT !== MAX_READS) words[at] = state + (1 << READS_SHIFT);
    return text;
  }

  expiresAt(address: Address): number {
    const words = this.#wordsOf(address);
    const at = this.#wordOf(address);
    const state = words[at] as number;
    if (!(state & HAS_EXTRAS)) return 0;
    const low = at + valueOffset(state) - 2;
    return ((words[low] as number) >>> 0) + ((words[low + 1] as number) & ~IS_BUFFER) * TWO_32;
  }

  /** Prefetches a small entry into the CPU cache by reading from it. The result is meaningless. */
  touch(address: Address): number {
    const words = this.#wordsOf(address);
    const at = this.#wordOf(address);
    const mask = words.length - 1;
    // The entry spans two or three cache lines of 16 words.
    const first = (words[at] as number) ^ (words[(at + 16) & mask] as number);
    return first ^ (words[(at + 28) & mask] as number);
  }

  /** Appends an entry to a segment, which must have room for it. @returns the entry's address */
  append(segment: Segment, probe: KeyProbe, version: CachedVersion): Address {
    const { words, filled: at } = segment;
    const extras = hasExtras(version) ? HAS_EXTRAS : 0;
    const state = version.value.length | (probe.length << KEY_SHIFT) | extras;
    words[at] = state;
    for (let index = 0; index < probe.wordCount; index++) {
      words[at + 1 + index] = probe.words[index] as number;
    }
    segment.filled += wordsOfEntry(state);
    this.#write(segment, at, version);
    return this.addressOf(segment, at);
  }

  /** Overwrites an entry in place with a new version. @returns false if the sizes differ */
  replace(address: Address, version: CachedVersion): boolean {
    const segment = this.#segmentOf(address);
    const at = this.#wordOf(address);
    const state = segment.words[at] as number;
    const isSameSize = (state & SIZE_MASK) === version.value.length;
    if (!isSameSize || ((state & HAS_EXTRAS) !== 0) !== hasExtras(version)) return false;
    this.#write(segment, at, version);
    return true;
  }

  /** Counts an entry that has left the index as dead. @returns its segment */
  discard(address: Address): Segment {
    const segment = this.#segmentOf(address);
    segment.dead += wordsOfEntry(segment.words[this.#wordOf(address)] as number);
    return segment;
  }

  /**
   * Appends a copy of the entry at word `at` to another segment, and sets its read count to `reads`.
   */
  move(from: Segment, at: number, to: Segment, reads: number): Address {
    const { filled } = to;
    const count = wordsOfEntry(from.words[at] as number);
    to.words.set(new Int32Array(from.source.buffer, 4 * at, count), filled);
    to.words[filled] = ((from.words[at] as number) & ~(-1 << READS_SHIFT)) | (reads << READS_SHIFT);
    to.filled += count;
    return this.addressOf(to, filled);
  }

  #write({ words, source }: Segment, at: number, version: CachedVersion): void {
    const { value, expiresAt } = version;
    const to = at + valueOffset(words[at] as number);
    if (hasExtras(version)) {
      words[to - 2] = expiresAt;
      words[to - 1] = Math.floor(expiresAt / TWO_32) | (version.isBuffer === true ? IS_BUFFER : 0);
    }
    source.bytes.set(value, 4 * to);
  }

  #segmentOf(address: Address): Segment {
    return this.#segments[(address - 1) >>> this.#segmentBits] as Segment;
  }

  #wordsOf(address: Address): Int32Array {
    return this.#words[(address - 1) >>> this.#segmentBits] as Int32Array;
  }

  /** Index of an entry's first word in its segment. */
  #wordOf(address: Address): number {
    return (address - 1) & ((1 << this.#segmentBits) - 1);
  }
}

/** Words that an entry of this key and version would take. */
export function entryWords({ wordCount }: KeyProbe, version: CachedVersion): number {
  return 1 + wordCount + (hasExtras(version) ? 2 : 0) + ((version.value.length + 3) >>> 2);
}

function hasExtras({ expiresAt, isBuffer }: CachedVersion): boolean {
  return expiresAt !== 0 || isBuffer === true;
}

/** The size in words of an entry whose first word is `state`. */
export function wordsOfEntry(state: number): number {
  return valueOffset(state) + (((state & SIZE_MASK) + 3) >>> 2);
}

/** How often an entry whose first word is `state` was read, up to {@link MAX_READS}. */
export function readsOf(state: number): number {
  return state >>> READS_SHIFT;
}

/** Words before the value. */
function valueOffset(state: number): number {
  const keyWords = (((state >>> KEY_SHIFT) & KEY_MASK) + 3) >>> 2;
  return 1 + keyWords + ((state & HAS_EXTRAS) >>> 28);
}
