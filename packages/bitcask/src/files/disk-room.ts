/** What the room on the disk means for the log: how large its files may be, and what is kept for merging them. */
import { BitcaskError, isBitcaskError } from "../errors.js";
import { isOutOfSpace } from "../system/io-errors.js";
import type { LogParts } from "../write/active-log.js";
import { mergeableFileBytes } from "./spare-space.js";

/** Smaller files are not worth a file of their own. */
const LEAST_CROWDED_BYTES = 512 * 1024;
/** On a disk with plenty of room the steps between two looks double, up to this size. */
const ROOMY_STEP_BYTES = 16 * 1024 * 1024;

export class DiskRoom {
  readonly #parts: LogParts;
  readonly #activeBytes: () => number;
  /** Size at which the active file gives way, although it might grow on. */
  crowdedAt: number = Number.POSITIVE_INFINITY;
  /** A look at the disk; never rejects. */
  #looking: Promise<void> = Promise.resolve();
  /** Size of a full file on this disk: `dataFileMaxBytes` at most. */
  fileBytes: number;
  /** As of the last look. */
  freeBytes: number = Number.POSITIVE_INFINITY;

  constructor(parts: LogParts, activeBytes: () => number) {
    this.#parts = parts;
    this.#activeBytes = activeBytes;
    this.fileBytes = parts.options.dataFileMaxBytes;
  }

  /** Writes deletions with their part of the space that is kept. `work` must leave no trace when it finds none. */
  async spendOnDeletions(work: () => Promise<void>): Promise<void> {
    const { files, manifest } = this.#parts;
    try {
      await manifest.spare.spend(work, manifest.spare.keptForMerging(files.list()));
    } catch (error) {
      if (!isBitcaskError(error) || !isOutOfSpace(error)) throw error;
      // Else puts would take what was given up in vain.
      await this.look();
      const { code, file, cause, outcome } = error;
      const message = `${error.message} (or await merge() and delete again, fewer keys at once)`;
      throw new BitcaskError({ code, file, cause, outcome, message });
    }
  }

  /**
   * Keeps some space on the disk, and says how large files may be there. A merge needs room for what it copies:
   * so each file fits into what will be kept, and takes a third of what is left at most, which others may want.
   */
  look(): Promise<void> {
    const { directory, files, manifest, options } = this.#parts;
    const { fileSystem, minSpareBytes, dataFileMaxBytes } = options;
    const look = async (): Promise<void> => {
      const free = await fileSystem.freeBytes(directory).catch(() => Number.POSITIVE_INFINITY);
      this.freeBytes = free;
      const store = files.totalBytes;
      this.fileBytes = Math.min(dataFileMaxBytes, mergeableFileBytes(store + free));
      const third = Math.max(LEAST_CROWDED_BYTES, (this.#activeBytes() + free) / 3);
      this.crowdedAt = Math.min(third, mergeableFileBytes(store + free));
      await manifest.spare.refill({ store, free, file: this.fileBytes }, minSpareBytes);
    };
    this.#looking = this.#looking.then(look).catch(() => undefined);
    return this.#looking;
  }

  /** Resolves when nothing goes on in the background. */
  settle(): Promise<void> {
    return this.#looking;
  }

  /** How much the active file may grow before the next look, which costs writers system calls. */
  get bytesUntilLook(): number {
    const bytes = this.#activeBytes();
    const isRoomy =
      this.crowdedAt >= Math.max(ROOMY_STEP_BYTES, this.#parts.options.dataFileMaxBytes);
    return Math.max(bytes / 8, isRoomy ? Math.min(bytes, ROOMY_STEP_BYTES) : 0);
  }

  /** Whether files are kept smaller still for want of space. */
  get isCrowded(): boolean {
    return this.crowdedAt < this.fileBytes;
  }
}
