/**
 * Saves the index while the store is in use, so that opening after a crash replays only a tail.
 *
 * 1. Between two rounds of writes, the tables are frozen and a sync of the active file begins.
 * 2. The frozen tables are written to a temporary file.
 * 3. After the sync, a manifest names both the old and the new image.
 * 4. The new image replaces the old one.
 *
 * So a crash at any point leaves a valid image, and no image refers to records that can be lost.
 *
 * An *image* is a file with a copy of the in-memory index's tables. Its *tail* consists of the records
 * written after it. To *freeze* the tables is to take a copy-on-write snapshot of them.
 */

import { type FileHandle, waitFor, yieldToEventLoop } from "@titan/platform";
import type { DataFile } from "../../files/data-file.js";
import { DATA_HEADER_BYTES } from "../../files/format/data-file-header.js";
import type { ImageHeader } from "../../files/format/image-format.js";
import type { Manifest } from "../../files/format/manifest.js";
import { withProgress } from "../../files/manifest-store.js";
import type { ImagedIndex } from "../../index/key-index.js";
import type { FrozenTables } from "../../index/tables/frozen-tables.js";
import { TableWriter } from "../../index/tables/table-image.js";
import type { OpenReport } from "../../model/stats.js";
import type { StoreParts } from "../store-parts.js";
import type { WriteQueue } from "../write/write-queue.js";
import { type ImageSubject, subjectOf, writeImage } from "./image-writer.js";
import type { IndexImageFile } from "./index-image-file.js";

const MIB = 1024 * 1024;
/** Scanning this many bytes takes about as long as replaying one record. */
const BYTES_PER_RECORD = 2048;
/** A busy store saves once the tail has one record for this many bytes of index: about four keys. */
const INDEX_BYTES_PER_RECORD = 320;
/** A tail that is shorter by this factor is saved if the store is idle, or opening has replayed it. */
const IDLE_FACTOR = 8;
/** A store is idle after this many checks without a write. */
const IDLE_CHECKS = 2;
/** Limits the average rate at which images are written. */
const BYTES_PER_CHECK = 8 * MIB;
/**
 * The copy-on-write copies made during a save may use a quarter of the index's memory, but at least
 * this much. Writes wait once half of that limit is used.
 */
const MIN_COPY_LIMIT_BYTES = 32 * MIB;
/** A save needs free space for this many images, so that it does not cause a write to fail. */
const FREE_IMAGES = 4;
const MAX_BACKOFF_CHECKS = 64;
/** An index is shrunk on request if deleted keys take this share of it, and this many bytes. */
const SHRINK = { share: 0.25, bytes: MIB };
/**
 * How long a checkpoint waits for a merge to finish moving keys. After that, it is made without an
 * image.
 */
const MERGE_WAIT = { pauseMs: 5, pauses: 200 };

/** Writes a frozen index to a file. It fails if too many writes have happened since. */
export type ImageCopy = (handle: FileHandle) => Promise<ImageHeader>;

interface SaverParts extends StoreParts {
  readonly image: IndexImageFile;
  readonly report: OpenReport;
}

interface Capture {
  readonly subject: ImageSubject;
  readonly tables: TableWriter;
  readonly frozen: FrozenTables;
  readonly maxCopiedBytes: number;
  readonly tail: number;
  readonly keys: number;
  /** Never rejects: a failed sync poisons the store. */
  readonly synced: Promise<void>;
}

/**
 * Returns a factor from 0.75 to 1.25 for the save threshold, so that equally loaded stores, such as
 * shards, do not all save at once.
 */
function spreadOf({ storeId }: Manifest): number {
  return 0.75 + Number.parseInt(storeId.slice(0, 2), 16) / 512;
}

export class ImageSaver {
  readonly #parts: SaverParts;
  readonly #queue: WriteQueue;
  /** The cost of replaying the current tail after a crash, measured in records. */
  #tail = 0;
  /** The part of the tail that opening has replayed. */
  #replayed: number;
  #imagedKeys: number;
  #checks = 0;
  #idleChecks = 0;
  #backoffChecks = 0;
  #cancelTimer: (() => void) | undefined;
  #saving: Promise<void> | undefined;
  #capture: Capture | undefined;
  #hasCaptured = false;
  #isLent = false;
  #isClosing = false;
  #owesShrink = false;
  #isStopped: boolean;

  constructor(parts: SaverParts, queue: WriteQueue) {
    this.#parts = parts;
    this.#queue = queue;
    this.#imagedKeys = parts.keydir.size;
    this.#isStopped =
      !parts.options.indexImage || parts.options.readOnly !== false || !parts.keydir.image;
    const { recordsScanned, hintEntriesLoaded } = parts.report;
    this.#replayed = parts.image.replayedRecords ?? recordsScanned + hintEntriesLoaded;
    this.noteAppend(this.#replayed, 0);
  }

  noteAppend(records: number, bytes: number): void {
    this.#tail += records + bytes / BYTES_PER_RECORD;
    this.#idleChecks = 0;
    if (this.#cancelTimer === undefined) this.#schedule(records);
  }

  /** Counts the keys that a merge has moved or dropped, since opening has to do the same. */
  noteMerge(created: DataFile | undefined): void {
    const { keydir, files } = this.#parts;
    const movedShare = (created?.liveBytes ?? 0) / Math.max(1, files.totals().liveBytes);
    const dropped = Math.max(0, this.#imagedKeys - keydir.size);
    this.#imagedKeys -= dropped;
    this.noteAppend(keydir.size * movedShare + dropped, 0);
  }

  /**
   * Discards the images saved since opening, because their expiry times were corrected.
   * @returns the change to make in the manifest that records the correction
   */
  invalidate(): Partial<Manifest> {
    if (!this.#hasCaptured) return {};
    this.#release();
    void this.#parts.image.remove();
    this.noteAppend(this.#parts.keydir.size, 0);
    return { imageCrc: undefined, nextImageCrc: undefined };
  }

  /**
   * Suspends the store's own saves while a checkpoint runs, since the index supports only one
   * frozen view at a time.
   * @param use may call `freeze` once, between two batches of writes and with the log synced
   */
  async lend<Result>(
    use: (freeze: () => ImageCopy | undefined) => Promise<Result>,
  ): Promise<Result> {
    while (this.#saving !== undefined) {
      if (!this.#isLent) this.#release();
      await this.#saving;
    }
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#isLent = true;
    const used = this.#awaitWholeIndex().then(() => use(() => this.#freezeForCopy()));
    const end = (): void => {
      this.#release();
      this.#isLent = false;
      this.#saving = undefined;
      this.#schedule();
    };
    this.#saving = used.then(end, end);
    return used;
  }

  /**
   * Releases the memory of deleted keys, which also makes later images smaller. If a scan or a
   * save prevents that, each following save tries again.
   * @returns undefined if too few keys were deleted
   */
  shrinkIndex(): Promise<void> | undefined {
    const { keydir } = this.#parts;
    if (keydir.image?.freeVersions() === true)
      return yieldToEventLoop().then(() => (this.#mayChange ? this.shrinkIndex() : undefined));
    const savedBytes = keydir.image?.savedBytes() ?? 0;
    const vacantBytes = savedBytes - keydir.usedBytes;
    this.#owesShrink = vacantBytes >= Math.max(SHRINK.bytes, SHRINK.share * savedBytes);
    if (!this.#owesShrink) return undefined;
    return keydir.image && this.#shrink(keydir.image);
  }

  get #mayChange(): boolean {
    return !this.#isClosing && !this.#parts.health.isPoisoned;
  }

  async #shrink(index: ImagedIndex): Promise<void> {
    await this.#parts.image.readAll();
    const steps = index.sweep();
    while (this.#mayChange && steps.next().done !== true) await yieldToEventLoop();
    if (this.#mayChange) this.#owesShrink = !index.shrink();
  }

  /** Cancels the save in flight. Never rejects. */
  async stop(): Promise<void> {
    this.#isClosing = true;
    this.#isStopped = true;
    this.#cancelTimer?.();
    this.#release();
    await this.#saving;
  }

  /** @param pendingKeys the number of keys that may be written but not yet indexed */
  #schedule(pendingKeys = 0): void {
    const { options, keydir, image, health } = this.#parts;
    if (this.#tail * IDLE_FACTOR < options.imageTailRecords) return;
    if (keydir.size + pendingKeys < options.minImagedKeys && image.crc === undefined) return;
    if (this.#isStopped || this.#saving !== undefined || health.isPoisoned) return;
    this.#cancelTimer = options.clock.schedule(options.imageCheckMs, () => {
      this.#cancelTimer = undefined;
      this.#check();
    });
  }

  #check(): void {
    const { options, keydir, image } = this.#parts;
    if (keydir.image === undefined) return;
    if (keydir.size < options.minImagedKeys) {
      if (image.crc !== undefined) void image.remove();
      return;
    }
    const bytes = keydir.image.savedBytes();
    const spread = spreadOf(this.#parts.manifest.current);
    const dueTail = Math.max(options.imageTailRecords, (spread * bytes) / INDEX_BYTES_PER_RECORD);
    this.#checks += 1;
    this.#idleChecks += 1;
    // The next write starts the timer again.
    if (this.#tail * IDLE_FACTOR < dueTail) return;
    // One crash is often followed by another, which should not replay the same records.
    const wasReplayed = this.#replayed * IDLE_FACTOR >= dueTail;
    const isDue = this.#tail >= dueTail || this.#idleChecks > IDLE_CHECKS || wasReplayed;
    if (!isDue || this.#checks < bytes / BYTES_PER_CHECK + this.#backoffChecks) {
      return this.#schedule();
    }
    this.#saving = this.#save(keydir.image)
      .catch(() => {
        // The old image stays valid. A failure that endangers data has poisoned the store.
        this.#backoffChecks = Math.min(MAX_BACKOFF_CHECKS, 2 * this.#backoffChecks + 1);
      })
      .finally(() => {
        this.#release();
        this.#saving = undefined;
        this.#schedule();
      });
  }

  async #save(index: ImagedIndex): Promise<void> {
    const { image, log, keydir } = this.#parts;
    await log.disk.refresh();
    if (log.disk.freeBytes < FREE_IMAGES * keydir.allocatedBytes) {
      this.#checks = 0;
      throw new Error("there is too little free space for an index image");
    }
    await image.readAll();
    if (this.#owesShrink) await this.shrinkIndex();
    const capture = await this.#queue.exclusively(async () => this.#freeze(index));
    if (capture === undefined) return;
    this.#checks = 0;
    try {
      await image.replace(
        (handle) => {
          const steps = writeImage(handle, capture.subject, capture.tables, capture.frozen);
          return this.#runSteps(steps, capture);
        },
        (header) => this.#register(header, capture),
      );
    } finally {
      await capture.synced;
    }
    this.#tail -= capture.tail;
    this.#replayed = 0;
    this.#imagedKeys = capture.keys;
    this.#backoffChecks = 0;
  }

  async #awaitWholeIndex(): Promise<void> {
    const { image, options } = this.#parts;
    if (this.#isStopped) return;
    await image.readAll();
    for (let pause = 0; pause < MERGE_WAIT.pauses && this.#isMovingKeys; pause++) {
      await waitFor(options.clock, MERGE_WAIT.pauseMs, undefined, undefined, true);
    }
  }

  #freezeForCopy(): ImageCopy | undefined {
    const { keydir, log } = this.#parts;
    const capture = keydir.image && this.#freeze(keydir.image);
    if (capture === undefined) return undefined;
    // A checkpoint has no hint for the active file.
    const files = capture.subject.files.map((file) =>
      file.id === log.file.id ? { ...file, hintedBytes: DATA_HEADER_BYTES } : file,
    );
    const subject = { ...capture.subject, files };
    return (handle) =>
      this.#runSteps(writeImage(handle, subject, capture.tables, capture.frozen), capture);
  }

  /**
   * Whether a merge is repointing keys to its output file. An image taken then would list that file
   * but lack some of its keys.
   */
  get #isMovingKeys(): boolean {
    const { manifest, files } = this.#parts;
    const listed = new Set(manifest.current.files.map(({ id }) => id));
    return files.list().some(({ id }) => !listed.has(id));
  }

  #freeze(index: ImagedIndex): Capture | undefined {
    const { health, keydir, log } = this.#parts;
    if (this.#isStopped || health.isPoisoned || this.#isMovingKeys) return undefined;
    const subject = subjectOf(this.#parts);
    const tables = new TableWriter();
    const maxCopiedBytes = Math.max(MIN_COPY_LIMIT_BYTES, keydir.allocatedBytes / 4);
    const frozen = index.freeze(tables, maxCopiedBytes);
    const synced = log.syncInBackground();
    const counts = { maxCopiedBytes, tail: this.#tail, keys: keydir.size };
    this.#hasCaptured = true;
    this.#capture = { subject, tables, frozen, synced, ...counts };
    return this.#capture;
  }

  async #runSteps(
    steps: AsyncGenerator<void, ImageHeader>,
    { frozen, maxCopiedBytes }: Capture,
  ): Promise<ImageHeader> {
    const isBehind = (): boolean => frozen.copiedBytes > maxCopiedBytes / 2;
    const catchUp = async (): Promise<IteratorResult<void, ImageHeader>> => {
      let step = await steps.next();
      while (step.done !== true && isBehind()) step = await steps.next();
      return step;
    };
    for (;;) {
      const step = await (isBehind() ? this.#queue.exclusively(catchUp) : steps.next());
      if (step.done === true) return step.value;
    }
  }

  async #register({ contentsCrc }: ImageHeader, capture: Capture): Promise<void> {
    const { manifest, time, log, image, keydir } = this.#parts;
    keydir.image?.thaw();
    await capture.synced;
    if (this.#capture !== capture) throw new Error("the save was cancelled");
    const sizes = new Map(capture.subject.files.map(({ id, size }) => [id, size]));
    await manifest.replace((current) => ({
      ...withProgress(current, time, log),
      imageCrc: image.crc,
      nextImageCrc: contentsCrc,
      files: current.files.map((file) => {
        return { ...file, durableBytes: Math.max(file.durableBytes, sizes.get(file.id) ?? 0) };
      }),
    }));
  }

  #release(): void {
    this.#capture = undefined;
    this.#parts.keydir.image?.thaw();
  }
}
