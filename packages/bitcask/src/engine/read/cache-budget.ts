/**
 * Limits the memory of one or more value caches. A *budget* allocates memory in fixed-size *segments*
 * to its *members*, the caches that use it. A *shared* budget serves the caches of several stores.
 *
 * The caches use S3-FIFO eviction (see `value-cache.ts`), with a small queue for new entries and a main
 * queue for popular ones. The budget also holds their *ghosts*: the hashes of recently seen keys that
 * are not cached, by which a cache recognizes a second read.
 */

import { isMainThread } from "node:worker_threads";
import { memoryLimit } from "@titan/platform";
import { ByteView } from "../../files/format/byte-view.js";
import { MAX_CACHED_VALUE_BYTES } from "./cache-entries.js";

/** Evicting a segment of this size takes a millisecond when values are small. */
const MAX_SEGMENT_BYTES = 1024 * 1024;
/** Shared budgets use smaller segments, because every store that has been read holds at least one. */
const MAX_SHARED_SEGMENT_BYTES = 256 * 1024;
const MIN_SEGMENT_BYTES = 64;
/** Fewer segments would make the small queue too coarse. */
const MIN_SEGMENTS = 16;
/** With this many segments, free and half-full ones waste about a hundredth of the budget. */
const WANTED_SEGMENTS = 128;
/** Free segments beyond this number are left to the garbage collector. */
const MAX_VACANT_SEGMENTS = 16;
/** A cache on a shared budget takes any value at its first read until it has this many segments. */
const FIRST_READ_SEGMENTS = 4;
/**
 * Values up to this size are cached at their first read until `SMALL_FIRST_READ_SHARE` of the budget is
 * used. They gain most from caching, since the system call dominates the cost of reading them.
 */
const MAX_SMALL_BYTES = 512;
const SMALL_FIRST_READ_SHARE = 1 / 16;
const FIRST_GHOST_BITS = 14;
/**
 * Slots per bucket of the ghost table. With only one, two alternating keys could evict each other
 * forever.
 */
const BUCKET_SLOTS = 8;
const MAX_DEFAULT_BYTES = 1024 ** 3;
/**
 * The ESM and CommonJS builds share the default budget under this key. Increase its number whenever the
 * interface of `CacheBudget` changes.
 */
const SHARED = Symbol.for("@titan/bitcask.cacheBudget.3");

/** A cache that holds segments. */
export interface BudgetMember {
  /** The budget's `tick` at which the cache allocated the segment that it would evict next. */
  readonly nextEvictionTick: number;
  /** Evicts one segment for `asker`. @param keepsHot whether to keep the entries that have been read */
  evict(keepsHot: boolean, asker: BudgetMember): void;
  clear(): void;
}

export class CacheBudget {
  readonly segmentBytes: number;
  /** Whether it is large enough to cache anything. */
  readonly isUsable: boolean;
  readonly ghosts: GhostTable;
  readonly members = new Set<BudgetMember>();
  /** Counts the segments that were taken. */
  tick = 0;
  /** Counts the caches that have used this budget. */
  caches = 0;
  readonly #initialSegments: number;
  #maxSegments: number;
  readonly #mayGrow: (() => boolean) | undefined;
  readonly #vacant: ByteView[] = [];
  #used = 0;

  /** @param mayGrow makes it a shared budget, and is asked before more memory is allocated */
  constructor(maxBytes: number, mayGrow?: () => boolean) {
    const largest = mayGrow === undefined ? MAX_SEGMENT_BYTES : MAX_SHARED_SEGMENT_BYTES;
    this.segmentBytes = Math.min(segmentBytesFor(maxBytes), largest);
    this.#maxSegments = Math.floor(maxBytes / this.segmentBytes);
    this.#initialSegments = this.#maxSegments;
    this.isUsable = this.#maxSegments >= MIN_SEGMENTS;
    this.ghosts = new GhostTable(maxBytes / 512);
    this.#mayGrow = mayGrow;
  }

  get isShared(): boolean {
    return this.#mayGrow !== undefined;
  }

  /** Whether a cache with `segments` segments should store a value of `bytes` at its first read. */
  takesFirstRead(segments: number, bytes: number): boolean {
    if (!this.isShared || segments < FIRST_READ_SEGMENTS) return true;
    return bytes <= MAX_SMALL_BYTES && this.#used < this.#maxSegments * SMALL_FIRST_READ_SHARE;
  }

  /** Whether a segment is free. The last one is kept for entries that survive an eviction. */
  hasRoom(): boolean {
    if (this.#used + 1 >= this.#maxSegments) return false;
    return this.#used < MIN_SEGMENTS || this.#vacant.length > 1 || (this.#mayGrow?.() ?? true);
  }

  /**
   * Resizes the budget. It clears whole caches, since evicting each segment would block the event loop.
   */
  limit(maxBytes: number): void {
    if (!this.isUsable) return;
    const segments = Math.max(MIN_SEGMENTS, Math.floor(maxBytes / this.segmentBytes));
    this.#maxSegments = Math.min(this.#initialSegments, segments);
    this.#vacant.length = 0;
    for (const member of this.members) if (this.#used >= this.#maxSegments) member.clear();
  }

  take(): ByteView {
    if (this.#used === this.#maxSegments) throw new Error("assertion: no segment left");
    const memory = this.#vacant.pop() ?? ByteView.allocate(this.segmentBytes);
    this.#used += 1;
    this.tick += 1;
    return memory;
  }

  /** Takes back a segment for reuse. */
  recycle(memory: ByteView): void {
    this.#used -= 1;
    if (this.#vacant.length < MAX_VACANT_SEGMENTS) this.#vacant.push(memory);
  }

  /** Forgets a member, whose segments are left to the garbage collector. */
  leave(member: BudgetMember, segmentCount: number): void {
    this.#used -= segmentCount;
    this.members.delete(member);
  }

  /** Evicts the oldest segment of all members, so that memory moves from idle to busy stores. */
  evictFor(asker: BudgetMember, keepsHot: boolean): void {
    let oldest = asker;
    for (const member of this.members) {
      if (member.nextEvictionTick < oldest.nextEvictionTick) oldest = member;
    }
    oldest.evict(keepsHot, asker);
  }
}

const groupBudgets = new WeakMap<object, CacheBudget>();

/** A store's own budget, or that of its `cacheGroup`. */
export function budgetOf(maxBytes: number, group: object | undefined): CacheBudget {
  if (group === undefined) return new CacheBudget(maxBytes);
  return groupBudgets.getOrInsertComputed(group, () => new CacheBudget(maxBytes, () => true));
}

/**
 * Changes the size of the value cache that the stores of a `cacheGroup` share, up to their
 * `valueCacheBytes`. Up to 4 MiB remain in use. It has no effect before the first store is opened.
 * Cache groups are meant for the server, and are not a stable API.
 */
export function resizeCacheGroup(group: object, maxBytes: number): void {
  if (!(maxBytes >= 0)) throw new RangeError(`maxBytes must be at least 0, not ${maxBytes}`);
  groupBudgets.get(group)?.limit(maxBytes);
}

/** The budget of all stores that were given no `valueCacheBytes`. */
export function sharedCacheBudget(): CacheBudget {
  const holder = process as { [SHARED]?: CacheBudget };
  holder[SHARED] ??= createDefaultBudget({
    memoryBytes: memoryLimit(),
    isMainThread,
    residentBytes: () => process.memoryUsage.rss(),
  });
  return holder[SHARED];
}

/**
 * The default budget is a sixteenth of the memory. Threads cannot evict each other's values, so a
 * worker has a smaller budget of its own, and none grows once the process as a whole takes half of
 * the memory.
 */
export function createDefaultBudget(machine: {
  readonly memoryBytes: number;
  readonly isMainThread: boolean;
  readonly residentBytes: () => number;
}): CacheBudget {
  const bytes = Math.min(machine.memoryBytes / 16, MAX_DEFAULT_BYTES);
  return new CacheBudget(machine.isMainThread ? bytes : bytes / 4, () => {
    try {
      return machine.residentBytes() < machine.memoryBytes / 2;
    } catch {
      // Linux needs a file descriptor to answer, and a read must not fail for lack of one.
      return false;
    }
  });
}

/** The size of segments, a power of two. */
function segmentBytesFor(maxBytes: number): number {
  // Small caches have fewer segments, so that each holds a value of the largest size and its key.
  const forLargest = Math.min(maxBytes / MIN_SEGMENTS, 2 * MAX_CACHED_VALUE_BYTES);
  const wanted = Math.max(maxBytes / WANTED_SEGMENTS, forLargest, MIN_SEGMENT_BYTES);
  return 1 << (31 - Math.clz32(wanted));
}

/**
 * Remembers the hashes of recent keys that were read once, or evicted unread. A key may be forgotten
 * when its bucket is full, and a collision mistakes one key in billions for another.
 */
export class GhostTable {
  readonly #maxBits: number;
  #bits = 0;
  /** The table starts small and grows, since even a few keys would touch every page of a large one. */
  #slots = new Int32Array(0);
  #size = 0;
  #replacements = 0;

  /** @param count the most slots, rounded up to a power of two */
  constructor(count: number) {
    this.#maxBits = Math.max(4, Math.ceil(Math.log2(Math.max(1, count))));
  }

  add(hash: number): void {
    if (2 * this.#size >= this.#slots.length && this.#bits < this.#maxBits) this.#grow();
    const free = this.#find(hash, 0);
    if (free >= 0) this.#size += 1;
    const slot = free >= 0 ? free : this.#home(hash) ^ (this.#replacements++ % BUCKET_SLOTS);
    this.#slots[slot] = hash;
  }

  /** Removes a hash from the table. @returns whether it was present */
  takeOut(hash: number): boolean {
    // An empty slot holds 0, so a key with that hash is never remembered.
    const slot = hash === 0 || this.#size === 0 ? -1 : this.#find(hash, hash);
    if (slot < 0) return false;
    this.#slots[slot] = 0;
    this.#size -= 1;
    return true;
  }

  /** @returns the slot of the bucket of `hash` that holds `content`, or -1 */
  #find(hash: number, content: number): number {
    const home = this.#home(hash);
    for (let step = 0; step < BUCKET_SLOTS; step++) {
      if (this.#slots[home ^ step] === content) return home ^ step;
    }
    return -1;
  }

  #home(hash: number): number {
    return hash >>> (32 - this.#bits);
  }

  #grow(): void {
    const old = this.#slots;
    this.#bits = Math.min(Math.max(FIRST_GHOST_BITS, this.#bits + 1), this.#maxBits);
    this.#slots = new Int32Array(1 << this.#bits);
    this.#size = 0;
    for (const hash of old) if (hash !== 0) this.add(hash);
  }
}
