/** Prepares a disk index for each group of writes, and holds writers back while it falls behind. */
import { type Clock, turnOfEventLoop } from "@titan/platform";
import { CONTROL, createRecordHeader } from "../../files/format/record-format.js";
import { asNotApplied, rejection } from "../../model/errors.js";
import { INDEX_SLICE_MS, WorkSlices } from "../../model/work-slices.js";
import { KeySlice } from "../keys/key-probe.js";
import type { GatedRecords, WriteGate } from "../persistent-index.js";
import type { DiskIndex } from "./disk-index.js";
import type { IndexFlusher } from "./index-flusher.js";

const KEYS_PER_STEP = 64;
/** Slices of time that compaction gains for each of the writers', just before they are stopped. */
const MAX_EXTRA_TURNS = 4;

export class IndexGate implements WriteGate {
  readonly #index: DiskIndex;
  readonly #flusher: IndexFlusher;
  readonly #slices: WorkSlices;
  readonly #header = createRecordHeader();
  readonly #keys = Array.from({ length: KEYS_PER_STEP }, () => new KeySlice());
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
    if (this.#index.frozen !== undefined) this.stalls += 1;
    return this.#flusher.rotate().catch(refuse);
  }

  prepare(records: GatedRecords, from: number, to: number): Promise<void> | undefined {
    try {
      return this.#preload(records, from, to)?.catch(refuse);
    } catch (error) {
      return refuse(error);
    }
  }

  #preload(records: GatedRecords, from: number, to: number): Promise<void> | undefined {
    const header = this.#header;
    for (let at = from; at < to; ) {
      let count = 0;
      for (; at < to && count < KEYS_PER_STEP; at += header.recordSize) {
        records.readHeader(at, header);
        if (header.flags & CONTROL) continue;
        const key = this.#keys[count++] as KeySlice;
        key.set(records.bytes, at + header.keyStart, header.keySize);
      }
      const wait = this.#prefetch(count) ?? this.#pause(count);
      if (wait !== undefined) {
        return wait.then(() => {
          this.#preloadKeys(count);
          return this.#preload(records, at, to);
        });
      }
      this.#preloadKeys(count);
    }
    this.#flusher.flushIfOversized();
    return undefined;
  }

  /** Idle time counts towards a slice, so checking it for every write would delay each lone one. */
  #pause(count: number): Promise<void> | undefined {
    this.#keysSinceCheck += count;
    if (this.#keysSinceCheck < KEYS_PER_STEP) return undefined;
    this.#keysSinceCheck = 0;
    return this.#slices.pause(this.#yieldToCompaction);
  }

  #prefetch(count: number): Promise<void> | undefined {
    const index = this.#index;
    return index.runFiles.isSlow ? index.prefetch(this.#keys.slice(0, count)) : undefined;
  }

  #preloadKeys(count: number): void {
    for (let at = 0; at < count; at++) this.#index.preload(this.#keys[at] as KeySlice);
  }

  readonly #yieldToCompaction = async (): Promise<void> => {
    const turns = 1 + MAX_EXTRA_TURNS * Math.min(1, this.#index.tree.pressure);
    for (let turn = 0; turn < turns; turn++) await turnOfEventLoop();
  };
}

function refuse(error: unknown): Promise<never> {
  return rejection(asNotApplied(error));
}
