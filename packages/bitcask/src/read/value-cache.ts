/**
 * Values that were read lately, off the JavaScript heap, bounded in bytes, by S3-FIFO (Yang et al.,
 * SOSP 2023): what is new goes into a small queue and reaches the main one only when it is read again
 * before it leaves, or comes back soon after; so one long scan, or many keys read once, push out
 * nothing that is in use.
 *
 * ```
 * index      hash of the key → address of its entry             (10 to 20 bytes per entry)
 * entries    key, expiry, value; back to back in segments       (`cache-entries.ts`)
 * queue      segments, oldest first; the youngest is being filled
 * ```
 * It is asked before the keydir is: what it has, it has found by two reads of memory instead of five.
 * So an entry has to be true by itself, and whoever changes a key has to tell the cache in the same turn.
 *
 * Invariants:
 * - An entry in the index is the newest version of its key, as the keydir has it. The one exception is a
 *   key that expired and that the keydir has forgotten: its entry says itself that it has expired.
 * - The index has one entry of a key at most, and leads to no segment that was emptied.
 * - `bytes` is at most `maxBytes`.
 */

import { HashIndex } from "../keydir/hash-index.js";
import { KeyProbe } from "../keydir/key-probe.js";
import { LOOK_AHEAD_KEYS } from "../keydir/look-ahead.js";
import { MemoryBudget } from "../keydir/memory-budget.js";
import {
  type Address,
  type CachedVersion,
  CacheEntries,
  entryWords,
  MAX_CACHED_KEY_BYTES,
  MAX_CACHED_VALUE_BYTES,
  readsOf,
  type Segment,
  wordsOfEntry,
} from "./cache-entries.js";
import { GhostTable } from "./ghost-table.js";
import type { ReadSlab } from "./read-slab.js";

/** Emptying one, entry by entry, takes a millisecond when values are small. */
const MAX_SEGMENT_BYTES = 1024 * 1024;
const MIN_SEGMENT_BYTES = 64;
/** Fewer would make the small queue too coarse. */
const MIN_SEGMENTS = 16;
/** With as many, segments that are free or half full are a hundredth of the whole. */
const WANTED_SEGMENTS = 128;
const SMALL_SHARE = 0.1;
/**
 * Segments that are emptied for one entry while what was read in them stays. When nearly all of the cache
 * is in use, hardly any frees room; the next one then goes with all that it holds.
 */
const MAX_SIFTED = 4;

export class ValueCache {
  private readonly segmentBytes: number;
  private readonly maxSegments: number;
  private readonly entries: CacheEntries;
  private readonly index: HashIndex;
  private readonly vacant: Segment[] = [];
  // Invariant: neither queue is ever without a segment that is being filled, once it has had one.
  private readonly small: Segment[] = [];
  private readonly main: Segment[] = [];
  private readonly ghosts: GhostTable;
  /** For the keys of entries that are to go. */
  private readonly leaving: KeyProbe;
  private readonly ahead = new Int32Array(LOOK_AHEAD_KEYS);
  hits = 0;
  /** Counted by the reader: the cache cannot tell a key that is not cached from one that is not there. */
  misses = 0;

  /**
   * @param maxBytes for entries; their index and the ghosts come on top, 10 to 20 bytes per entry and up to 1.6 %
   * @param probe of the keydir: all probes that are passed have to hash as it does
   */
  constructor(maxBytes: number, { seed }: KeyProbe) {
    this.segmentBytes = segmentBytesFor(maxBytes);
    this.maxSegments = Math.floor(maxBytes / this.segmentBytes);
    this.entries = new CacheEntries(this.segmentBytes);
    this.index = new HashIndex(this.entries, new MemoryBudget(Number.POSITIVE_INFINITY));
    this.ghosts = new GhostTable(maxBytes / 512);
    this.leaving = new KeyProbe(seed);
  }

  /** Bytes taken now. */
  get bytes(): number {
    return (this.entries.segmentCount - this.vacant.length) * this.segmentBytes;
  }

  /** @returns the entry of the probe's key, valid until the next call that adds; 0 when there is none */
  find(probe: KeyProbe): Address {
    return this.index.find(probe);
  }

  /** When the key of an entry expires, in ms since the Unix epoch; 0 for never. */
  expiresAt(address: Address): number {
    return this.entries.expiresAt(address);
  }

  /** A copy of the value of an entry. */
  read(address: Address, slab: ReadSlab): Uint8Array {
    this.hits += 1;
    return this.entries.read(address, slab);
  }

  /**
   * Fetches the entries of keys from memory, side by side, as `LookAhead` does their records.
   * @param hashes of up to {@link LOOK_AHEAD_KEYS} keys; those that are surely not cached are moved to the front
   * @returns how many those are
   */
  touch(hashes: Int32Array, count: number): number {
    const { ahead, entries } = this;
    this.index.guess(hashes, count, ahead);
    let missing = 0;
    for (let at = 0; at < count; at++) {
      const address = ahead[at] as number;
      if (address === 0) hashes[missing++] = hashes[at] as number;
      // What is not used would not be read.
      else ahead[at] = entries.touch(address);
    }
    return missing;
  }

  /** Takes a copy of the newest version of the probe's key. */
  add(probe: KeyProbe, version: CachedVersion): void {
    this.addTo(this.ghosts.takeOut(probe.hash) ? this.main : this.small, probe, version);
  }

  private addTo(queue: Segment[], probe: KeyProbe, version: CachedVersion): void {
    const words = entryWords(probe, version);
    if (!this.mayKeep(probe, version, words)) return;
    const segment = this.makeRoom(queue, words);
    this.index.reserve(probe.hash);
    const isThere = this.index.find(probe) !== 0;
    const address = this.entries.append(segment, probe, version);
    if (isThere) this.index.replaceFound(address);
    else this.index.insert(probe.hash, address);
  }

  /** As {@link ValueCache.add}, unless something would have to go for it. */
  addToFreeRoom(probe: KeyProbe, version: CachedVersion): void {
    const young = this.small.at(-1);
    const isFree =
      this.free > 1 || (young !== undefined && this.fits(young, entryWords(probe, version)));
    if (isFree) this.addTo(this.small, probe, version);
  }

  /**
   * To be called when a key that has an entry gets a new version. One of the same size takes the place of
   * the old: what is read often stays a hit when it is written. Any other is left to a read.
   */
  replace(probe: KeyProbe, version: CachedVersion): void {
    const address = this.index.find(probe);
    if (address !== 0 && !this.entries.replace(address, version)) this.index.removeFound();
  }

  /** To be called when a key is deleted, or gets a version that is not at hand. */
  drop(probe: KeyProbe): void {
    if (this.index.find(probe) !== 0) this.index.removeFound();
  }

  private mayKeep(probe: KeyProbe, { value }: CachedVersion, words: number): boolean {
    return (
      value.length <= MAX_CACHED_VALUE_BYTES &&
      probe.length <= MAX_CACHED_KEY_BYTES &&
      4 * words <= this.segmentBytes &&
      this.maxSegments >= MIN_SEGMENTS &&
      this.index.canHold(1)
    );
  }

  /** Segments in no queue. Invariant: at least one outside of `evict`, for what survives there. */
  private get free(): number {
    return this.vacant.length + this.maxSegments - this.entries.segmentCount;
  }

  private fits(segment: Segment, words: number): boolean {
    return 4 * (segment.filled + words) <= this.segmentBytes;
  }

  /** The segment of a queue to append to; makes room by pushing out what is old. */
  private makeRoom(queue: Segment[], words: number): Segment {
    for (let emptied = 0; ; emptied++) {
      const young = queue.at(-1);
      if (young !== undefined && this.fits(young, words)) return young;
      if (this.free > 1) return this.nextSegment(queue);
      this.evict(emptied < MAX_SIFTED);
    }
  }

  private nextSegment(queue: Segment[]): Segment {
    if (this.free === 0) throw new Error("assertion: no segment left");
    const segment = this.vacant.pop() ?? this.entries.addSegment();
    queue.push(segment);
    return segment;
  }

  /** Empties the oldest segment of the queue that has more than its share. @param isSifted what was read stays */
  private evict(isSifted: boolean): void {
    const isSmall = this.small.length > 1 && this.small.length > this.maxSegments * SMALL_SHARE;
    const queue = isSmall || this.main.length === 0 ? this.small : this.main;
    const segment = queue.shift();
    if (segment === undefined) throw new Error("assertion: nothing to evict");
    for (let at = 0; at < segment.filled; at += wordsOfEntry(segment.words[at] as number)) {
      this.release(segment, at, { isSmall: queue === this.small, isSifted });
    }
    segment.filled = 0;
    this.vacant.push(segment);
  }

  /** Lets an entry go, or moves it to the youngest of the main queue when it was read. */
  private release(
    segment: Segment,
    at: number,
    { isSmall, isSifted }: { readonly isSmall: boolean; readonly isSifted: boolean },
  ): void {
    const { entries, index, leaving } = this;
    entries.loadKey(segment, at, leaving);
    // It was dropped, or another entry of the key has come since.
    if (index.find(leaving) !== entries.addressOf(segment, at)) return;
    const state = segment.words[at] as number;
    const reads = readsOf(state);
    if (reads === 0 || !isSifted) {
      index.removeFound();
      if (isSmall) this.ghosts.add(leaving.hash);
      return;
    }
    const young = this.main.at(-1);
    const hasRoom = young !== undefined && this.fits(young, wordsOfEntry(state));
    const target = hasRoom ? young : this.nextSegment(this.main);
    // Those of the small queue begin anew; each turn in the main one takes a read away.
    index.replaceFound(entries.move(segment, at, target, isSmall ? 0 : reads - 1));
  }
}

/** A power of two. */
function segmentBytesFor(maxBytes: number): number {
  // Small caches have fewer segments, so that each holds a value of the largest size and its key.
  const forLargest = Math.min(maxBytes / MIN_SEGMENTS, 2 * MAX_CACHED_VALUE_BYTES);
  const wanted = Math.max(maxBytes / WANTED_SEGMENTS, forLargest, MIN_SEGMENT_BYTES);
  return Math.min(1 << (31 - Math.clz32(wanted)), MAX_SEGMENT_BYTES);
}
