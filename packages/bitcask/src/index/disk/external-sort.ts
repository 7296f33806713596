/**
 * Sorts index entries in bounded memory and keeps the newest of each key. Full buffers go to
 * temporary runs, which are checksummed and encrypted like any other, and which the next opening
 * removes after a crash because no manifest names them.
 *
 * A *run* is a file of sorted entries, and a *tier* is a sequence of runs that together are sorted.
 */

import type { RunInfo } from "../../files/format/run-format.js";
import type { WorkSlices } from "../../model/work-slices.js";
import { createLocation, type Location } from "../key-index.js";
import { compareKeyWords, type KeyWords } from "../keys/key-words.js";
import type { RunFiles } from "./runs/run-files.js";
import { RunKey } from "./runs/run-key.js";
import { RunSet } from "./runs/run-set.js";
import { RunWriter } from "./runs/run-writer.js";
import { SortBuffer, type SortedEntries } from "./sort-buffer.js";

const ENTRIES_PER_STEP = 512;

export interface SortLimits {
  readonly bufferBytes: number;
  /** The maximum number of tiers that are merged at once, at least 2. */
  readonly fanIn: number;
}

type Tier = readonly RunInfo[];
type Filter = (location: Location) => boolean;

export class ExternalSort {
  readonly #files: RunFiles;
  readonly #slices: WorkSlices;
  readonly #fanIn: number;
  readonly #tiers: Tier[] = [];
  #buffer: SortBuffer;
  #onStep: (() => void) | undefined;

  constructor(files: RunFiles, limits: SortLimits, slices: WorkSlices) {
    this.#files = files;
    this.#slices = slices;
    this.#fanIn = limits.fanIn;
    this.#buffer = new SortBuffer(limits.bufferBytes);
  }

  /** Whether the caller should await {@link ExternalSort.spill} soon. */
  get isFull(): boolean {
    return this.#buffer.isFull;
  }

  add(key: KeyWords, location: Location): void {
    this.#buffer.add(key, location);
  }

  async spill(isKept?: Filter): Promise<void> {
    await this.#write(await this.#slices.run(this.#buffer.sorting()), isKept);
  }

  /**
   * @param isKept is asked once for each key, with its newest location
   * @param onProgress receives an estimate from 0 to 1
   * @returns synced runs
   */
  async finish(isKept: Filter, onProgress: (fraction: number) => void): Promise<Tier> {
    const tiers = this.#tiers;
    await this.spill(tiers.length === 0 ? isKept : undefined);
    this.#buffer = new SortBuffer(0);
    const passes = Math.ceil(Math.log(tiers.length) / Math.log(this.#fanIn));
    const total = passes * tiers.flat().reduce((sum, { entries }) => sum + entries, 0);
    let steps = 0;
    this.#onStep = () => onProgress(Math.min(1, (++steps * ENTRIES_PER_STEP) / total));
    while (tiers.length > this.#fanIn) {
      await this.#merge(Math.min(this.#fanIn, tiers.length - this.#fanIn + 1));
    }
    if (tiers.length > 1) await this.#merge(tiers.length, isKept);
    return tiers.flat();
  }

  /** Removes all files, including the result. Never rejects. */
  async abort(): Promise<void> {
    await this.#files.remove(this.#tiers.flat());
  }

  /** Replaces the first `count` tiers with one at the end. */
  async #merge(count: number, isKept?: Filter): Promise<void> {
    const sets = this.#tiers.slice(0, count).map((tier) => RunSet.of(this.#files, [[tier]]));
    const cursors = sets.map((set) => set.cursor({ fillCache: false }));
    try {
      await this.#write(
        new Interleaved(cursors.filter((cursor) => cursor.seek(undefined))),
        isKept,
      );
    } finally {
      for (const cursor of cursors) cursor.close();
      for (const set of sets) set.release();
    }
    await this.#files.remove(this.#tiers.splice(0, count).flat());
  }

  async #write(entries: SortedEntries, isKept: Filter = () => true): Promise<void> {
    const writer = new RunWriter(this.#files);
    const key = new RunKey();
    const newest = createLocation();
    const other = createLocation();
    let count = 0;
    try {
      for (let hasMore = entries.next(); hasMore;) {
        key.copy(entries.key);
        entries.location(newest);
        for (;;) {
          if (++count % ENTRIES_PER_STEP === 0) {
            this.#onStep?.();
            await this.#slices.pause();
          }
          hasMore = entries.next();
          if (!hasMore || compareKeyWords(key, entries.key) !== 0) break;
          entries.location(other);
          // A merge's copy has the sequence number of its original, and a higher file id.
          const age = newest.sequence - other.sequence || newest.fileId - other.fileId;
          if (age < 0) entries.location(newest);
        }
        if (isKept(newest) && writer.add(key, newest)) await writer.drain();
      }
      this.#tiers.push(await writer.finish());
    } catch (error) {
      await writer.abort();
      throw error;
    }
  }
}

/** All entries of several sources, including those with equal keys. */
class Interleaved implements SortedEntries {
  readonly #heap: SortedEntries[];
  #hasStarted = false;

  /** @param sources each at its first entry */
  constructor(sources: SortedEntries[]) {
    this.#heap = sources.sort((a, b) => compareKeyWords(a.key, b.key));
  }

  get key(): KeyWords {
    return this.#at(0).key;
  }

  location(out: Location): void {
    this.#at(0).location(out);
  }

  next(): boolean {
    const heap = this.#heap;
    if (!this.#hasStarted) {
      this.#hasStarted = true;
      return heap.length > 0;
    }
    const moved = this.#at(0).next() ? this.#at(0) : (heap.pop() as SortedEntries);
    if (heap.length === 0) return false;
    let at = 0;
    for (let child = 1; child < heap.length; child = 2 * at + 1) {
      const hasSibling = child + 1 < heap.length;
      if (hasSibling && compareKeyWords(this.#at(child + 1).key, this.#at(child).key) < 0)
        child += 1;
      if (compareKeyWords(moved.key, this.#at(child).key) <= 0) break;
      heap[at] = this.#at(child);
      at = child;
    }
    heap[at] = moved;
    return true;
  }

  #at(index: number): SortedEntries {
    return this.#heap[index] as SortedEntries;
  }
}
