/**
 * Appends to the active data file, syncs it, and *rotates* it when it is full. The write queue
 * ensures that there is one caller at a time.
 *
 * For example, if a write does not fit into file 7, the log syncs that file, creates file 8, and
 * stores a manifest that names both. Only then does file 8 receive records, so recovery finds every
 * record through the manifest.
 */

import { type FileHandle, findDisplacement } from "@titan/platform";
import { DataFile, dataFileName } from "../../files/data-file.js";
import { DATA_HEADER_BYTES, encodeDataFileHeader } from "../../files/format/data-file-header.js";
import type { LogParts } from "../../files/log-parts.js";
import { withFiles, withProgress } from "../../files/manifest-store.js";
import { DiskRoom } from "../../files/spare-space.js";
import type { BitcaskError } from "../../model/errors.js";
import { isOutOfSpace, isShortage, writeFailure } from "../../model/system/io-errors.js";
import type { RecordBuffer } from "./record-buffer.js";

/** The least growth of the active file between two checks of the free space. */
const MIN_REFRESH_BYTES = 256 * 1024;

export type NextSync = "none" | "blocking" | "pooled";

export class ActiveLog {
  readonly #parts: LogParts;
  #activeFile: DataFile | undefined;
  /** The sequence number of the next record. Those of refused writes are used again. */
  #nextSequence: number;
  #nextFileId: number;
  readonly #reserve: FileReserve;
  /** The sequence number that the latest `seal` began with. */
  #sealedSequence = 0;
  /** The size of the active file at which the free space is checked next. */
  #nextRefreshAt = MIN_REFRESH_BYTES;
  /**
   * The background sync in progress. Other syncs wait for it, because if two syncs run
   * concurrently, a failure may be reported to only one.
   */
  #backgroundSync: Promise<void> | undefined;
  readonly disk: DiskRoom;
  syncCount = 0;
  /** Called before each append. */
  onSeal: (() => void) | undefined;
  /** Called after each append. */
  onAppend: ((recordCount: number, bytes: number) => void) | undefined;
  /** Whether the active file should be rotated although it has room. */
  hasMuchGarbage: () => boolean = () => false;
  /** Called when a write has found the disk full. */
  onFull: (() => void) | undefined;
  /** Called after a rotation, with the file that was sealed. */
  onSealed: ((file: DataFile) => void) | undefined;

  constructor(
    parts: LogParts,
    active: DataFile | undefined,
    nextSequence: number,
    nextFileId: number,
  ) {
    this.#parts = parts;
    this.#reserve = new FileReserve(parts.options.dataFileMaxBytes);
    this.disk = new DiskRoom(parts, () => this.file.size);
    this.#activeFile = active;
    this.#nextSequence = nextSequence;
    this.#nextFileId = nextFileId;
  }

  /** The file that takes writes. */
  get file(): DataFile {
    if (this.#activeFile === undefined) throw new Error("assertion: the log has not been started");
    return this.#activeFile;
  }

  /** Lowest sequence number that the next record can get. */
  get upcomingSequence(): number {
    return this.#nextSequence;
  }

  /** Returns an ID that no data file has had before. */
  takeFileId(): number {
    return this.#nextFileId++;
  }

  get upcomingFileId(): number {
    return this.#nextFileId;
  }

  /** The number of bytes that still fit into the active file. */
  get room(): number {
    return this.disk.fileBytes - this.file.size;
  }

  /** Whether `bytes` more need a rotation first. An empty file takes a write of any size. */
  isTooFullFor(bytes: number): boolean {
    const { size } = this.file;
    const isCrowded = size >= this.disk.crowdedAt;
    return this.hasRecords && (isCrowded || size + bytes > this.#parts.options.dataFileMaxBytes);
  }

  get hasRecords(): boolean {
    return this.file.size > DATA_HEADER_BYTES;
  }

  get hasUnsynced(): boolean {
    return this.file.durableSize < this.file.size;
  }

  /** Numbers and checksums the records in `[from, to)`. @returns how many there are */
  seal(records: RecordBuffer, from: number, to: number): number {
    this.onSeal?.();
    this.#sealedSequence = this.#nextSequence;
    return records.seal(from, to, this.#nextSequence, this.file);
  }

  /**
   * Appends sealed records, blocking.
   * @param sync the kind of sync that follows at once
   * @throws BitcaskError
   */
  appendSync(records: Uint8Array, recordCount: number, sync: NextSync): void {
    const { file } = this;
    const handle = this.#handle;
    const end = file.size + records.length;
    try {
      handle.writeSync(records, file.size, sync === "blocking" && end <= file.reservedSize);
      if (sync !== "none" && this.#reserve.isWanted(file, records.length, end)) {
        this.#reserve.extend(file, handle, end);
      }
    } catch (error) {
      throw this.#writeFailure(error);
    }
    this.#advance(records.length, recordCount);
  }

  /** Appends sealed records. @throws BitcaskError */
  async append(records: Uint8Array, recordCount: number): Promise<void> {
    const { file } = this;
    try {
      await this.#handle.write(records, file.size);
    } catch (error) {
      throw this.#writeFailure(error);
    }
    this.#advance(records.length, recordCount);
  }

  /**
   * Makes everything appended so far durable, blocking.
   * @param from where the unacknowledged records begin, those of the latest `seal`
   * @throws BitcaskError
   */
  syncSync(from?: number): void {
    const { file } = this;
    if (file.durableSize === file.size) return;
    try {
      this.#handle.syncSync();
    } catch (error) {
      throw this.#syncFailure(error, from);
    }
    file.durableSize = file.size;
    this.syncCount += 1;
  }

  /** As {@link ActiveLog.syncSync}, without blocking. */
  async sync(from?: number): Promise<void> {
    if (this.#backgroundSync !== undefined) await this.#backgroundSync;
    const { file } = this;
    const { size } = file;
    if (file.durableSize === size) return;
    try {
      await this.#handle.sync();
    } catch (error) {
      throw this.#syncFailure(error, from);
    }
    file.durableSize = size;
    this.syncCount += 1;
  }

  /** Syncs while appends continue. Never rejects: a failure poisons the store. */
  syncInBackground(): Promise<void> {
    this.#backgroundSync = this.sync().then(() => {
      this.#backgroundSync = undefined;
    });
    return this.#backgroundSync.catch(() => undefined);
  }

  /** While true, {@link ActiveLog.syncSync} must not be called. */
  get isSyncing(): boolean {
    return this.#backgroundSync !== undefined;
  }

  /**
   * Truncates the file after an append failed for lack of resources (see {@link isShortage}).
   * @throws BitcaskError if that fails too. The store is then poisoned, which makes all later calls
   *   fail.
   */
  async undoAppend(): Promise<void> {
    await this.#truncate();
    this.onFull?.();
  }

  /** Cuts off the preallocated zeros, and syncs. */
  async trim(): Promise<void> {
    const { file } = this;
    if (file.reservedSize > file.size) await this.#truncate();
    else await this.sync();
  }

  /** @throws BitcaskError the poisoning error */
  async #truncate(): Promise<void> {
    if (this.#backgroundSync !== undefined) await this.#backgroundSync;
    const { file } = this;
    try {
      await this.#handle.truncate(file.size);
    } catch (error) {
      throw this.#parts.health.poisonByIo("BITCASK_WRITE_FAILED", "cut", file.path, error);
    }
    // Until the truncation is durable, a crash could bring pieces of refused records back.
    try {
      await this.#handle.sync();
    } catch (error) {
      throw this.#syncFailure(error);
    }
    file.durableSize = file.size;
    file.reservedSize = 0;
  }

  /**
   * Begins a new file and seals the one before, durably.
   * @throws BitcaskError `BITCASK_DISK_FULL`, `BITCASK_TOO_MANY_FILES` when nothing has changed;
   *   after any other failure the store is poisoned
   */
  async rotate(): Promise<void> {
    const { files, manifest, time } = this.#parts;
    const before = this.#activeFile;
    this.disk.crowdedAt = Number.POSITIVE_INFINITY;
    if (before !== undefined) await this.trim();
    const created = await manifest.spare.spend(() => this.#createFile());
    try {
      await manifest.replace((current) => ({
        ...withProgress(current, time, this),
        files: withFiles(current.files, before ? [before, created] : [created], before),
      }));
    } catch (error) {
      // If the store is poisoned, the manifest on disk may already list the new file, so keep it.
      if (this.#parts.health.isPoisoned) await created.handle?.close().catch(() => undefined);
      else await this.#discard(created);
      throw error;
    }
    // Only now is the old file sealed: a sealed file may be merged away, and a failed rotation
    // leaves the old file in use.
    if (before !== undefined) before.isSealed = true;
    time.markRecorded(manifest.current.timeFloorMs);
    files.add(created);
    this.#activeFile = created;
    this.#nextRefreshAt = MIN_REFRESH_BYTES;
    await this.disk.refresh();
    if (before !== undefined) this.onSealed?.(before);
  }

  get #handle(): FileHandle {
    return this.#parts.files.handleOf(this.file);
  }

  #advance(bytes: number, recordCount: number): void {
    const { file } = this;
    if (file.minSequence > this.#nextSequence) file.minSequence = this.#nextSequence;
    file.size += bytes;
    this.#nextSequence += recordCount;
    if (file.size >= this.#nextRefreshAt) {
      this.#nextRefreshAt = file.size + Math.max(MIN_REFRESH_BYTES, this.disk.bytesUntilRefresh);
      void this.disk.refresh();
    }
    this.onAppend?.(recordCount, bytes);
  }

  async #createFile(): Promise<DataFile> {
    const { options, directory, manifest, time, keys } = this.#parts;
    const { fileSystem, random } = options;
    const id = this.takeFileId();
    const path = fileSystem.join(directory, dataFileName(id));
    const salt = random.nextInt(2 ** 32);
    const { storeId } = manifest.current;
    const cipher = keys.cipherOfNew({ fileId: id, salt, storeId });
    const identity = { id, path, salt, isMerged: false, cipher, size: DATA_HEADER_BYTES };
    const file = new DataFile(identity);
    const createdAtMs = time.now();
    const header = { fileId: id, storeId, salt, isMerged: false, createdAtMs };
    try {
      file.handle = await fileSystem.open(path, "create-exclusive");
      await file.handle.write(encodeDataFileHeader(header, cipher), 0);
    } catch (error) {
      await this.#discard(file);
      throw this.#writeFailure(error, "create", path);
    }
    try {
      await file.handle.sync();
    } catch (error) {
      await this.#discard(file);
      throw this.#parts.health.poisonByIo("BITCASK_SYNC_FAILED", "sync", path, error);
    }
    return file;
  }

  /** Removes a file that no manifest names. If that fails, the next opening removes it. */
  async #discard(file: DataFile): Promise<void> {
    await file.handle?.close().catch(() => undefined);
    await this.#parts.options.fileSystem.unlink(file.path).catch(() => undefined);
  }

  /** A shortage of space or descriptors refuses the write; any other failure poisons the store. */
  #writeFailure(error: unknown, action = "write to", path = this.file.path): BitcaskError {
    if (isShortage(error)) return writeFailure(error, action, path, "not-applied");
    // A missing file gives the same error code whether a write or a sync detects it.
    const code = findDisplacement(error) ? "BITCASK_SYNC_FAILED" : "BITCASK_WRITE_FAILED";
    return this.#parts.health.poisonByIo(code, action, path, error);
  }

  /**
   * A network share may report a full disk only at the sync. If all earlier records were synced,
   * the unacknowledged ones are refused, and {@link ActiveLog.undoAppend} cuts them off.
   */
  #syncFailure(error: unknown, from?: number): BitcaskError {
    const { file } = this;
    if (!isOutOfSpace(error) || from !== file.durableSize) {
      return this.#parts.health.poisonByIo("BITCASK_SYNC_FAILED", "sync", file.path, error);
    }
    file.size = from;
    this.#nextSequence = this.#sealedSequence;
    return this.#writeFailure(error);
  }
}

/**
 * Preallocation does not speed up the sync of a larger *round* (a batch of records appended
 * together).
 */
const MAX_ROUND_BYTES = 96 * 1024;
/**
 * The preallocation equals the file's size, within these bounds, so that a small store stays small.
 */
const MIN_RESERVE_BYTES = 16 * 1024;
const MAX_RESERVE_BYTES = 512 * 1024;
/** After the disk was full, this many bytes are written before the next attempt. */
const BYTES_AFTER_SHORTAGE = 1024 * 1024;

let zeros: Uint8Array | undefined;

/**
 * Preallocates zeros after the end of the log. An fdatasync within allocated blocks need not write
 * the file's size and block list, which makes a small durable write a third cheaper. The zeros that
 * are left are cut off when the file is sealed or the store is closed.
 */
class FileReserve {
  readonly #dataFileMaxBytes: number;
  #shortOfSpace: { readonly file: DataFile; readonly size: number } | undefined;

  constructor(dataFileMaxBytes: number) {
    this.#dataFileMaxBytes = dataFileMaxBytes;
  }

  /** Whether a round that ends at `end` and is synced at once should write zeros after itself. */
  isWanted(file: DataFile, roundBytes: number, end: number): boolean {
    if (roundBytes > MAX_ROUND_BYTES || end <= file.reservedSize) return false;
    const shortOfSpace = this.#shortOfSpace;
    if (shortOfSpace?.file !== file) return true;
    return end >= shortOfSpace.size + BYTES_AFTER_SHORTAGE;
  }

  /**
   * Writes zeros from `end` on. A full disk is ignored, since the round itself has been written.
   * @throws the operating system's error for any other failure
   */
  extend(file: DataFile, handle: FileHandle, end: number): void {
    const bytes = Math.min(
      Math.max(MIN_RESERVE_BYTES, Math.min(end, MAX_RESERVE_BYTES)),
      this.#dataFileMaxBytes - end,
    );
    if (bytes <= 0) return;
    zeros ??= new Uint8Array(MAX_RESERVE_BYTES);
    // The size is set first, because a write that fails may have written some zeros.
    file.reservedSize = end + bytes;
    try {
      handle.writeSync(zeros.subarray(0, bytes), end);
      this.#shortOfSpace = undefined;
    } catch (error) {
      if (!isShortage(error)) throw error;
      this.#shortOfSpace = { file, size: end };
    }
  }
}
