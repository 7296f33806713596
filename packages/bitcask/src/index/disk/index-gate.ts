/**
 * Runs before each group of writes is appended to a store with a disk index. It loads the existing
 * index entries that the group needs into the memtable, so that applying the group needs no disk read
 * and cannot fail. It also applies backpressure to writers while flushes or compaction are behind.
 */
import { type Clock, yieldToEventLoop } from "@titan/platform";
import { CONTROL, createRecordHeader, TOMBSTONE } from "../../files/format/record-format.js";
import { asNotApplied, rejection } from "../../model/errors.js";
import { INDEX_SLICE_MS, WorkSlices } from "../../model/work-slices.js";
import { KeySlice } from "../keys/key-probe.js";
import type { GatedRecords, WriteGate } from "../persistent-index.js";
import type { DiskIndex } from "./disk-index.js";
import type { IndexFlusher } from "./index-flusher.js";
import { ENTRY_BYTES } from "./memtable.js";
import { KEYS_PER_PREFETCH } from "./runs/run-set.js";

/**
 * The most keys of a group whose lookups are deferred. A group is applied without yielding to the
 * event loop, so the other keys of a larger batch are inserted beforehand, in steps.
 */
const MAX_DEFERRED_KEYS = 8192;
/** The extra event loop iterations that writers yield to compaction at the highest pressure. */
const MAX_EXTRA_TURNS = 4;

export class IndexGate implements WriteGate {
  readonly #index: DiskIndex;
  readonly #flusher: IndexFlusher;
  readonly #slices: WorkSlices;
  readonly #header = createRecordHeader();
  readonly #keys = Array.from({ length: KEYS_PER_PREFETCH }, () => new KeySlice());
  #keysSinceCheck = 0;
  /** How often writers had to wait for a flush. */
  stalls = 0;

  constructor(index: DiskIndex, flusher: IndexFlusher, clock: Clock) {
    this.#index = index;
    this.#flusher = flusher;
    this.#slices = new WorkSlices(clock, INDEX_SLICE_MS);
  }

  isFull(): boolean {
    return this.#flusher.isFull();
  }

  makeRoom(): Promise<void> {
    const { frozen, active, counts } = this.#index;
    if (frozen !== undefined) {
      this.stalls += 1;
      // Do the deferred lookups while the flush waits for its syncs. The next flush reports any
      // failure.
      counts.count(active).catch(() => undefined);
    }
    return this.#flusher.rotate().catch(refuse);
  }

  prepare(records: GatedRecords, from: number, to: number): Promise<void> | undefined {
    const steps = this.#preparing(records, from, to);
    const resume = (): Promise<void> | undefined => steps.next().value?.then(resume);
    try {
      return resume()?.catch(refuse);
    } catch (error) {
      return refuse(error);
    }
  }

  /** Preloads the keys of the records, and yields each promise that must be awaited. */
  *#preparing(
    records: GatedRecords,
    from: number,
    to: number,
  ): Generator<Promise<void>, undefined> {
    const header = this.#header;
    let deferrable = this.#mayDefer() ? MAX_DEFERRED_KEYS : 0;
    let deferredBytes = 0;
    for (let at = from; at < to;) {
      let count = 0;
      let seen = 0;
      for (; at < to && seen < KEYS_PER_PREFETCH; at += header.recordSize, seen++) {
        records.readHeader(at, header);
        if (header.flags & CONTROL) continue;
        // Only puts can defer their lookup, since a deletion has to report whether the key existed.
        if (!(header.flags & TOMBSTONE) && deferrable-- > 0) {
          deferredBytes += ENTRY_BYTES + header.keySize;
          continue;
        }
        const key = this.#keys[count++] as KeySlice;
        key.set(records.bytes, at + header.keyStart, header.keySize);
      }
      const pause = this.#pause(seen);
      if (pause !== undefined) yield pause;
      const done = this.#preloadWhileFast(count);
      if (done === count) continue;
      const rest = this.#keys.slice(done, count);
      const reading = this.#index.prefetch(rest);
      if (reading !== undefined) yield reading;
      for (const key of rest) this.#index.preload(key);
    }
    this.#flusher.flushIfOversized(deferredBytes);
  }

  /**
   * Whether puts may skip their lookups. They may not if a watcher has to be notified that the
   * replaced value had expired.
   */
  #mayDefer(): boolean {
    const index = this.#index;
    // Check the frozen memtable too, since it may have been flushed by the time that the group is
    // applied.
    const mayExpire =
      index.tree.current.hasExpiries || Number.isFinite(index.frozen?.earliestExpiry);
    return !(mayExpire && index.isWatched()) && index.counts.defer();
  }

  /**
   * Yields if the time slice is used up. It checks only every few keys, because idle time counts
   * towards the slice, and each isolated write would otherwise be delayed.
   */
  #pause(count: number): Promise<void> | undefined {
    this.#keysSinceCheck += count;
    if (this.#keysSinceCheck < KEYS_PER_PREFETCH) return undefined;
    this.#keysSinceCheck = 0;
    return this.#slices.pause(this.#yieldToCompaction);
  }

  /** Preloads keys until the disk turns out to be slow. @returns how many it preloaded */
  #preloadWhileFast(count: number): number {
    const index = this.#index;
    let at = 0;
    while (at < count && !index.runFiles.isSlow) index.preload(this.#keys[at++] as KeySlice);
    return at;
  }

  readonly #yieldToCompaction = async (): Promise<void> => {
    const turns = 1 + MAX_EXTRA_TURNS * Math.min(1, this.#index.tree.pressure);
    for (let turn = 0; turn < turns; turn++) await yieldToEventLoop();
  };
}

function refuse(error: unknown): Promise<never> {
  return rejection(asNotApplied(error));
}
