/**
 * The records that were written after an image of the index. While they are few, closing keeps the
 * image and opening replays them, which is much faster than writing the whole image again.
 */
import type { DataFile } from "../files/data-file.js";
import { DATA_HEADER_BYTES } from "../format/data-file-header.js";
import type { ImagedFile } from "../format/image-format.js";
import { CONTROL, TOMBSTONE } from "../format/record-format.js";
import { createLocation, type KeyIndex } from "../keydir/key-index.js";
import { copyKey, type KeySlice } from "../tables/key-probe.js";
import { correctedExpiry, type ExpiryCorrection } from "../time/time-record.js";
import type { LoadedRecord } from "./index-loader.js";

/** One tail record is allowed per this many keys; replaying so many doubles the time to open. */
const KEYS_PER_RECORD = 2048;
const MIN_RECORDS = 64;
const BYTES_PER_RECORD = 16 * 1024;

export interface TailSize {
  readonly records: number;
  readonly bytes: number;
}

/** The longest tail of an image of `keys` keys. Small images have none: they are quick to write. */
export function tailLimit(keys: number, minImagedKeys: number): TailSize {
  const isSmall = keys < 4 * minImagedKeys;
  const records = isSmall ? 0 : Math.max(MIN_RECORDS, Math.floor(keys / KEYS_PER_RECORD));
  return { records, bytes: records * BYTES_PER_RECORD };
}

/** The bytes appended since the image; Infinity if the files changed otherwise, as by a merge. */
export function tailBytes(imaged: readonly ImagedFile[], files: readonly DataFile[]): number {
  const missing = new Map(imaged.map((file) => [file.id, file]));
  let bytes = 0;
  for (const file of files) {
    const then = missing.get(file.id);
    missing.delete(file.id);
    const hasOnlyGrown =
      then === undefined
        ? !file.isMerged
        : then.salt === file.salt && then.size <= file.durableSize;
    if (!hasOnlyGrown) return Number.POSITIVE_INFINITY;
    bytes += file.size - (then?.size ?? DATA_HEADER_BYTES);
  }
  return missing.size === 0 ? bytes : Number.POSITIVE_INFINITY;
}

/** Collects the records of a tail, and applies them to a restored keydir. */
export class ImageTail {
  highestSequence = 0;
  timeFloorMs = 0;
  recordCount = 0;
  readonly #maxRecords: number;
  readonly #records: { file: DataFile; record: LoadedRecord; key: Uint8Array }[] = [];

  constructor(maxRecords: number) {
    this.#maxRecords = maxRecords;
  }

  /** Whether there were more records than were kept, so that it must not be applied. */
  get isTooLong(): boolean {
    return this.recordCount > this.#maxRecords;
  }

  loadCopy(file: DataFile, record: LoadedRecord, key: KeySlice): void {
    this.recordCount += 1;
    if (this.isTooLong) return;
    const copy = new Uint8Array(key.length);
    copyKey(key, copy, 0);
    this.#records.push({ file, record, key: copy });
  }

  /** Updates the keydir and the files' live bytes, one record per step. */
  *applying(
    keydir: KeyIndex,
    fileOf: (id: number) => DataFile,
    corrections: readonly ExpiryCorrection[] = [],
  ): Generator<void> {
    const location = createLocation();
    const displaced = createLocation();
    // A scan delivers the records of a batch after single records that follow it.
    this.#records.sort((a, b) => a.record.sequence - b.record.sequence);
    for (const { file, record, key } of this.#records) {
      const { sequence, flags } = record;
      this.highestSequence = sequence;
      file.minSequence = Math.min(file.minSequence, sequence);
      if (flags & CONTROL) {
        this.timeFloorMs = Math.max(this.timeFloorMs, record.expiresAt);
        continue;
      }
      location.fileId = file.id;
      location.position = record.position;
      location.size = record.recordSize;
      location.sequence = sequence;
      location.expiresAt = correctedExpiry(corrections, sequence, record.expiresAt);
      const isPut = (flags & TOMBSTONE) === 0;
      const was = isPut
        ? keydir.set(key, location, displaced)
        : keydir.delete(key, sequence, displaced);
      if (isPut) file.liveBytes += record.recordSize;
      if (was === "location") fileOf(displaced.fileId).liveBytes -= displaced.size;
      // Placing thousands of keys at once would read as many leaves in a single step.
      keydir.image?.settle();
      yield;
    }
  }
}
