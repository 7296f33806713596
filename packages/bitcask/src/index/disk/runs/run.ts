/**
 * Reads one *run*, an immutable sorted file (SSTable) of the disk index. A lookup tests the Bloom
 * filter, and then follows the *directory* to an index block and from there to a data block. The file's
 * *tail*, with its key range and directory, is loaded on first use, and the block cache may unload it
 * again.
 */
import { ByteView } from "../../../files/format/byte-view.js";
import {
  BlockSeal,
  FOOTER_BYTES,
  footerFault,
  keySaltOf,
  PAGE_BYTES,
  type RunInfo,
  SUMMARY,
} from "../../../files/format/run-format.js";
import type { BitcaskError } from "../../../model/errors.js";
import { isDamage } from "../../../model/system/io-errors.js";
import type { Location } from "../../key-index.js";
import { compareKeyWords, type KeyWords } from "../../keys/key-words.js";
import { type BlockCache, type BlockClass, DATA, METADATA, pageStart } from "./block-cache.js";
import { BlockReader, findValue } from "./block-reader.js";
import { FIRST_LINE, LINE_BYTES, lineMayContain, lineOf, pageOf } from "./bloom-filter.js";
import { pointerOffset, pointerSize, readLocation } from "./entry-value.js";
import type { RunFiles } from "./run-files.js";
import { RunKey } from "./run-key.js";

export const ABSENT = 0;
export const FOUND = 1;
export const DELETED = 2;
/** The answer needs a read, which the caller did not allow. */
export const UNCACHED = 3;
export type Lookup = typeof ABSENT | typeof FOUND | typeof DELETED | typeof UNCACHED;

/** The part of a run that stays in memory. */
export interface RunTail {
  readonly seal: BlockSeal;
  readonly first: RunKey;
  readonly last: RunKey;
  readonly dataBytes: number;
  readonly filterOffset: number;
  readonly filterPages: number;
  readonly filterLines: number;
  readonly filterPageBytes: number;
  /** The cache page where each filter page was last found, or -1. */
  readonly filterHints: Int32Array;
  /** A block that points to the index blocks. */
  readonly directory: DataView;
}

/** Receives the block that a lookup would have had to read. An offset of -1 is the tail. */
export class MissingBlock {
  run: Run | undefined = undefined;
  offset = 0;
  size = 0;
  blockClass: BlockClass = DATA;

  set(run: Run, offset: number, size: number, blockClass: BlockClass): void {
    this.run = run;
    this.offset = offset;
    this.size = size;
    this.blockClass = blockClass;
  }
}

/** The heap that the objects of a loaded run take. */
const OBJECT_BYTES = 2048;
/** Hashing spreads lookups over a whole filter, so its pages are read in groups while they fit. */
const FILTER_GROUP_PAGES = 32;

export class Run {
  readonly info: RunInfo;
  readonly files: RunFiles;
  /** The earliest expiry in this run that no sweep for expired keys has handled yet. */
  nextExpiry: number;
  /** Set when the manifest no longer names the run; its last release then removes the file. */
  isObsolete = false;
  readonly #cache: BlockCache;
  readonly #owner: number;
  readonly #fetches = new Map<number, Promise<void>>();
  #tail: RunTail | undefined;
  #references = 0;
  /** Where the block starts in the memory that `#block` returned last. */
  #base = 0;

  constructor(files: RunFiles, info: RunInfo) {
    this.files = files;
    this.info = info;
    this.nextExpiry = info.earliestExpiry || Infinity;
    this.#cache = files.options.cache;
    this.#owner = this.#cache.newOwner();
  }

  get isLoaded(): boolean {
    return this.#tail !== undefined;
  }

  /** Blocks on a read unless the run is loaded. */
  get tail(): RunTail {
    return this.#tail ?? this.#loadSync();
  }

  async load(): Promise<void> {
    if (this.isLoaded) return;
    const { id, bytes, tailBytes } = this.info;
    const memory = ByteView.allocate(tailBytes);
    await this.files.read(id, bytes - tailBytes, memory.bytes);
    this.#tail ??= this.#parseTail(memory);
  }

  retain(): void {
    this.#references++;
  }

  release(): void {
    if (--this.#references > 0) return;
    this.unload();
    if (this.isObsolete) void this.files.remove([this.info]);
  }

  /** The cache page with the filter bits of a key, or -1. */
  cachedFilter(hash: number): number {
    const { filterOffset, filterPages, filterPageBytes, filterHints } = this.tail;
    const index = pageOf(hash, filterPages);
    const offset = filterOffset + index * filterPageBytes;
    let page = filterHints[index] as number;
    if (page >= 0 && this.#cache.contains(page, this.#owner, offset)) return page;
    page = this.#cache.find(this.#owner, offset);
    filterHints[index] = page;
    return page;
  }

  /**
   * Looks up a key within the run's range.
   * @param missing if given, nothing is read from disk, and it receives the block that is not
   *   cached
   */
  get(key: KeyWords, hash: number, out: Location, missing: MissingBlock | undefined): Lookup {
    const { tail } = this;
    const { counters } = this.files;
    let page = this.cachedFilter(hash);
    if (page < 0) {
      const offset = tail.filterOffset + pageOf(hash, tail.filterPages) * tail.filterPageBytes;
      missing?.set(this, offset, tail.filterPageBytes, METADATA);
      if (missing !== undefined) return UNCACHED;
      page = this.#readFilter(offset);
    }
    counters.filterProbes++;
    const line = pageStart(page) + lineOf(hash, tail.filterLines);
    if (lineMayContain(this.#cache.slabOf(page).view, line, hash))
      return this.#search(key, out, missing);
    counters.filterNegatives++;
    return ABSENT;
  }

  /**
   * Whether the block at `pointer` is cached, or too large to be cached. If not, it sets `missing`.
   */
  hasCached(pointer: BlockReader, blockClass: BlockClass, missing: MissingBlock): boolean {
    const offset = pointerOffset(pointer.view, pointer.valueAt);
    const size = pointerSize(pointer.view, pointer.valueAt);
    if (!this.isLoaded) missing.set(this, -1, 0, METADATA);
    else if (size > PAGE_BYTES || this.#cache.find(this.#owner, offset) >= 0) return true;
    else missing.set(this, offset, size, blockClass);
    return false;
  }

  /**
   * Returns a private copy of the block that `pointer` refers to.
   * @param blockClass `undefined` to leave the block out of the cache
   */
  copyBlock(pointer: BlockReader, blockClass: BlockClass | undefined): ByteView {
    // Loading may resize the cache, so it must not happen while a page is being filled.
    if (!this.isLoaded) this.#loadSync();
    const offset = pointerOffset(pointer.view, pointer.valueAt);
    const size = pointerSize(pointer.view, pointer.valueAt);
    const copy = this.#cache.borrowBuffer(size);
    let page = this.#cache.find(this.#owner, offset);
    if (page >= 0) this.files.counters.cacheHits++;
    else if (blockClass === undefined || size > PAGE_BYTES)
      return this.#read(offset, size, copy, 0);
    else page = this.#readPage(offset, size, blockClass);
    copy.bytes.set(new Uint8Array(this.#cache.slabOf(page).buffer, pageStart(page), size));
    return copy;
  }

  /** Reads a block into the cache. Concurrent calls share the read. */
  fetch(missing: MissingBlock): Promise<void> {
    const { blockClass } = missing;
    const isFilter = missing.offset >= 0 && missing.offset >= this.tail.filterOffset;
    const { offset, size } = (isFilter && this.#filterGroup(missing.offset)) || missing;
    const blockBytes = missing.size;
    return this.#fetches.getOrInsertComputed(offset, () => {
      const reading = offset < 0 ? this.load() : this.#fetch(offset, size, blockBytes, blockClass);
      return reading.finally(() => this.#fetches.delete(offset));
    });
  }

  /** Checks and decrypts a block in place. @throws BitcaskError `BITCASK_CORRUPT` */
  unseal(memory: ByteView, at: number, size: number, offset: number, seal = this.tail.seal): void {
    if (seal.open(memory, at, size, offset)) return;
    throw this.files.damage(this.info.id, `the block at offset ${offset} fails its check`, offset);
  }

  #search(key: KeyWords, out: Location, missing: MissingBlock | undefined): Lookup {
    const { directory } = this.tail;
    const index = this.#block(directory, findValue(directory, 0, key, false), METADATA, missing);
    if (index === undefined) return UNCACHED;
    const data = this.#block(index, findValue(index, this.#base, key, false), DATA, missing);
    if (data === undefined) return UNCACHED;
    const at = findValue(data, this.#base, key, true);
    if (at >= 0) return readLocation(data, at, out) ? FOUND : DELETED;
    this.files.counters.filterFalsePositives++;
    return ABSENT;
  }

  /** Follows the pointer at `at`. The result is valid until the cache is used again. */
  #block(
    parent: DataView,
    at: number,
    blockClass: BlockClass,
    missing: MissingBlock | undefined,
  ): DataView | undefined {
    if (at < 0) throw this.files.damage(this.info.id, "its block index is incomplete");
    const offset = pointerOffset(parent, at);
    const size = pointerSize(parent, at);
    let page = this.#cache.find(this.#owner, offset);
    if (page >= 0) {
      this.files.counters.cacheHits++;
    } else if (missing !== undefined) {
      missing.set(this, offset, size, blockClass);
      return undefined;
    } else if (size > PAGE_BYTES) {
      this.#base = 0;
      return this.#read(offset, size, ByteView.allocate(size), 0).view;
    } else {
      page = this.#readPage(offset, size, blockClass);
    }
    this.#base = pageStart(page);
    return this.#cache.slabOf(page).view;
  }

  #readPage(offset: number, size: number, blockClass: BlockClass): number {
    const page = this.#cache.take();
    this.#read(offset, size, this.#cache.slabOf(page), pageStart(page));
    this.#cache.publish(page, this.#owner, offset, blockClass);
    if (blockClass === DATA) this.#cache.demote(page);
    return page;
  }

  #read(offset: number, size: number, into: ByteView, at: number): ByteView {
    this.files.counters.cacheMisses++;
    this.files.readSync(this.info.id, offset, into.bytes, at, size);
    this.unseal(into, at, size, offset);
    return into;
  }

  /** The filter pages around the one at `offset`, if the cache has room for them. */
  #filterGroup(offset: number): { offset: number; size: number } | undefined {
    const { filterOffset, filterPages, filterPageBytes } = this.tail;
    if (filterPages === 1 || this.#cache.metadataRoom < FILTER_GROUP_PAGES) return undefined;
    const first = ((offset - filterOffset) / filterPageBytes) & -FILTER_GROUP_PAGES;
    const pages = Math.min(FILTER_GROUP_PAGES, filterPages - first);
    return { offset: filterOffset + first * filterPageBytes, size: pages * filterPageBytes };
  }

  /** @returns the cache page of the filter page at `offset` */
  #readFilter(offset: number): number {
    const { filterPageBytes } = this.tail;
    const group = this.#filterGroup(offset);
    if (group === undefined) return this.#readPage(offset, filterPageBytes, METADATA);
    const buffer = ByteView.allocate(group.size);
    this.files.counters.cacheMisses++;
    this.files.readSync(this.info.id, group.offset, buffer.bytes, 0, group.size);
    for (let at = 0; at < group.size; at += filterPageBytes) {
      this.#keep(buffer, at, filterPageBytes, group.offset + at, METADATA);
    }
    return this.#cache.find(this.#owner, offset);
  }

  /** Reads one block, or several of equal size. */
  async #fetch(
    offset: number,
    size: number,
    blockBytes: number,
    blockClass: BlockClass,
  ): Promise<void> {
    const buffer = this.#cache.borrowBuffer(size);
    this.files.counters.cacheMisses++;
    await this.files.readOrSample(this.info.id, offset, new Uint8Array(buffer.buffer, 0, size));
    for (let at = 0; at < size; at += blockBytes) {
      this.#keep(buffer, at, blockBytes, offset + at, blockClass);
    }
    this.#cache.returnBuffer(buffer);
  }

  /** Checks the block at `at` and copies it into the cache. */
  #keep(buffer: ByteView, at: number, size: number, offset: number, blockClass: BlockClass): void {
    const cache = this.#cache;
    if (size > PAGE_BYTES || cache.find(this.#owner, offset) >= 0) return;
    this.unseal(buffer, at, size, offset);
    const page = cache.take();
    cache.slabOf(page).bytes.set(new Uint8Array(buffer.buffer, at, size), pageStart(page));
    cache.publish(page, this.#owner, offset, blockClass);
  }

  #loadSync(): RunTail {
    const { id, bytes, tailBytes } = this.info;
    const memory = ByteView.allocate(tailBytes);
    this.files.readSync(id, bytes - tailBytes, memory.bytes, 0, tailBytes);
    this.#tail = this.#parseTail(memory);
    return this.#tail;
  }

  #parseTail(memory: ByteView): RunTail {
    const { id, salt, keyId, bytes, tailBytes } = this.info;
    const footer = memory.bytes.subarray(-FOOTER_BYTES);
    const fault = footerFault(footer, this.info);
    if (fault !== undefined) throw this.files.damage(id, fault, bytes - FOOTER_BYTES);
    const seal = new BlockSeal(id, salt, this.files.cipherOf(keyId)?.sidecarKey(keySaltOf(footer)));
    const offset = bytes - tailBytes;
    const split = seal.sizeAt(memory, 0);
    this.unseal(memory, 0, split, offset, seal);
    this.unseal(memory, split, tailBytes - FOOTER_BYTES - split, offset + split, seal);
    const field = (name: keyof typeof SUMMARY): number => memory.view.getInt32(SUMMARY[name], true);
    const first = new RunKey().setBytes(memory.bytes, SUMMARY.keys, field("firstLength"));
    const last = new RunKey().setBytes(
      memory.bytes,
      SUMMARY.keys + first.length,
      field("lastLength"),
    );
    this.#cache.charge(this, OBJECT_BYTES + tailBytes + first.length + last.length);
    return {
      seal,
      first,
      last,
      dataBytes: field("dataBytes"),
      filterOffset: field("filterOffset"),
      filterPages: field("filterPages"),
      filterLines: field("filterLines"),
      filterPageBytes: FIRST_LINE + field("filterLines") * LINE_BYTES + seal.tagBytes,
      filterHints: new Int32Array(field("filterPages")).fill(-1),
      directory: new DataView(memory.buffer, split),
    };
  }

  /**
   * Frees the tail, and removes the run's filter and index blocks from the cache, since data blocks
   * could not displace them.
   */
  unload(): void {
    const tail = this.#tail;
    if (tail === undefined) return;
    for (let page = 0; page < tail.filterPages; page++) {
      this.#cache.delete(this.#owner, tail.filterOffset + page * tail.filterPageBytes);
    }
    for (const reader = new BlockReader().open(tail.directory, 0); reader.next();) {
      this.#cache.delete(this.#owner, pointerOffset(reader.view, reader.valueAt));
    }
    this.#cache.refund(this);
    this.#tail = undefined;
  }
}

/** Runs with disjoint keys, in key order. */
export type Tier = readonly Run[];

/**
 * The index of the first run whose last key is at or after `key`, or the length of the tier.
 * @param missing if given, nothing is read from disk, and the result is -1 if a read is needed
 */
export function runIndexFor(tier: Tier, key: KeyWords, missing?: MissingBlock): number {
  let low = 0;
  let high = tier.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    const run = tier[middle] as Run;
    if (missing !== undefined && !run.isLoaded) {
      missing.set(run, -1, 0, METADATA);
      return -1;
    }
    if (compareKeyWords(run.tail.last, key) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

export function sumOf(runs: readonly Run[], field: "entries" | "tombstones" | "bytes"): number {
  return runs.reduce((sum, run) => sum + run.info[field], 0);
}

/** Whether a run is missing, unreadable or corrupt. */
export function isRunDamage(error: unknown): error is BitcaskError {
  return isDamage(error) && error.file?.endsWith(".run") === true;
}
