/**
 * Holds a scan's position in a snapshot of the disk index (an LSM tree). An active scan keeps two
 * blocks in memory for each *tier*, a sorted sequence of index files. To bound that memory, the memory
 * pool *parks* the oldest scans. A parked scan keeps only its next few entries, and seeks again once it
 * has used them.
 */
import { createLocation, type Location } from "../key-index.js";
import type { RangeEnd } from "../key-range.js";
import { type LayerEntry, LayerMerge } from "./layer-merge.js";
import type { MemoryPool } from "./memory-pool.js";
import { copyLocation } from "./memtable-cursor.js";
import type { Layers, View } from "./pinned-layers.js";
import type { Tier } from "./runs/run.js";
import { RunKey } from "./runs/run-key.js";

/** The most numbers that a parked scan buffers, which is about sixteen entries with short keys. */
const MAX_AHEAD_NUMBERS = 192;

/**
 * This class must not refer to the snapshot, or an abandoned scan would never be garbage collected.
 */
export class ScanMerge {
  /** `undefined` before the first entry and after the last. */
  current: LayerEntry | undefined;
  readonly #view: View;
  readonly #pool: MemoryPool;
  readonly #reverse: boolean;
  readonly #last: RangeEnd | undefined;
  #merge: LayerMerge | undefined;
  #parked: ParkedEntries | undefined;

  constructor(view: View, pool: MemoryPool, reverse: boolean, last: RangeEnd | undefined) {
    this.#view = view;
    this.#pool = pool;
    this.#reverse = reverse;
    this.#last = last;
  }

  seek(to: RangeEnd | undefined): LayerEntry | undefined {
    this.#parked = undefined;
    this.current = (this.#merge ?? this.#open()).seek(to);
    return this.current;
  }

  /** There must be a current entry. */
  next(): LayerEntry | undefined {
    if (this.#merge !== undefined) this.current = this.#merge.next();
    else if (!this.#parked?.next()) {
      this.seek({ key: (this.current as LayerEntry).key, inclusive: false });
    }
    return this.current;
  }

  /** The tiers that `next` may have to read. */
  tiersToRead(): readonly Tier[] {
    if (this.#merge !== undefined) return this.#merge.tiersToRead();
    return this.#parked?.hasNext ? [] : (this.#view.layers as Layers).runs.tiers;
  }

  /** Releases the cursors of the layers, but keeps the position and the next few entries. */
  park(): void {
    const merge = this.#merge as LayerMerge;
    if (this.current !== undefined) {
      const parked = new ParkedEntries(this.current);
      try {
        for (let entry = merge.next(); entry && parked.add(entry);) entry = merge.next();
      } catch {
        // The scan gets the same error when it reaches that entry.
      }
      this.#parked = parked;
      this.current = parked;
    }
    this.#closeMerge();
  }

  close(): void {
    this.current = undefined;
    this.#parked = undefined;
    this.#closeMerge();
  }

  #open(): LayerMerge {
    const merge = new LayerMerge(this.#view.layers as Layers, this.#reverse, this.#last);
    this.#pool.openScan(this, merge.bytes);
    this.#view.scans.add(this);
    this.#merge = merge;
    return merge;
  }

  #closeMerge(): void {
    this.#merge?.close();
    this.#merge = undefined;
    this.#pool.closeScan(this);
    this.#view.scans.delete(this);
  }
}

/** A copy of one entry, and the entries that follow it packed into one array. */
class ParkedEntries implements LayerEntry {
  readonly key = new RunKey();
  isTombstone: boolean;
  readonly #location = createLocation();
  readonly #ahead: number[] = [];
  #at = 0;

  constructor(entry: LayerEntry) {
    this.key.copy(entry.key);
    this.isTombstone = entry.isTombstone;
    entry.location(this.#location);
  }

  /** @returns false if there is no room for it */
  add(entry: LayerEntry): boolean {
    const { words, wordCount, length } = entry.key;
    if (this.#ahead.length + wordCount > MAX_AHEAD_NUMBERS) return false;
    entry.location(scratch);
    const { fileId, position, size, sequence, expiresAt } = scratch;
    this.#ahead.push(
      Number(entry.isTombstone),
      fileId,
      position,
      size,
      sequence,
      expiresAt,
      length,
    );
    for (let index = 0; index < wordCount; index++) this.#ahead.push(words[index] as number);
    return true;
  }

  get hasNext(): boolean {
    return this.#at < this.#ahead.length;
  }

  next(): boolean {
    if (!this.hasNext) return false;
    const location = this.#location;
    this.isTombstone = this.#take() === 1;
    location.fileId = this.#take();
    location.position = this.#take();
    location.size = this.#take();
    location.sequence = this.#take();
    location.expiresAt = this.#take();
    const words = this.key.resize(this.#take());
    for (let index = 0; index < this.key.wordCount; index++) words[index] = this.#take();
    return true;
  }

  location(out: Location): void {
    copyLocation(this.#location, out);
  }

  #take(): number {
    return this.#ahead[this.#at++] as number;
  }
}

const scratch = createLocation();
