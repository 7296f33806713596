/**
 * Implements group commit for the write-ahead log. Batches are written in order of arrival, and those
 * that wait together share one write and one sync. Each batch is still its own *frame*, the unit that
 * survives a crash whole or not at all. A *late* batch builds its records only just before it is
 * written.
 */

import type { ActiveSegment, Batch, PlacedFrame } from "./active-segment.js";
import { frameBytes } from "./frame.js";
import type { WalHealth } from "./health.js";
import type { ResolvedWalOptions } from "./options.js";
import type { WalRecord } from "./record.js";
import type { SegmentPreparer } from "./segment-preparer.js";

/** The most bytes in one write, unless a single batch is larger. */
const MAX_WRITE_BYTES = 4 * 1024 * 1024;

/** The result of an append. */
export interface AppendReceipt {
  /** The size of the batch on disk. */
  readonly bytes: number;
  /** Whether the batch is on stable storage; false only if it did not ask for a sync. */
  readonly isDurable: boolean;
}

/**
 * Builds the records of a late batch. Together with their frame, they may take at most `room`
 * bytes.
 */
type LateRecords = (room: number) => readonly WalRecord[];

interface Item {
  readonly bytes: number;
  readonly mustSync: boolean;
  /**
   * The batch's records, or a function that builds them once all earlier batches are applied.
   * `undefined` requests only a sync.
   */
  readonly records: readonly WalRecord[] | LateRecords | undefined;
  readonly resolve: (receipt: AppendReceipt) => void;
  readonly reject: (error: unknown) => void;
}

export interface AppendQueueDeps {
  readonly active: ActiveSegment;
  readonly preparer: SegmentPreparer;
  readonly health: WalHealth;
  readonly options: ResolvedWalOptions;
  /** Applies written records to the state in memory. */
  readonly onWritten: (frames: readonly PlacedFrame[]) => void;
  /** Called when every accepted batch has been written or refused. */
  readonly onIdle: () => void;
}

export class AppendQueue {
  readonly #deps: AppendQueueDeps;
  readonly #items: Item[] = [];
  #queuedBytes = 0;
  #draining: Promise<void> | undefined;

  constructor(deps: AppendQueueDeps) {
    this.#deps = deps;
  }

  get isIdle(): boolean {
    return this.#draining === undefined;
  }

  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  append({ records, bytes }: Batch, mustSync: boolean): Promise<AppendReceipt> {
    return this.#enqueue(records, bytes, mustSync);
  }

  /**
   * Queues a batch whose records are made just before the write, when the state in memory matches
   * the files exactly.
   * @param reserved the room that it needs; a new segment is begun if there is less
   */
  appendLate(make: LateRecords, reserved: number): Promise<AppendReceipt> {
    return this.#enqueue(make, reserved, true);
  }

  /** Makes all earlier batches durable. */
  async sync(): Promise<void> {
    await this.#enqueue(undefined, 0, true);
  }

  /**
   * Writes a batch at once, blocking. The queue must be idle.
   * @returns undefined, with nothing written, when the next segment is needed and not ready
   */
  tryAppendSync(batch: Batch, mustSync: boolean): AppendReceipt | undefined {
    const { bytes } = batch;
    const { active, options } = this.#deps;
    if (active.room < bytes && !this.#rotateSync()) return undefined;
    const encoded = active.encode([batch]);
    const writeMs = active.writeSync(encoded);
    const syncMs = mustSync ? active.syncSync() : 0;
    this.#deps.onWritten(encoded.frames);
    this.#prepareAhead();
    options.observer.onAppend?.({ bytes, batches: 1, writeMs, syncMs });
    return { bytes, isDurable: active.isSynced };
  }

  /** Resolves when the queue is empty. */
  async settle(): Promise<void> {
    while (this.#draining !== undefined) await this.#draining;
  }

  #enqueue(records: Item["records"], bytes: number, mustSync: boolean): Promise<AppendReceipt> {
    return new Promise((resolve, reject) => {
      this.#items.push({ records, mustSync, bytes, resolve, reject });
      this.#queuedBytes += bytes;
      this.#draining ??= this.#drain();
    });
  }

  async #drain(): Promise<void> {
    // Whoever appends in the same event loop iteration shares the first write.
    await Promise.resolve();
    while (this.#items.length > 0) {
      const taken = this.#take();
      try {
        if (taken.length === 0) await this.#rotate();
        else await this.#write(taken);
      } catch (error) {
        for (const item of taken) item.reject(error);
        this.#refuseAll(error);
      }
    }
    this.#draining = undefined;
    this.#deps.onIdle();
  }

  /** Dequeues the items that fit the segment and one write; none when the first does not fit. */
  #take(): Item[] {
    const room = Math.min(MAX_WRITE_BYTES, this.#deps.active.room);
    let bytes = 0;
    let count = 0;
    let hasLate = false;
    for (const item of this.#items) {
      const isLate = typeof item.records === "function";
      // A late batch is written alone, since it depends on all earlier ones and may fill the segment.
      if (count > 0 && (isLate || hasLate || bytes + item.bytes > room)) break;
      if (count === 0 && item.bytes > this.#deps.active.room) break;
      hasLate = isLate;
      bytes += item.bytes;
      count += 1;
    }
    this.#queuedBytes -= bytes;
    return this.#items.splice(0, count);
  }

  async #write(items: readonly Item[]): Promise<void> {
    const { active, health, options } = this.#deps;
    const refusal = health.refusal();
    if (refusal !== undefined) throw refusal;
    const { batches, accepted } = collectBatches(items, active.room);
    const encoded = active.encode(batches);
    const mustSync = accepted.some((item) => item.mustSync);
    const ms = batches.length > 0 ? await active.write(encoded, mustSync) : 0;
    // A write that has also synced counts as a sync.
    const writeMs = active.isSynced ? 0 : ms;
    const syncMs = mustSync && !active.isSynced ? await active.sync() : ms - writeMs;
    this.#deps.onWritten(encoded.frames);
    this.#prepareAhead();
    const isDurable = active.isSynced;
    for (const item of accepted) item.resolve({ bytes: item.bytes, isDurable });
    const bytes = encoded.bytes.length;
    options.observer.onAppend?.({ bytes, batches: batches.length, writeMs, syncMs });
  }

  async #rotate(): Promise<void> {
    const { active, preparer, health } = this.#deps;
    try {
      const refusal = health.refusal();
      if (refusal !== undefined) throw refusal;
      await active.sync();
      active.switchTo(await preparer.take());
    } catch (error) {
      // No batch of this queue has reached the disk: each is certain not to be applied.
      throw health.refusal() ?? error;
    }
  }

  #rotateSync(): boolean {
    const { active, preparer } = this.#deps;
    const prepared = preparer.takeReady();
    if (prepared === undefined) {
      preparer.begin();
      return false;
    }
    active.syncSync();
    active.switchTo(prepared);
    return true;
  }

  #prepareAhead(): void {
    if (this.#deps.active.isHalfFull) this.#deps.preparer.begin();
  }

  /**
   * Rejects all queued batches after a failure, because each was validated against the earlier
   * ones.
   */
  #refuseAll(error: unknown): void {
    this.#queuedBytes = 0;
    const refusal = this.#deps.health.refusal() ?? error;
    for (const item of this.#items.splice(0)) item.reject(refusal);
  }
}

/** Collects the items' records. An item whose late records throw is rejected. */
function collectBatches(items: readonly Item[], room: number) {
  const accepted: Item[] = [];
  const batches: Batch[] = [];
  for (const item of items) {
    try {
      const { records, bytes } = item;
      if (typeof records === "function") {
        const made = records(room);
        batches.push({ records: made, bytes: frameBytes(made) });
      } else if (records !== undefined) {
        batches.push({ records, bytes });
      }
      accepted.push(item);
    } catch (error) {
      item.reject(error);
    }
  }
  return { batches, accepted };
}
