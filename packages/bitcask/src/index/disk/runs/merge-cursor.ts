// Cursors over the *runs* (sorted files) of the disk index. `TierCursor` reads one *tier*, a sequence
// of runs with disjoint keys. `MergeCursor` merges all tiers, and returns the newest entry of each key.

import type { ByteView } from "../../../files/format/byte-view.js";
import type { Location } from "../../key-index.js";
import { compareKeyWords, type KeyWords } from "../../keys/key-words.js";
import { type BlockCache, DATA, METADATA } from "./block-cache.js";
import { BlockReader } from "./block-reader.js";
import { readLocation, Tag } from "./entry-value.js";
import { type MergeInput, MergeQueue } from "./merge-queue.js";
import { type MissingBlock, type Run, runIndexFor, type Tier } from "./run.js";
import { RunKey } from "./run-key.js";

export interface MergeCursorOptions {
  readonly reverse?: boolean | undefined;
  /** Whether blocks that are read enter the cache. @default true */
  readonly fillCache?: boolean | undefined;
}

/** A long scan caches only its first blocks, so that it does not displace the working set. */
const CACHED_BLOCKS_PER_SEEK = 8;

/** Thrown when a cursor that may use only the cache needs a block from disk. */
const NEEDS_READ = new Error("the block is not cached");

/** Walks one tier. It holds copies of its blocks, so it pins nothing in the cache. */
class TierCursor {
  readonly entry = new BlockReader();
  readonly #index = new BlockReader();
  readonly #directory = new BlockReader();
  readonly tier: Tier;
  /** If this is set, the cursor uses only the cache, and records here the block that it lacks. */
  readonly #missing: MissingBlock | undefined;
  readonly #cache: BlockCache;
  readonly #isReverse: boolean;
  readonly #fillsCache: boolean;
  #indexCopy: ByteView | undefined;
  #dataCopy: ByteView | undefined;
  #runIndex = 0;
  #blocks = 0;

  constructor(tier: Tier, cache: BlockCache, options: MergeCursorOptions, missing?: MissingBlock) {
    this.tier = tier;
    this.#missing = missing;
    this.#cache = cache;
    this.#isReverse = options.reverse ?? false;
    this.#fillsCache = options.fillCache ?? true;
  }

  seek(key: KeyWords | undefined, isInclusive: boolean): boolean {
    const last = this.tier.length - 1;
    this.#blocks = 0;
    if (key === undefined) return this.#enterRun(this.#isReverse ? last : 0);
    const index = runIndexFor(this.tier, key, this.#missing);
    if (index < 0) throw NEEDS_READ;
    if (index > last) return this.#isReverse && this.#enterRun(last);
    this.#enterRun(index, key);
    const order = compareKeyWords(this.entry.key, key);
    const isInRange = order === 0 ? isInclusive : order < 0 === this.#isReverse;
    return isInRange || this.next();
  }

  next(): boolean {
    if (this.#step(this.entry)) return true;
    if (this.#step(this.#index)) this.#enterData();
    else if (this.#step(this.#directory)) this.#enterIndex();
    else return this.#enterRun(this.#runIndex + (this.#isReverse ? -1 : 1));
    return true;
  }

  get isAtEndOfBlock(): boolean {
    return this.#isReverse ? this.entry.isFirst : this.entry.isLast;
  }

  close(): void {
    this.#cache.returnBuffer(this.#indexCopy);
    this.#cache.returnBuffer(this.#dataCopy);
    this.#indexCopy = undefined;
    this.#dataCopy = undefined;
  }

  #step(reader: BlockReader): boolean {
    return this.#isReverse ? reader.previous() : reader.next();
  }

  #enterRun(index: number, key?: KeyWords): boolean {
    const run = this.tier[index];
    if (run === undefined) return false;
    if (this.#missing !== undefined && !run.isLoaded) {
      this.#missing.set(run, -1, 0, METADATA);
      throw NEEDS_READ;
    }
    this.#runIndex = index;
    this.#position(this.#directory.open(run.tail.directory, 0), key);
    this.#enterIndex(key);
    return true;
  }

  #enterIndex(key?: KeyWords): void {
    const run = this.tier[this.#runIndex] as Run;
    if (this.#missing && !run.hasCached(this.#directory, METADATA, this.#missing)) throw NEEDS_READ;
    const copy = run.copyBlock(this.#directory, this.#fillsCache ? METADATA : undefined);
    this.#cache.returnBuffer(this.#indexCopy);
    this.#indexCopy = copy;
    this.#position(this.#index.open(copy.view, 0), key);
    this.#enterData(key);
  }

  #enterData(key?: KeyWords): void {
    const run = this.tier[this.#runIndex] as Run;
    if (this.#missing && !run.hasCached(this.#index, DATA, this.#missing)) throw NEEDS_READ;
    const isCached = this.#fillsCache && this.#blocks++ < CACHED_BLOCKS_PER_SEEK;
    const copy = run.copyBlock(this.#index, isCached ? DATA : undefined);
    this.#cache.returnBuffer(this.#dataCopy);
    this.#dataCopy = copy;
    this.#position(this.entry.open(copy.view, 0), key);
  }

  #position(reader: BlockReader, key: KeyWords | undefined): void {
    if (key !== undefined) reader.seek(key);
    else if (this.#isReverse) reader.last();
    else reader.next();
  }
}

interface Seek {
  readonly key: KeyWords | undefined;
  readonly isInclusive: boolean;
  readonly reverse: boolean;
}

/**
 * Whether all blocks that a seek needs are cached. If not, `missing` is set to the first uncached
 * one.
 */
export function canSeek(tier: Tier, cache: BlockCache, seek: Seek, missing: MissingBlock): boolean {
  const cursor = new TierCursor(tier, cache, seek, missing);
  try {
    cursor.seek(seek.key, seek.isInclusive);
    return true;
  } catch (error) {
    if (error === NEEDS_READ) return false;
    throw error;
  } finally {
    cursor.close();
  }
}

/** Walks the newest entry of each key, including tombstones. Moves may block on reads. */
export class MergeCursor {
  /** Valid until the next move. */
  key: RunKey = new RunKey();
  isTombstone = false;
  readonly #cursors: readonly TierCursor[];
  readonly #queue: MergeQueue<TierCursor>;
  /** Thrown until the next seek, because continuing would skip the unreadable block. */
  #failure: Error | undefined;

  constructor(tiers: readonly Tier[], cache: BlockCache, options: MergeCursorOptions) {
    this.#cursors = tiers.map((tier) => new TierCursor(tier, cache, options));
    this.#queue = new MergeQueue(options.reverse ?? false);
  }

  /** Goes to the first entry from `key` on in the cursor's direction, or to the first of all. */
  seek(key: KeyWords | undefined, isInclusive = true): boolean {
    const target = key && new RunKey().copy(key);
    this.#queue.inputs.length = 0;
    this.#failure = undefined;
    try {
      for (const [age, cursor] of this.#cursors.entries()) {
        if (cursor.seek(target, isInclusive)) this.#queue.add(cursor, age);
      }
    } catch (error) {
      this.#failure = error as Error;
      throw error;
    }
    return this.#expose();
  }

  next(): boolean {
    if (this.#failure !== undefined) throw this.#failure;
    const { inputs } = this.#queue;
    if (inputs.length === 0) return false;
    try {
      do this.#queue.update(this.#front.source.next());
      while (inputs.length > 0 && this.#front.isShadowed);
    } catch (error) {
      this.#failure = error as Error;
      throw error;
    }
    return this.#expose();
  }

  /** The tiers in which `next` goes to another block. */
  tiersToRead(): Tier[] {
    const tiers: Tier[] = [];
    for (const { source, entry } of this.#queue.inputs) {
      if (compareKeyWords(entry.key, this.key) !== 0) break;
      if (source.isAtEndOfBlock) tiers.push(source.tier);
    }
    return tiers;
  }

  /** For a tombstone, only the sequence is set. */
  location(out: Location): void {
    const { entry } = this.#front;
    readLocation(entry.view, entry.valueAt, out);
  }

  close(): void {
    this.#queue.inputs.length = 0;
    for (const cursor of this.#cursors) cursor.close();
  }

  get #front(): MergeInput<TierCursor> {
    return this.#queue.inputs[0] as MergeInput<TierCursor>;
  }

  #expose(): boolean {
    if (this.#queue.inputs.length === 0) return false;
    const { entry } = this.#front;
    this.key = entry.key;
    this.isTombstone = (entry.view.getUint8(entry.valueAt) & Tag.Tombstone) !== 0;
    return true;
  }
}
