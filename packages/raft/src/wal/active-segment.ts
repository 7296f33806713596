/**
 * Appends to the newest *segment* (file) of the write-ahead log, for one caller at a time. Each batch
 * of records is written as one checksummed *frame*. A failed write or sync throws a `RaftWalError` and
 * *poisons* the log, which then rejects all writes until it is reopened.
 *
 * Invariants: `syncedOffset <= offset`, and a segment is synced before the next gets its first frame.
 */

import type { WalContext } from "./context.js";
import { encodeFrame, FRAME_OVERHEAD_BYTES, type FramedRecord } from "./frame.js";
import type { WalHealth } from "./health.js";
import type { FileHandle } from "./ports.js";
import type { WalRecord } from "./record.js";
import type { Segment, SegmentFiles } from "./segment-files.js";
import { SEGMENT_HEADER_BYTES } from "./segment-header.js";
import type { PreparedSegment } from "./segment-preparer.js";
import { StallWatch } from "./stall-watch.js";

/** Buffers up to this size are kept for the next write. */
const MAX_KEPT_BUFFER_BYTES = 4 * 1024 * 1024;

/** The records of one frame, and its `frameBytes`. */
export interface Batch {
  readonly records: readonly WalRecord[];
  readonly bytes: number;
}

/** A frame with the segment and offset at which it is written. */
export interface PlacedFrame {
  readonly records: readonly FramedRecord[];
  readonly segment: number;
  readonly offset: number;
}

export interface ActivePosition {
  readonly offset: number;
  readonly sequence: number;
  readonly digest: number;
  readonly firstSegment: number;
  /** The number of frames before `offset` in the segment. */
  readonly framesBefore: number;
}

/** Frames that have been encoded for the present end of the log. */
interface Encoded {
  readonly bytes: Buffer;
  readonly frames: readonly PlacedFrame[];
  readonly digest: number;
}

export class ActiveSegment {
  readonly #files: SegmentFiles;
  readonly #health: WalHealth;
  readonly #watch: StallWatch;
  #segment: Segment;
  #handle: FileHandle;
  #offset: number;
  #syncedOffset: number;
  #sequence: number;
  #digest: number;
  #firstSegment: number;
  #framesBefore: number;
  #buffer = Buffer.alloc(0);

  constructor(context: WalContext, prepared: PreparedSegment, position: ActivePosition) {
    const { files, health, clock, options } = context;
    this.#files = files;
    this.#health = health;
    this.#watch = new StallWatch(clock, options.stallMs, options.observer);
    this.#segment = prepared.segment;
    this.#handle = prepared.handle;
    this.#offset = position.offset;
    this.#syncedOffset = position.offset;
    this.#sequence = position.sequence;
    this.#digest = position.digest;
    this.#firstSegment = position.firstSegment;
    this.#framesBefore = position.framesBefore;
  }

  get number(): number {
    return this.#segment.number;
  }

  /** The bytes that are left in the segment. */
  get room(): number {
    return this.#segment.bytes - this.#offset;
  }

  get isHalfFull(): boolean {
    return this.#offset * 2 > this.#segment.bytes;
  }

  get isSynced(): boolean {
    return this.#syncedOffset === this.#offset;
  }

  /** How long the write or sync in progress has taken so far; 0 when there is none. */
  get pendingMs(): number {
    return this.#watch.pendingMs;
  }

  /** Makes all further frames declare that segments before `number` are not needed. */
  advanceFirstSegment(number: number): void {
    this.#firstSegment = number;
  }

  /** Encodes one frame per batch, to be written next. They must fit {@link ActiveSegment.room}. */
  encode(batches: readonly Batch[]): Encoded {
    let total = 0;
    for (const batch of batches) total += batch.bytes;
    const bytes = this.#zeroed(total);
    const frames: PlacedFrame[] = [];
    let digest = this.#digest;
    let offset = this.#offset;
    for (const batch of batches) {
      const frame = encodeFrame(bytes, offset - this.#offset, batch.records, {
        bodyBytes: batch.bytes - FRAME_OVERHEAD_BYTES,
        sequence: this.#sequence + frames.length,
        firstSegment: this.#firstSegment,
        unsyncedBytes: offset - this.#syncedOffset,
        previousDigest: digest,
        framesBefore: this.#framesBefore + frames.length,
        salt: this.#segment.salt,
      });
      frames.push({ records: frame.records, segment: this.#segment.number, offset });
      digest = frame.digest;
      offset += batch.bytes;
    }
    return { bytes, frames, digest };
  }

  /**
   * Writes encoded frames. If `isSyncNext`, the same call syncs them where it can. Such a call syncs
   * only its own bytes, so all earlier bytes must already be synced.
   * @returns the milliseconds that it took
   */
  async write(encoded: Encoded, isSyncNext: boolean): Promise<number> {
    const handle = this.#handle;
    const syncs = isSyncNext && this.isSynced && handle.writeDurably !== undefined;
    const action = syncs ? "sync" : "write";
    this.#watch.begin(action);
    try {
      if (syncs) await handle.writeDurably?.(encoded.bytes, this.#offset);
      else await handle.write(encoded.bytes, this.#offset);
      this.#advance(encoded);
      if (syncs) this.#syncedOffset = this.#offset;
      return this.#watch.pendingMs;
    } catch (error) {
      throw this.#health.poison(action, this.#path(), error);
    } finally {
      this.#watch.end();
    }
  }

  /** As {@link ActiveSegment.write}, blocking. */
  writeSync(encoded: Encoded): number {
    try {
      const run = () => this.#handle.writeSync(encoded.bytes, this.#offset);
      const elapsedMs = this.#watch.timeSync("write", run);
      this.#advance(encoded);
      return elapsedMs;
    } catch (error) {
      throw this.#health.poison("write", this.#path(), error);
    }
  }

  /** Makes all frames durable. @returns the milliseconds that it took */
  async sync(): Promise<number> {
    if (this.isSynced) return 0;
    const offset = this.#offset;
    this.#watch.begin("sync");
    try {
      await this.#handle.sync();
      this.#syncedOffset = offset;
      return this.#watch.pendingMs;
    } catch (error) {
      throw this.#health.poison("sync", this.#path(), error);
    } finally {
      this.#watch.end();
    }
  }

  /** As {@link ActiveSegment.sync}, blocking. */
  syncSync(): number {
    if (this.isSynced) return 0;
    try {
      const elapsedMs = this.#watch.timeSync("sync", () => this.#handle.syncSync());
      this.#syncedOffset = this.#offset;
      return elapsedMs;
    } catch (error) {
      throw this.#health.poison("sync", this.#path(), error);
    }
  }

  /** Continues the log in `prepared`. Everything before must be synced. */
  switchTo(prepared: PreparedSegment): void {
    if (!this.isSynced) throw new Error("assertion: a segment is left with unsynced frames");
    this.#handle.closeSync();
    this.#files.add(prepared.segment);
    this.#segment = prepared.segment;
    this.#handle = prepared.handle;
    this.#offset = SEGMENT_HEADER_BYTES;
    this.#syncedOffset = SEGMENT_HEADER_BYTES;
    this.#framesBefore = 0;
  }

  async close(): Promise<void> {
    await this.#handle.close();
  }

  #advance(encoded: Encoded): void {
    this.#offset += encoded.bytes.length;
    this.#framesBefore += encoded.frames.length;
    this.#sequence += encoded.frames.length;
    this.#digest = encoded.digest;
  }

  #path(): string {
    return this.#files.pathOf(this.number);
  }

  #zeroed(bytes: number): Buffer {
    if (bytes > MAX_KEPT_BUFFER_BYTES) return Buffer.alloc(bytes);
    if (bytes > this.#buffer.length) {
      this.#buffer = Buffer.alloc(Math.min(MAX_KEPT_BUFFER_BYTES, bytes * 2));
    }
    return this.#buffer.subarray(0, bytes).fill(0);
  }
}
