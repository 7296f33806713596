/**
 * The end of the log: where records are appended, synced, and where a full file gives way to a new one.
 * One caller at a time (the write queue).
 *
 * A rotation syncs the old file, creates the new one, and takes effect when the manifest names it:
 * records only ever go to a file that a durable manifest names.
 */
import type { KeyRing } from "../encryption/key-ring.js";
import type { BitcaskError } from "../errors.js";
import { DataFile, dataFileName } from "../files/data-file.js";
import type { FileSet } from "../files/file-set.js";
import { writeFailure } from "../files/io-failures.js";
import { type ManifestStore, withFiles, withProgress } from "../files/manifest-store.js";
import { DiskRoom } from "../files/spare-space.js";
import { DATA_HEADER_BYTES, encodeDataFileHeader } from "../format/data-file-header.js";
import type { Health } from "../health.js";
import type { ResolvedOptions } from "../options.js";
import type { FileHandle } from "../ports.js";
import { isOutOfSpace, isShortage } from "../system/io-errors.js";
import type { StoreTime } from "../time/store-time.js";
import type { RecordBuffer } from "./record-buffer.js";

/** Bytes that the active file grows by between two looks at the disk, at least. */
const MIN_REFRESH_BYTES = 256 * 1024;

/** The parts of a store that its log needs. */
export interface LogParts {
  readonly directory: string;
  readonly options: ResolvedOptions;
  readonly files: FileSet;
  readonly manifest: ManifestStore;
  readonly health: Health;
  readonly time: StoreTime;
  readonly keys: KeyRing;
}

export type NextSync = "none" | "blocking" | "pooled";

export class ActiveLog {
  readonly #parts: LogParts;
  #activeFile: DataFile | undefined;
  /** Of the next record. Sequence numbers of refused writes are used again. */
  #nextSequence: number;
  #nextFileId: number;
  readonly #reserve: FileReserve;
  /** Of the first record that was sealed last. */
  #sealedSequence = 0;
  /** Size at which it is time to look how much room the disk has. */
  #nextRefreshAt = MIN_REFRESH_BYTES;
  readonly disk: DiskRoom;
  syncCount = 0;
  /** Told of written records, for as long as it returns true. */
  onAppend: ((recordCount: number, bytes: number) => boolean) | undefined;
  /** Whether the active file had better give way although it has room. */
  hasMuchGarbage: () => boolean = () => false;
  /** Told when something found no room on the disk. */
  onFull: (() => void) | undefined;
  /** Told after a rotation, with the file that was sealed. */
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
    if (this.#activeFile === undefined) throw new Error("assertion: the log has not been begun");
    return this.#activeFile;
  }

  /** Lowest sequence number that the next record can get. */
  get upcomingSequence(): number {
    return this.#nextSequence;
  }

  /** Id for a new data file, never given before. */
  takeFileId(): number {
    return this.#nextFileId++;
  }

  get upcomingFileId(): number {
    return this.#nextFileId;
  }

  /** Bytes that the active file may still take. */
  get room(): number {
    return this.disk.fileBytes - this.file.size;
  }

  /** Whether the active file must give way before so many bytes. A fresh one takes anything, once. */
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

  /**
   * Numbers and checksums the records in `[from, to)` for the next append.
   * @returns how many there are
   */
  seal(records: RecordBuffer, from: number, to: number): number {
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
   * @param from where the records begin that nobody has been told of yet: those that were sealed last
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

  /**
   * Restores the file after a failed append that {@link isShortage} explains.
   * @throws BitcaskError when that fails too; the store is then poisoned
   */
  async undoAppend(): Promise<void> {
    await this.#cut();
    this.onFull?.();
  }

  /** Cuts off what was reserved ahead, and syncs: the file then is what its size says. */
  async trim(): Promise<void> {
    const { file } = this;
    if (file.reservedSize > file.size) await this.#cut();
    else await this.sync();
  }

  /** @throws BitcaskError the poisoning error */
  async #cut(): Promise<void> {
    const { file } = this;
    try {
      await this.#handle.truncate(file.size);
    } catch (error) {
      throw this.#parts.health.poisonByIo("BITCASK_WRITE_FAILED", "cut", file.path, error);
    }
    // Until the cut is durable, a crash could bring pieces of refused records back.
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
      // Poisoned: the manifest on disk may name the new file, so it stays.
      if (this.#parts.health.isPoisoned) await created.handle?.close();
      else await this.#discard(created);
      throw error;
    }
    // Not before: what counts as sealed may be merged away, and a rotation that fails leaves the
    // old file in use.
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
    if (this.onAppend?.(recordCount, bytes) === false) this.onAppend = undefined;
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

  /** Drops a file that no manifest names. What is left of it, the next open removes. */
  async #discard(file: DataFile): Promise<void> {
    await file.handle?.close().catch(() => undefined);
    await this.#parts.options.fileSystem.unlink(file.path).catch(() => undefined);
  }

  /** A shortage of space or descriptors refuses the write; any other failure poisons the store. */
  #writeFailure(error: unknown, action = "write to", path = this.file.path): BitcaskError {
    if (isShortage(error)) return writeFailure(error, action, path, "not-applied");
    return this.#parts.health.poisonByIo("BITCASK_WRITE_FAILED", action, path, error);
  }

  /**
   * A network share may find only now that it has no room. What was synced before stays, and of the rest
   * nobody has been told: it is taken back, and cut off by {@link ActiveLog.undoAppend}.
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

/** Larger groups take as long to sync without. */
const MAX_GROUP_BYTES = 96 * 1024;
/** A reserve is as large as the file, within these bounds: a small store stays small. */
const LEAST_BYTES = 16 * 1024;
const MOST_BYTES = 512 * 1024;
/** After the disk was full, so many bytes are written before the next attempt. */
const BYTES_AFTER_SHORTAGE = 1024 * 1024;

let zeros: Uint8Array | undefined;

/**
 * Zeros ahead of the log's end. An fdatasync of bytes that lie in blocks the file has already need not
 * write the file's size and block list, which makes a small durable write a third cheaper. The zeros
 * are written by the groups themselves, some ahead each time; what is left of them is cut off when the
 * file is sealed or the store closed.
 */
class FileReserve {
  readonly #dataFileMaxBytes: number;
  #shortOfSpace: { readonly file: DataFile; readonly size: number } | undefined;

  constructor(dataFileMaxBytes: number) {
    this.#dataFileMaxBytes = dataFileMaxBytes;
  }

  /** Whether a group that ends at `end` and is synced at once should write zeros behind itself. */
  isWanted(file: DataFile, groupBytes: number, end: number): boolean {
    if (groupBytes > MAX_GROUP_BYTES || end <= file.reservedSize) return false;
    const shortOfSpace = this.#shortOfSpace;
    if (shortOfSpace?.file !== file) return true;
    return end >= shortOfSpace.size + BYTES_AFTER_SHORTAGE;
  }

  /**
   * Writes zeros from `end` on. Want of space is no failure: the group itself is written.
   * @throws the operating system's error, for any other reason
   */
  extend(file: DataFile, handle: FileHandle, end: number): void {
    const bytes = Math.min(
      Math.max(LEAST_BYTES, Math.min(end, MOST_BYTES)),
      this.#dataFileMaxBytes - end,
    );
    if (bytes <= 0) return;
    zeros ??= new Uint8Array(MOST_BYTES);
    // Before it is tried: a failure may have written some.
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
