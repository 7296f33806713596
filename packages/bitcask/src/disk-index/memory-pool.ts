/** Divides an `IndexMemory` between the block cache and the memtables of its stores. */
import { BlockCache } from "../runs/block-cache.js";
import type { IndexMemory } from "./index-memory.js";

/** The share of all active memtables. Those being flushed take as much again. */
const ACTIVE_SHARE = 0.16;
/** Larger memtables would make opening after a crash slower. */
const MAX_MEMTABLE_BYTES = 20 * 1024 * 1024;
const BYTES_PER_ENTRY = 80;
/** The cache keeps this share however many memtables snapshots hold. */
const MIN_CACHE_SHARE = 0.25;

export interface PoolMember {
  /** The size of its active memtable, as last reported. */
  activeBytes: number;
  /** The size of all its memtables. */
  readonly usedBytes: number;
  /** Starts a flush. Absent in a read-only store. */
  onFlushWanted: (() => void) | undefined;
}

export class MemoryPool {
  readonly cache: BlockCache;
  readonly #memory: IndexMemory;
  readonly #members = new Set<PoolMember>();
  #activeBytes = 0;
  #activeLimit = 0;
  /** Grows in steps to the limit, so that stores that are only read give the rest to the cache. */
  #reservedBytes = 0;
  #pinnedBytes = 0;

  static of(memory: IndexMemory): MemoryPool {
    memory.pool ??= new MemoryPool(memory);
    return memory.pool as MemoryPool;
  }

  private constructor(memory: IndexMemory) {
    this.#memory = memory;
    this.cache = new BlockCache(Math.floor(memory.maxBytes * (1 - 2 * ACTIVE_SHARE)));
  }

  get usedBytes(): number {
    let bytes = this.cache.allocatedBytes;
    for (const member of this.#members) bytes += member.usedBytes;
    return bytes;
  }

  /** About how many short keys one flush writes. */
  get flushEntries(): number {
    return Math.floor((this.#memory.maxBytes * ACTIVE_SHARE) / BYTES_PER_ENTRY);
  }

  join(member: PoolMember): void {
    this.#members.add(member);
    this.rebalance();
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
    if (this.#activeBytes < this.#reservedBytes) return;
    this.#reservedBytes = 2 * this.#activeBytes;
    this.#resizeCache();
  }

  /** Counts flushed memtables that only snapshots keep. The cache makes room for them. */
  addPinned(bytes: number): void {
    this.#pinnedBytes += bytes;
    this.#resizeCache();
  }

  /** Whether `writer` must flush now. If another store has a larger memtable, that one is asked. */
  mustFlush(writer: PoolMember): boolean {
    if (writer.activeBytes >= MAX_MEMTABLE_BYTES) return true;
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
    this.#activeLimit = Math.min(share, this.#members.size * MAX_MEMTABLE_BYTES);
    this.#resizeCache();
    if (this.#activeBytes <= this.#activeLimit) return;
    for (const member of this.#members) if (this.#exceedsShare(member)) member.onFlushWanted?.();
  }

  #exceedsShare({ activeBytes }: PoolMember): boolean {
    return activeBytes * this.#members.size > this.#activeLimit;
  }

  #resizeCache(): void {
    const { maxBytes } = this.#memory;
    // A store that is opening or read-only does not report its memtable.
    const isKnown = [...this.#members].every((member) => member.onFlushWanted !== undefined);
    const reserved = Math.min(this.#activeLimit, isKnown ? this.#reservedBytes : Infinity);
    const free = maxBytes - reserved - Math.max(reserved, this.#pinnedBytes);
    const bytes = Math.floor(Math.max(free, maxBytes * MIN_CACHE_SHARE));
    if (bytes !== this.cache.maxBytes) this.cache.resize(bytes);
  }
}
