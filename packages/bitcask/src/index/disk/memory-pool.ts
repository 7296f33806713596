/**
 * Divides a memory budget (`IndexMemory`) among the disk indexes of one or more stores, its *members*.
 * Memtables, open scans and cached empty ranges (*spans*) are each allotted a fraction, and the
 * block cache gets the rest. When scans exceed their fraction, the oldest are *parked*: they free their
 * blocks and seek again when they resume.
 */

import type { IndexMemory } from "../../model/index-memory.js";
import { BlockCache } from "./runs/block-cache.js";

/** The share of all active memtables. Those being flushed take as much again. */
const ACTIVE_SHARE = 0.16;
const BYTES_PER_ENTRY = 80;
/** The share of flushed memtables that snapshots still read. */
const PINNED_SHARE = 0.2;
/** The share of the blocks that open scans hold. */
const SCAN_SHARE = 0.125;
/** The share of the ranges that are known to be empty. */
const SPAN_SHARE = 0.0625;
/** The cache keeps at least this share, even if a large batch has oversized a memtable. */
const MIN_CACHE_SHARE = 0.125;

export interface PoolMember {
  /** The size of its active memtable, as last reported. */
  activeBytes: number;
  /** The size at which its active memtable is flushed, whatever the budget. */
  readonly maxBytes: number;
  /** The index, whose `usedBytes` is the size of all its memtables. */
  readonly index: { readonly usedBytes: number };
  /** Starts a flush. Absent in a read-only store. */
  onFlushWanted: (() => void) | undefined;
}

interface Scan {
  /** Frees its memory, and calls `closeScan`. */
  park(): void;
}

export class MemoryPool {
  readonly cache: BlockCache;
  readonly #memory: IndexMemory;
  readonly #members = new Set<PoolMember>();
  #activeBytes = 0;
  #activeLimit = 0;
  /**
   * The memory reserved for active memtables. It grows only as they do, so stores that are only
   * read leave the rest to the cache.
   */
  #reservedBytes = 0;
  #pinnedBytes = 0;
  #frozenBytes = 0;
  /** The memory of each open scan, oldest first. */
  readonly #scans = new Map<Scan, number>();
  #scanBytes = 0;
  #spanBytes = 0;
  /**
   * The peak memory of scans and spans. Using the current value would resize the cache too often.
   */
  #peakReaderBytes = 0;

  static of(memory: IndexMemory): MemoryPool {
    memory.pool ??= new MemoryPool(memory);
    return memory.pool as MemoryPool;
  }

  private constructor(memory: IndexMemory) {
    this.#memory = memory;
    this.cache = new BlockCache(Math.floor(memory.maxBytes * (1 - 2 * ACTIVE_SHARE)));
  }

  get usedBytes(): number {
    let bytes = this.cachedBytes;
    for (const member of this.#members) bytes += member.index.usedBytes;
    return bytes;
  }

  /** Everything but the memtables. */
  get cachedBytes(): number {
    return this.cache.allocatedBytes + this.#scanBytes + this.#spanBytes;
  }

  get hasRoomForSpans(): boolean {
    return this.#spanBytes <= this.#memory.maxBytes * SPAN_SHARE;
  }

  /** About how many short keys one flush writes. */
  get flushEntries(): number {
    return Math.floor((this.#memory.maxBytes * ACTIVE_SHARE) / BYTES_PER_ENTRY);
  }

  join(index: PoolMember["index"], maxBytes: number): PoolMember {
    const member: PoolMember = { index, maxBytes, activeBytes: 0, onFlushWanted: undefined };
    this.#members.add(member);
    this.rebalance();
    return member;
  }

  leave(member: PoolMember): void {
    this.report(member, 0);
    this.#members.delete(member);
    if (this.#members.size === 0) this.cache.clear();
    this.rebalance();
  }

  report(member: PoolMember, activeBytes: number): void {
    this.#activeBytes += activeBytes - member.activeBytes;
    member.activeBytes = activeBytes;
    if (this.#activeBytes < Math.min(this.#reservedBytes, this.#activeLimit)) return;
    this.#reservedBytes = Math.max(this.#reservedBytes, 2 * this.#activeBytes);
    this.#resizeCache();
  }

  /** Counts memtables that are being flushed. */
  addFrozen(bytes: number): void {
    this.#frozenBytes += bytes;
    this.#resizeCache();
  }

  /** Whether a memtable is far beyond its share, as after a large batch. */
  isOversized(bytes: number): boolean {
    return bytes > 2 * this.#memory.maxBytes * ACTIVE_SHARE;
  }

  /** Whether snapshots may keep `bytes` more in flushed memtables. */
  mayPin(bytes: number): boolean {
    return this.#pinnedBytes + bytes <= this.#memory.maxBytes * PINNED_SHARE;
  }

  /** Counts the blocks of a scan, and parks the oldest scans to make room for them. */
  openScan(scan: Scan, bytes: number): void {
    this.#scanBytes += bytes;
    this.#parkScans();
    this.#scans.set(scan, bytes);
    this.#noteReaders();
  }

  closeScan(scan: Scan): void {
    this.#scanBytes -= this.#scans.get(scan) ?? 0;
    this.#scans.delete(scan);
  }

  addSpans(bytes: number): void {
    this.#spanBytes += bytes;
    this.#noteReaders();
  }

  /** Counts flushed memtables that only snapshots keep. The cache makes room for them. */
  addPinned(bytes: number): void {
    this.#pinnedBytes += bytes;
    this.#resizeCache();
  }

  /**
   * Whether `writer` must flush now. If another store has a larger memtable, that store is asked to
   * flush instead.
   */
  mustFlush(writer: PoolMember): boolean {
    if (writer.activeBytes >= writer.maxBytes) return true;
    if (this.#activeBytes < this.#activeLimit) return false;
    let largest = writer;
    for (const member of this.#members) {
      if (member.activeBytes > largest.activeBytes) largest = member;
    }
    if (largest === writer) return true;
    largest.onFlushWanted?.();
    // The other store may be unable to flush.
    return this.#activeBytes > 1.25 * this.#activeLimit && this.#exceedsShare(writer);
  }

  rebalance(): void {
    const share = this.#memory.maxBytes * ACTIVE_SHARE;
    const wanted = [...this.#members].reduce((sum, member) => sum + member.maxBytes, 0);
    this.#activeLimit = Math.min(share, wanted);
    this.#parkScans();
    this.#peakReaderBytes = this.#scanBytes + this.#spanBytes;
    this.#resizeCache();
    const isTooActive = this.#activeBytes > this.#activeLimit;
    for (const member of this.#members) {
      if (!this.mayPin(0) || (isTooActive && this.#exceedsShare(member))) member.onFlushWanted?.();
    }
  }

  #parkScans(): void {
    const maxBytes = this.#memory.maxBytes * SCAN_SHARE;
    if (this.#scanBytes <= maxBytes) return;
    for (const scan of this.#scans.keys()) {
      scan.park();
      if (this.#scanBytes <= maxBytes) return;
    }
  }

  #noteReaders(): void {
    if (this.#scanBytes + this.#spanBytes <= this.#peakReaderBytes) return;
    this.#peakReaderBytes = this.#scanBytes + this.#spanBytes;
    this.#resizeCache();
  }

  #exceedsShare({ activeBytes }: PoolMember): boolean {
    return activeBytes * this.#members.size > this.#activeLimit;
  }

  #resizeCache(): void {
    const { maxBytes } = this.#memory;
    // A store that is opening or read-only does not report its memtable.
    const isKnown = [...this.#members].every((member) => member.onFlushWanted !== undefined);
    const reserved = Math.min(this.#activeLimit, isKnown ? this.#reservedBytes : Infinity);
    const memtables = Math.max(reserved, this.#activeBytes) + Math.max(reserved, this.#frozenBytes);
    const free = maxBytes - memtables - this.#pinnedBytes - this.#peakReaderBytes;
    const bytes = Math.floor(Math.max(free, maxBytes * MIN_CACHE_SHARE));
    if (bytes !== this.cache.maxBytes) this.cache.resize(bytes);
  }
}
