/**
 * Replays the *tail* of an index image. The *image* is a saved copy of the *keydir* (the in-memory key
 * index), and its tail consists of the records that were written or merged afterwards. If the tail is
 * short, closing the store keeps the old image, which is much faster than writing a new one.
 */
import type { DataFile } from "../../files/data-file.js";
import { DATA_HEADER_BYTES } from "../../files/format/data-file-header.js";
import type { ImagedFile } from "../../files/format/image-format.js";
import { TOMBSTONE } from "../../files/format/record-format.js";
import { createLocation, type KeyIndex } from "../../index/key-index.js";
import type { KeySlice } from "../../index/keys/key-probe.js";
import { type LoadedRecord, RecordQueue } from "../../index/load/batch-assembler.js";
import type { HintReceiver } from "../../index/load/file-loader.js";
import { RecordSink } from "../../index/load/record-sink.js";
import { correctedExpiry, type ExpiryCorrection } from "../../model/time/time-record.js";

/** One tail record is allowed per this many keys; replaying so many doubles the time to open. */
const KEYS_PER_RECORD = 2048;
const MIN_RECORDS = 64;
/** The replay yields after this few records, because each may have to read 100 KiB of the image. */
const RECORDS_PER_STEP = 32;
const BYTES_PER_RECORD = 16 * 1024;

export interface TailSize {
  readonly records: number;
  readonly bytes: number;
}

/**
 * Returns the longest tail with which closing keeps the old image. It is 0 for small images, which
 * are quick to rewrite.
 */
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

/** Whether an image describes the start of each file that it lists and that still exists. */
export function canReplay(imaged: readonly ImagedFile[], files: readonly DataFile[]): boolean {
  const byId = new Map(files.map((file) => [file.id, file]));
  const surviving = imaged.filter(({ id }) => byId.has(id));
  const isPrefix = ({ id, salt, size }: ImagedFile): boolean => {
    const file = byId.get(id) as DataFile;
    return salt === file.salt && size <= file.durableSize;
  };
  return surviving.length > 0 && surviving.every(isPrefix);
}

/**
 * Applies a tail to a restored keydir, and updates the files' live bytes. Merges reorder records,
 * so the highest sequence number of a key wins and deletions are applied last.
 */
export class ImageTail extends RecordSink implements HintReceiver {
  recordCount = 0;
  readonly #keydir: KeyIndex;
  readonly #corrections: readonly ExpiryCorrection[];
  /** The image reflects all writes up to this sequence number. */
  readonly #imagedSequence: number;
  readonly #imagedSizes = new Map<number, number>();
  /** Includes the files that merges have removed since the image. */
  readonly #usage = new Map<number, { liveBytes: number }>();
  readonly #removedIds = new Set<number>();
  readonly #puts = new RecordQueue();
  readonly #deletions = new RecordQueue();
  readonly #location = createLocation();
  readonly #found = createLocation();
  #coveredBytes = 0;

  constructor(
    keydir: KeyIndex,
    imaged: readonly ImagedFile[],
    files: readonly DataFile[],
    corrections: readonly ExpiryCorrection[] = [],
  ) {
    super();
    this.#keydir = keydir;
    this.#corrections = corrections;
    this.#imagedSequence = keydir.highestSequence;
    for (const file of files) this.#usage.set(file.id, file);
    for (const { id, size, liveBytes, minSequence, hintedBytes } of imaged) {
      const file = this.#usage.get(id);
      if (file === undefined) this.#removedIds.add(id);
      this.#usage.set(id, Object.assign(file ?? {}, { liveBytes, minSequence, hintedBytes }));
      this.#imagedSizes.set(id, size);
    }
  }

  /** Starts the next file, once the previous one is applied. @returns where its tail begins */
  begin({ id }: DataFile): number {
    this.#location.fileId = id;
    this.#coveredBytes = this.#imagedSizes.get(id) ?? DATA_HEADER_BYTES;
    return this.#coveredBytes;
  }

  load(file: DataFile, record: LoadedRecord, key: KeySlice): void {
    if (record.position >= this.#coveredBytes) this.loadCopy(file, record, key);
  }

  loadCopy(file: DataFile, record: LoadedRecord, key: KeySlice): void {
    this.recordCount += 1;
    if (this.note(file, record, record.recordSize) === undefined) return;
    (record.flags & TOMBSTONE ? this.#deletions : this.#puts).push(record, key);
  }

  applying(): Generator<void> {
    return this.#drain(this.#puts, this.#put);
  }

  *finishing(): Generator<void> {
    yield* this.#drain(this.#deletions, this.#delete);
    // A key that still refers to a removed file had expired, or was dropped with its tombstone.
    const hasStaleKeys = [...this.#removedIds].some((id) => this.#usage.get(id)?.liveBytes !== 0);
    if (hasStaleKeys && this.#keydir.image) yield* this.#keydir.image.dropKeysIn(this.#removedIds);
  }

  *#drain(
    queue: RecordQueue,
    apply: (record: LoadedRecord, key: KeySlice) => void,
  ): Generator<void> {
    while (queue.length > 0) {
      queue.shift(apply);
      if (queue.length % RECORDS_PER_STEP !== 0) continue;
      // Update the key order at each step. Doing it for thousands of keys at once would load as
      // many leaves without yielding.
      this.#keydir.image?.settle();
      yield;
    }
  }

  readonly #put = (record: LoadedRecord, key: KeySlice): void => {
    const { sequence } = record;
    const keydir = this.#keydir;
    const location = this.#location;
    const found = this.#found;
    // A merge may have copied a record that was deleted before the image was saved.
    if (sequence <= this.#imagedSequence && !keydir.has(key)) return;
    location.position = record.position;
    location.size = record.recordSize;
    location.sequence = sequence;
    location.expiresAt = correctedExpiry(this.#corrections, sequence, record.expiresAt);
    if (keydir.set(key, location, found) === "location") {
      if (found.sequence > sequence) return void keydir.set(key, found);
      this.#count(found.fileId, -found.size);
    }
    this.#count(location.fileId, location.size);
  };

  readonly #delete = ({ sequence }: LoadedRecord, key: KeySlice): void => {
    const found = this.#found;
    if (!this.#keydir.get(key, found) || found.sequence > sequence) return;
    this.#keydir.delete(key, sequence);
    this.#count(found.fileId, -found.size);
  };

  #count(fileId: number, bytes: number): void {
    (this.#usage.get(fileId) as { liveBytes: number }).liveBytes += bytes;
  }
}
