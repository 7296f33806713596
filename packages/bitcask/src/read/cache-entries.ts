/**
 * The memory of the value cache: entries back to back in segments off the JavaScript heap.
 *
 * ```
 * word 0   bits 0–16 value size; 17–28 key length; 29 the key expires; 30–31 reads
 * words    the key, as the keydir compares it: big-endian, zero-padded (`KeyWords`)
 * 2 words  time of expiry, low half first; only when the key expires
 * words    the value, padded
 * ```
 * With its key an entry tells by itself whether it is the one that is sought: a hit needs no look at the
 * keydir's record.
 */
import { ByteView } from "../format/byte-view.js";
import type { KeyProbe } from "../keydir/key-probe.js";
import type { ReadSlab } from "./read-slab.js";

/** Where an entry is: its word, counted through all segments, plus 1; 0 for none. */
export type Address = number;

/** What an entry keeps of a version. */
export interface CachedVersion {
  readonly value: Uint8Array;
  /** Milliseconds since the Unix epoch; 0 means never. */
  readonly expiresAt: number;
}

const KEY_SHIFT = 17;
const KEY_MASK = (1 << 12) - 1;
const EXPIRES = 1 << 29;
const READS_SHIFT = 30;
const SIZE_MASK = (1 << KEY_SHIFT) - 1;
const TWO_32 = 2 ** 32;
const MAX_READS = 3;
/** Longer ones have no room in the first word. */
export const MAX_CACHED_KEY_BYTES = KEY_MASK;
/** Beyond it a copy takes as long from here as from the page cache. */
export const MAX_CACHED_VALUE_BYTES = 64 * 1024;

export class Segment {
  readonly index: number;
  readonly source: ByteView;
  readonly words: Int32Array;
  /** Words in use. */
  filled = 0;

  constructor(index: number, bytes: number) {
    this.index = index;
    this.source = ByteView.allocate(bytes);
    this.words = new Int32Array(this.source.bytes.buffer, 0, bytes >>> 2);
  }
}

export class CacheEntries {
  private readonly segmentBits: number;
  private readonly segments: Segment[] = [];
  /** Those of the segments: a hit goes through one object less. */
  private readonly words: Int32Array[] = [];

  /** @param segmentBytes a power of two */
  constructor(segmentBytes: number) {
    // Not `Math.log2`, whose result is kept as a floating-point number and converted by every use.
    this.segmentBits = 29 - Math.clz32(segmentBytes);
  }

  get segmentCount(): number {
    return this.segments.length;
  }

  addSegment(): Segment {
    const segment = new Segment(this.segments.length, 4 << this.segmentBits);
    this.segments.push(segment);
    this.words.push(segment.words);
    return segment;
  }

  addressOf({ index }: Segment, at: number): Address {
    return ((index << this.segmentBits) | at) + 1;
  }

  /** Whether the entry is that of the probe's key. */
  keyEquals(address: Address, probe: KeyProbe): boolean {
    const words = this.wordsOf(address);
    const at = this.wordOf(address);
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
    const words = this.wordsOf(address);
    const at = this.wordOf(address);
    const state = words[at] as number;
    if (state >>> READS_SHIFT !== MAX_READS) words[at] = state + (1 << READS_SHIFT);
    return slab.copyOf(words, at + valueOffset(state), state & SIZE_MASK);
  }

  /** When the key expires, in ms since the Unix epoch; 0 for never. */
  expiresAt(address: Address): number {
    const words = this.wordsOf(address);
    const at = this.wordOf(address);
    const state = words[at] as number;
    if (!(state & EXPIRES)) return 0;
    const low = at + valueOffset(state) - 2;
    return ((words[low] as number) >>> 0) + (words[low + 1] as number) * TWO_32;
  }

  /** Reads the cache lines of an entry with a small value. */
  touch(address: Address): number {
    const words = this.wordsOf(address);
    const at = this.wordOf(address);
    const mask = words.length - 1;
    // It lies in two or three lines of 16 words.
    const first = (words[at] as number) ^ (words[(at + 16) & mask] as number);
    return first ^ (words[(at + 28) & mask] as number);
  }

  /** Writes an entry behind those of a segment, which has room. @returns its address */
  append(segment: Segment, probe: KeyProbe, version: CachedVersion): Address {
    const { words, filled: at } = segment;
    const expires = version.expiresAt === 0 ? 0 : EXPIRES;
    const state = version.value.length | (probe.length << KEY_SHIFT) | expires;
    words[at] = state;
    for (let index = 0; index < probe.wordCount; index++) {
      words[at + 1 + index] = probe.words[index] as number;
    }
    segment.filled += wordsOfEntry(state);
    this.write(segment, at, version);
    return this.addressOf(segment, at);
  }

  /** Puts a version in the place of another. @returns false when it does not fit exactly */
  replace(address: Address, version: CachedVersion): boolean {
    const segment = this.segments[(address - 1) >>> this.segmentBits] as Segment;
    const at = this.wordOf(address);
    const state = segment.words[at] as number;
    const isSameSize = (state & SIZE_MASK) === version.value.length;
    if (!isSameSize || !(state & EXPIRES) !== (version.expiresAt === 0)) return false;
    this.write(segment, at, version);
    return true;
  }

  /** Copies the entry at word `at` behind those of another segment, with another count of reads. */
  move(from: Segment, at: number, to: Segment, reads: number): Address {
    const { filled } = to;
    const count = wordsOfEntry(from.words[at] as number);
    to.words.set(from.words.subarray(at, at + count), filled);
    to.words[filled] = ((from.words[at] as number) & ~(-1 << READS_SHIFT)) | (reads << READS_SHIFT);
    to.filled += count;
    return this.addressOf(to, filled);
  }

  private write({ words, source }: Segment, at: number, { value, expiresAt }: CachedVersion): void {
    const to = at + valueOffset(words[at] as number);
    if (expiresAt !== 0) {
      words[to - 2] = expiresAt;
      words[to - 1] = Math.floor(expiresAt / TWO_32);
    }
    source.bytes.set(value, 4 * to);
  }

  private wordsOf(address: Address): Int32Array {
    return this.words[(address - 1) >>> this.segmentBits] as Int32Array;
  }

  /** Index of an entry's first word in its segment. */
  private wordOf(address: Address): number {
    return (address - 1) & ((1 << this.segmentBits) - 1);
  }
}

/** Words that an entry of this key and version would take. */
export function entryWords({ wordCount }: KeyProbe, { value, expiresAt }: CachedVersion): number {
  return 1 + wordCount + (expiresAt === 0 ? 0 : 2) + ((value.length + 3) >>> 2);
}

/** Words of an entry that begins with this one. */
export function wordsOfEntry(state: number): number {
  return valueOffset(state) + (((state & SIZE_MASK) + 3) >>> 2);
}

/** How often an entry that begins with this word was read, up to {@link MAX_READS}. */
export function readsOf(state: number): number {
  return state >>> READS_SHIFT;
}

/** Words before the value. */
function valueOffset(state: number): number {
  const keyWords = (((state >>> KEY_SHIFT) & KEY_MASK) + 3) >>> 2;
  return 1 + keyWords + ((state & EXPIRES) >>> 28);
}
