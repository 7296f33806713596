/**
 * Fills the keydir from records and hint entries in any order of files: the newest sequence number
 * of each key wins. Keeps account of live bytes, the highest number and the time floor on the way.
 */
import type { DataFile } from "../../files/data-file.js";
import { CONTROL, TOMBSTONE } from "../../files/format/record-format.js";
import { correctedExpiry, type ExpiryCorrection } from "../../model/time/time-record.js";
import { type BulkLoad, createLocation, type MemoryIndex } from "../key-index.js";
import { copyKey, KeySlice } from "../keys/key-probe.js";

/** A record, seen in a data file or in a hint. */
export interface LoadedRecord {
  readonly flags: number;
  readonly sequence: number;
  /** The expiry, or the time floor of a control record. */
  readonly expiresAt: number;
  readonly recordSize: number;
  readonly position: number;
}

/** Receives the records of data files and hints. */
export interface RecordSink extends Pick<IndexLoader, "load" | "loadCopy" | "flush"> {
  readonly keys?: BulkLoad;
  /** Applies the records received so far, in steps. */
  applying?(): Generator<void>;
  /** Called between steps, so that the sink can move what it holds to disk. */
  drain?(): Promise<void>;
}

/** Size of the buffer for copies of keys that the keydir has not inserted yet. */
const KEY_COPIES_BYTES = 64 * 1024;

export class IndexLoader {
  readonly keys: BulkLoad;
  readonly #location = createLocation();
  readonly #slice = new KeySlice();
  #copies = new Uint8Array(KEY_COPIES_BYTES);
  #copiedBytes = 0;
  readonly #corrections: readonly ExpiryCorrection[];
  highestSequence = 0;
  timeFloorMs = 0;

  /** @throws BitcaskError `BITCASK_INDEX_FULL`, as do all methods */
  constructor(
    keydir: MemoryIndex,
    fileOf: (fileId: number) => DataFile,
    corrections: readonly ExpiryCorrection[] = [],
  ) {
    this.#corrections = corrections;
    this.keys = keydir.load((dead) => {
      fileOf(dead.fileId).liveBytes -= dead.size;
    });
  }

  /** Takes a record whose key's bytes stay as they are until {@link IndexLoader.flush}. */
  load(file: DataFile, record: LoadedRecord, key: KeySlice): void {
    const { sequence, flags } = record;
    if (sequence > this.highestSequence) this.highestSequence = sequence;
    if (sequence < file.minSequence) file.minSequence = sequence;
    if (flags & CONTROL) {
      this.timeFloorMs = Math.max(this.timeFloorMs, record.expiresAt);
      return;
    }
    const location = this.#location;
    location.fileId = file.id;
    location.position = record.position;
    location.size = record.recordSize;
    location.sequence = sequence;
    location.expiresAt =
      this.#corrections.length === 0
        ? record.expiresAt
        : correctedExpiry(this.#corrections, sequence, record.expiresAt);
    if (flags & TOMBSTONE) {
      this.keys.addTombstone(key, location);
      return;
    }
    // The bytes are counted first, because adding may find at once that the record is dead.
    file.liveBytes += record.recordSize;
    this.keys.add(key, location);
  }

  /** Takes a record whose key's bytes may change after the call. */
  loadCopy(file: DataFile, record: LoadedRecord, key: KeySlice): void {
    if (this.#copiedBytes + key.length > this.#copies.length) {
      this.flush();
      if (key.length > this.#copies.length) this.#copies = new Uint8Array(key.length);
    }
    const slice = this.#slice;
    copyKey(key, this.#copies, this.#copiedBytes);
    slice.bytes = this.#copies;
    slice.start = this.#copiedBytes;
    slice.length = key.length;
    this.#copiedBytes += key.length;
    this.load(file, record, slice);
  }

  /** Inserts what was taken; buffers of keys may then be reused. */
  flush(): void {
    this.keys.flush();
    this.#copiedBytes = 0;
  }
}
