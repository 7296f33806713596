/**
 * A cache of recently read values, stored outside the JavaScript heap.
 *
 * It evicts by S3-FIFO (Yang et al., SOSP 2023). A new entry goes into a *small* queue, and moves to
 * the *main* queue only if it is read again before its eviction. An entry evicted from the small queue
 * leaves a *ghost*, the hash of its key, and enters the main queue directly if it returns soon. So a
 * long scan, or many keys that are read once, do not evict popular entries.
 *
 * Entries are packed into fixed-size *segments* (`cache-entries.ts`), which come from a memory *budget*
 * that several stores may share (`cache-budget.ts`). Each queue is a list of segments, oldest first. A
 * hash index, of 10 to 20 bytes per entry, maps keys to entries. Keys are passed as a *probe*, a
 * reusable buffer that holds a key and its hash.
 *
 * Reads consult the cache before the *keydir* (the store's key index), so a hit takes two memory
 * accesses instead of five. Every change of a key must therefore update the cache synchronously.
 *
 * Invariants:
 * - An indexed entry is the newest version of its key. The only exception is an expired key that the
 *   keydir has dropped, whose entry is recognized by its own expiry time.
 * - The index has at most one entry per key, and never points into a freed segment.
 * - All caches of a budget together stay within its limit.
 * - A cache compacts segments that are at least half garbage before it grows, so its size follows that
 *   of its live entries.
 */

import { PREFETCH_KEYS } from "../../index/key-index.js";
import { KeyProbe } from "../../index/keys/key-probe.js";
import type { KeyWords } from "../../index/keys/key-words.js";
import { HashIndex } from "../../index/tables/hash-index.js";
import { MemoryBudget } from "../../index/tables/memory-budget.js";
import type { BudgetMember, CacheBudget } from "./cache-budget.js";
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
import type { ReadSlab } from "./read-slab.js";

const SMALL_SHARE = 0.1;
/**
 * To make room for one entry, up to this many evictions preserve the entries that have been read. If
 * nearly all have been read, that frees nothing, so the next eviction drops its whole segment.
 */
const MAX_GENTLE_EVICTIONS = 4;
/** Compacting two half-dead segments frees at least the one that a new entry needs. */
const MAX_COMPACTIONS = 2;
/** One hit saves about as much time as keeping the cache up to date costs for this many writes. */
const WRITES_PER_HIT = 4;
/**
 * Each read offsets the cost of `WRITES_PER_HIT` writes, and the remaining writes are *unpaid*. A cache
 * on a shared budget is cleared when they exceed both this fraction of its entries and the minimum
 * below.
 */
const UNPAID_SHARE = 1 / 8;
const MIN_UNPAID_WRITES = 4096;
/** Scans start a cache only after this many misses, since starting it slows a short first scan. */
const MIN_SCANNED_ROWS = 256;

export class ValueCache implements BudgetMember {
  readonly #budget: CacheBudget;
  readonly #segmentBytes: number;
  readonly #entries: CacheEntries;
  /** Made for the first entry, so that a store that is only written pays nothing for its cache. */
  #builtIndex: HashIndex | undefined;
  readonly #small: Segment[] = [];
  readonly #main: Segment[] = [];
  /** The segments of both queues that are at least half dead. */
  readonly #sparse = new Set<Segment>();
  /** Holds the key of an entry that is being evicted, moved or dropped. */
  readonly #leaving: KeyProbe;
  readonly #ahead = new Int32Array(PREFETCH_KEYS);
  /** Keeps this store's ghosts apart from those of other stores, whose hashes may be equal. */
  readonly #ghostSalt: number;
  #unpaidWrites = 0;
  #readsAtLastWrite = 0;
  hits = 0;
  /** The reader counts misses, since the cache cannot tell an uncached key from an absent one. */
  misses = 0;
  /**
   * Whether any entry has had an expiry. If none has, the cache holds no key that the keydir lacks.
   */
  hasExpiries = false;

  /**
   * @param budget limits the memory of the entries, but not that of their index or the ghosts
   * @param probe the keydir's probe. All probes passed to this cache must have its hash seed.
   */
  constructor(budget: CacheBudget, { seed }: KeyProbe) {
    this.#budget = budget;
    this.#segmentBytes = budget.segmentBytes;
    this.#entries = new CacheEntries(this.#segmentBytes);
    this.#leaving = new KeyProbe(seed);
    budget.caches += 1;
    this.#ghostSalt = Math.imul(budget.caches, 0x9e3779b1);
  }

  get bytes(): number {
    return this.#segmentCount * this.#segmentBytes;
  }

  get isEmpty(): boolean {
    return this.#builtIndex === undefined || this.#builtIndex.size === 0;
  }

  /** Whether the cache is empty, and only gets, not scans, should begin to fill it. */
  get waitsForGets(): boolean {
    if (this.#builtIndex !== undefined) return false;
    return this.#budget.isShared || this.misses < MIN_SCANNED_ROWS;
  }

  get nextEvictionTick(): number {
    return this.#evictionQueue[0]?.tick ?? Number.POSITIVE_INFINITY;
  }

  /** Empties a default cache that slows writes more than its hits save, as in a bulk update. */
  noteWrites(count: number): void {
    if (!this.#budget.isShared) return;
    // Misses count too, since otherwise a cache could never warm up under concurrent writes.
    const reads = this.hits + this.misses;
    const paid = (reads - this.#readsAtLastWrite) * WRITES_PER_HIT;
    this.#readsAtLastWrite = reads;
    this.#unpaidWrites = Math.max(0, this.#unpaidWrites + count - paid);
    const limit = Math.max(MIN_UNPAID_WRITES, this.#index.size * UNPAID_SHARE);
    if (this.#unpaidWrites > limit) this.clear();
  }

  /** Forgets all entries, and gives their memory back. */
  clear(): void {
    const segments = [...this.#small.splice(0), ...this.#main.splice(0)];
    for (const segment of segments) this.#entries.removeSegment(segment);
    this.#sparse.clear();
    this.#budget.leave(this, segments.length);
    this.#builtIndex = undefined;
    this.#unpaidWrites = 0;
  }

  /** @returns the entry of the probe's key, valid until the next `add`; 0 if there is none */
  find(probe: KeyProbe): Address {
    return this.#builtIndex === undefined ? 0 : this.#builtIndex.find(probe);
  }

  expiresAt(address: Address): number {
    return this.#entries.expiresAt(address);
  }

  read(address: Address, slab: ReadSlab): Uint8Array {
    this.hits += 1;
    return this.#entries.read(address, slab);
  }

  /** @returns `undefined` for address 0, and for a value that may not be valid UTF-8 */
  readText(address: Address): string | undefined {
    const text = address === 0 ? undefined : this.#entries.readText(address);
    if (text !== undefined) this.hits += 1;
    return text;
  }

  /**
   * Prefetches the entries of keys into the CPU cache, as `Prefetcher` does for their records.
   * @param hashes the hashes of up to {@link PREFETCH_KEYS} keys. Those of keys that are certainly
   *   not cached are moved to the front.
   * @returns the number of such keys
   */
  touch(hashes: Int32Array, count: number): number {
    if (this.isEmpty) return count;
    const ahead = this.#ahead;
    const entries = this.#entries;
    this.#index.guess(hashes, count, ahead);
    let missing = 0;
    for (let at = 0; at < count; at++) {
      const address = ahead[at] as number;
      if (address === 0) hashes[missing++] = hashes[at] as number;
      // The result is stored, or the compiler would drop the reads.
      else ahead[at] = entries.touch(address);
    }
    return missing;
  }

  /** Takes a copy of the newest version of the probe's key. */
  add(probe: KeyProbe, version: CachedVersion): void {
    const isRepeated = this.#budget.ghosts.takeOut(this.#ghostOf(probe));
    this.#addTo(isRepeated ? this.#main : this.#small, probe, version);
  }

  /** As {@link ValueCache.add}, for a get. A shared cache takes most values at their second read. */
  offer(probe: KeyProbe, version: CachedVersion): void {
    if (this.#budget.takesFirstRead(this.#segmentCount, version.value.length))
      this.add(probe, version);
    else this.addIfRepeated(probe, version);
  }

  /**
   * Caches a value only at its second read, so that a single pass over the store uses no memory.
   */
  addIfRepeated(probe: KeyProbe, version: CachedVersion): void {
    const budget = this.#budget;
    // A cache with a private budget already caches scanned values through `addToFreeRoom`.
    if (!budget.isShared) return;
    if (budget.ghosts.takeOut(this.#ghostOf(probe))) this.#addTo(this.#main, probe, version);
    else budget.ghosts.add(this.#ghostOf(probe));
  }

  #ghostOf({ hash }: KeyProbe): number {
    return hash ^ this.#ghostSalt;
  }

  #addTo(queue: Segment[], probe: KeyProbe, version: CachedVersion): void {
    const words = entryWords(probe, version);
    if (!this.#mayKeep(probe, version, words)) return;
    const segment = this.#makeRoom(queue, words);
    if (version.expiresAt !== 0) this.hasExpiries = true;
    this.#index.reserve(probe.hash);
    const previous = this.#index.find(probe);
    const address = this.#entries.append(segment, probe, version);
    if (previous === 0) {
      this.#index.insert(probe.hash, address);
    } else {
      this.#index.replaceFound(address);
      this.#discard(previous);
    }
  }

  /** As {@link ValueCache.add}, unless that would evict something. */
  addToFreeRoom(probe: KeyProbe, version: CachedVersion): void {
    // By default, a single pass over a store must not fill the memory.
    if (this.#budget.isShared) return;
    const young = this.#small.at(-1);
    const isFree =
      this.#budget.hasRoom() ||
      (young !== undefined && this.#fits(young, entryWords(probe, version)));
    if (isFree) this.#addTo(this.#small, probe, version);
  }

  /**
   * Updates the entry of a key that got a new version, so that a hot key stays cached. If the size
   * differs, the entry is dropped instead.
   * @param address the result of the latest `find`, if that was for this key
   */
  replace(probe: KeyProbe, version: CachedVersion, address = this.find(probe)): void {
    if (address === 0 || this.#entries.replace(address, version)) return;
    this.#index.removeFound();
    this.#discard(address);
  }

  /** Drops the entry of a key that was deleted, or whose new value is not available. */
  drop(probe: KeyProbe): void {
    const address = this.find(probe);
    if (address === 0) return;
    this.#index.removeFound();
    this.#discard(address);
  }

  /** Drops the entry of an expired key that the keydir has forgotten. */
  dropExpired(key: KeyWords | Uint8Array): void {
    if (!this.hasExpiries) return;
    if ("words" in key) this.#leaving.loadWords(key);
    else this.#leaving.load(key);
    this.drop(this.#leaving);
  }

  #discard(address: Address): void {
    const segment = this.#entries.discard(address);
    if (2 * segment.dead < segment.words.length) return;
    if (segment.dead === segment.filled) this.#compact(segment);
    else this.#sparse.add(segment);
  }

  /** Frees a segment, and moves its live entries to the end of their queue. */
  #compact(segment: Segment): void {
    const queue = this.#small.includes(segment) ? this.#small : this.#main;
    queue.splice(queue.indexOf(segment), 1);
    this.#empty(segment, (at, reads) => this.#moveFound(segment, at, queue, reads));
  }

  #mayKeep(probe: KeyProbe, { value }: CachedVersion, words: number): boolean {
    return (
      value.length <= MAX_CACHED_VALUE_BYTES &&
      probe.length <= MAX_CACHED_KEY_BYTES &&
      4 * words <= this.#segmentBytes &&
      this.#budget.isUsable &&
      this.#index.hasRoomFor(1)
    );
  }

  get #index(): HashIndex {
    this.#builtIndex ??= new HashIndex(this.#entries, new MemoryBudget(Number.POSITIVE_INFINITY));
    return this.#builtIndex;
  }

  get #segmentCount(): number {
    return this.#small.length + this.#main.length;
  }

  /**
   * The queue to evict from: the small one if it exceeds `SMALL_SHARE` or the main one is empty.
   */
  get #evictionQueue(): Segment[] {
    const small = this.#small;
    const main = this.#main;
    const isSmall = small.length > Math.max(1, this.#segmentCount * SMALL_SHARE);
    return isSmall || main.length === 0 ? small : main;
  }

  #fits(segment: Segment, words: number): boolean {
    return 4 * (segment.filled + words) <= this.#segmentBytes;
  }

  /**
   * Returns a segment of `queue` with room for `words`, compacting or evicting others if necessary.
   */
  #makeRoom(queue: Segment[], words: number): Segment {
    for (let compacted = 0, evicted = 0; ;) {
      const young = queue.at(-1);
      if (young !== undefined && this.#fits(young, words)) return young;
      const [sparse] = this.#sparse;
      if (sparse !== undefined && compacted++ < MAX_COMPACTIONS) this.#compact(sparse);
      else if (this.#budget.hasRoom()) return this.#nextSegment(queue);
      else this.#budget.evictFor(this, evicted++ < MAX_GENTLE_EVICTIONS);
    }
  }

  #nextSegment(queue: Segment[]): Segment {
    const memory = this.#budget.take();
    const segment = this.#entries.addSegment(memory, this.#budget.tick);
    this.#budget.members.add(this);
    queue.push(segment);
    return segment;
  }

  /** Empties the oldest segment of the queue that has more than its share. */
  evict(keepsHot: boolean, asker: BudgetMember): void {
    const queue = this.#evictionQueue;
    const segment = queue.shift();
    if (segment === undefined) throw new Error("assertion: nothing to evict");
    const isSmall = queue === this.#small;
    this.#empty(segment, (at, reads) => {
      if (reads > 0 && keepsHot) {
        // The count of reads restarts on entering the main queue, and drops by one per round there.
        this.#moveFound(segment, at, this.#main, isSmall ? 0 : reads - 1);
      } else {
        this.#index.removeFound();
        if (isSmall) this.#budget.ghosts.add(this.#ghostOf(this.#leaving));
      }
    });
    // The index never shrinks, so a cache that has lost most of its segments to other caches is
    // cleared.
    if (asker !== this && (this.#segmentCount === 0 || this.#index.isSparse)) this.clear();
  }

  /**
   * Frees a segment that has left its queue.
   * @param release must move or remove each live entry, which the index has just found
   */
  #empty(segment: Segment, release: (at: number, reads: number) => void): void {
    const entries = this.#entries;
    const end = segment.dead === segment.filled ? 0 : segment.filled;
    for (let at = 0; at < end; at += wordsOfEntry(segment.words[at] as number)) {
      entries.loadKey(segment, at, this.#leaving);
      const isLive = this.#index.find(this.#leaving) === entries.addressOf(segment, at);
      if (isLive) release(at, readsOf(segment.words[at] as number));
    }
    entries.removeSegment(segment);
    this.#sparse.delete(segment);
    this.#budget.recycle(segment.source);
  }

  #moveFound(segment: Segment, at: number, queue: Segment[], reads: number): void {
    const young = queue.at(-1);
    const words = wordsOfEntry(segment.words[at] as number);
    const hasRoom = young !== undefined && this.#fits(young, words);
    const target = hasRoom ? young : this.#nextSegment(queue);
    this.#index.replaceFound(this.#entries.move(segment, at, target, reads));
  }
}
