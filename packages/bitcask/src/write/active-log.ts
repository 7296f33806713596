/**
 * The end of the log: where records are appended, synced, and where a full file gives way to a new one.
 * One caller at a time (the write queue).
 *
 * A rotation syncs the old file, creates the new one, and takes effect when the manifest names it:
 * records only ever go to a file that a durable manifest names.
 */
import { reasonOf } from "@titan/platform";
import type { KeyRing } from "../encryption/key-ring.js";
import { BitcaskError } from "../errors.js";
import { DataFile, dataFileName } from "../files/data-file.js";
import { DiskRoom, type DiskRoomDependencies } from "../files/disk-room.js";
import { withRotation, withTime } from "../files/store-files.js";
import { DATA_HEADER_BYTES, encodeDataFileHeader } from "../format/data-file-header.js";
import type { Health } from "../health.js";
import type { FileHandle, Random } from "../ports.js";
import { isOutOfSpace, isShortage, toBitcaskError } from "../system/io-errors.js";
import type { StoreTime } from "../time/store-time.js";
import { FileReserve } from "./file-reserve.js";
import type { RecordBuffer } from "./record-buffer.js";

/** Bytes that the active file grows by between two looks at the disk, at least. */
const LEAST_LOOK_BYTES = 256 * 1024;

export interface ActiveLogDependencies extends DiskRoomDependencies {
  readonly random: Random;
  readonly health: Health;
  readonly time: StoreTime;
  readonly keys: KeyRing;
}

export type NextSync = "none" | "blocking" | "pooled";

export class ActiveLog {
  readonly #dependencies: ActiveLogDependencies;
  #activeFile: DataFile | undefined;
  /** Of the next record. Sequence numbers of refused writes are used again. */
  #nextSequence: number;
  #nextFileId: number;
  readonly #reserve: FileReserve;
  /** Of the first record that was sealed last. */
  #sealedSequence = 0;
  /** Size at which it is time to look how much room the disk has. */
  #nextLookAt = LEAST_LOOK_BYTES;
  readonly disk: DiskRoom;
  syncCount = 0;
  /** Told of written records, for as long as it returns true. */
  onAppend: ((recordCount: number, bytes: number) => boolean) | undefined;
  /** Whether the active file had better give way although it has room. */
  isWornOut: () => boolean = () => false;
  /** Told when something found no room on the disk. */
  onFull: (() => void) | undefined;
  /** Told after a rotation, with the file that was sealed. */
  onSealed: ((file: DataFile) => void) | undefined;

  constructor(
    dependencies: ActiveLogDependencies,
    state: {
      readonly active: DataFile | undefined;
      readonly nextSequence: number;
      readonly nextFileId: number;
    },
  ) {
    this.#dependencies = dependencies;
    this.#reserve = new FileReserve(dependencies.dataFileMaxBytes);
    this.disk = new DiskRoom(dependencies, () => this.file.size);
    this.#activeFile = state.active;
    this.#nextSequence = state.nextSequence;
    this.#nextFileId = state.nextFileId;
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
    return this.hasRecords && (isCrowded || size + bytes > this.#dependencies.dataFileMaxBytes);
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
      throw this.#poison("BITCASK_WRITE_FAILED", "cut", error);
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
    const { files, manifest, time } = this.#dependencies;
    const before = this.#activeFile;
    this.disk.crowdedAt = Number.POSITIVE_INFINITY;
    if (before !== undefined) await this.trim();
    const created = await manifest.spare.spend(() => this.#createFile());
    try {
      await manifest.replace((current) => ({
        ...withTime(current, time),
        nextFileId: Math.max(this.#nextFileId, current.nextFileId),
        nextSequence: this.#nextSequence,
        files: withRotation(current.files, before, created),
      }));
    } catch (error) {
      // Poisoned: the manifest on disk may name the new file, so it stays.
      if (this.#dependencies.health.isPoisoned) {
        await created.handle?.close();
      } else {
        await this.#discard(created);
      }
      throw error;
    }
    // Not before: what counts as sealed may be merged away, and a rotation that fails leaves the
    // old file in use.
    if (before !== undefined) before.isSealed = true;
    time.markRecorded(manifest.current.timeFloorMs);
    files.add(created);
    this.#activeFile = created;
    this.#nextLookAt = LEAST_LOOK_BYTES;
    await this.disk.look();
    if (before !== undefined) this.onSealed?.(before);
  }

  get #handle(): FileHandle {
    return this.#dependencies.files.handleOf(this.file);
  }

  #advance(bytes: number, recordCount: number): void {
    const { file } = this;
    if (file.minSequence > this.#nextSequence) file.minSequence = this.#nextSequence;
    file.size += bytes;
    this.#nextSequence += recordCount;
    if (file.size >= this.#nextLookAt) {
      this.#nextLookAt = file.size + Math.max(LEAST_LOOK_BYTES, this.disk.bytesUntilLook);
      void this.disk.look();
    }
    if (this.onAppend?.(recordCount, bytes) === false) this.onAppend = undefined;
  }

  async #createFile(): Promise<DataFile> {
    const { fileSystem, directory, random, manifest, time, keys } = this.#dependencies;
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
      throw this.#refusalOrPoison(error, path);
    }
    try {
      await file.handle.sync();
    } catch (error) {
      await this.#discard(file);
      throw this.#poison("BITCASK_SYNC_FAILED", "sync", error, path);
    }
    return file;
  }

  /** Drops a file that no manifest names. What is left of it, the next open removes. */
  async #discard(file: DataFile): Promise<void> {
    await file.handle?.close().catch(() => undefined);
    await this.#dependencies.fileSystem.unlink(file.path).catch(() => undefined);
  }

  #refusalOrPoison(error: unknown, path: string): BitcaskError {
    if (!isShortage(error)) return this.#poison("BITCASK_WRITE_FAILED", "create", error, path);
    return toBitcaskError(error, {
      action: "create",
      file: path,
      otherwise: "BITCASK_WRITE_FAILED",
      outcome: "not-applied",
    });
  }

  #writeFailure(error: unknown): BitcaskError {
    if (!isShortage(error)) return this.#poison("BITCASK_WRITE_FAILED", "write to", error);
    return toBitcaskError(error, {
      action: "write to",
      file: this.file.path,
      otherwise: "BITCASK_WRITE_FAILED",
      outcome: "not-applied",
    });
  }

  /**
   * A network share may find only now that it has no room. What was synced before stays, and of the rest
   * nobody has been told: it is taken back, and cut off by {@link ActiveLog.undoAppend}.
   */
  #syncFailure(error: unknown, from?: number): BitcaskError {
    const { file } = this;
    if (!isOutOfSpace(error) || from !== file.durableSize) {
      return this.#poison("BITCASK_SYNC_FAILED", "sync", error);
    }
    file.size = from;
    this.#nextSequence = this.#sealedSequence;
    return this.#writeFailure(error);
  }

  #poison(
    code: "BITCASK_SYNC_FAILED" | "BITCASK_WRITE_FAILED",
    action: string,
    cause: unknown,
    file = this.file.path,
  ): BitcaskError {
    const reason = reasonOf(cause);
    const message = `cannot ${action} ${file}: ${reason}`;
    return this.#dependencies.health.poison(
      new BitcaskError({ code, message, file, cause, outcome: "unknown" }),
    );
  }
}
