/**
 * Space kept on disk for what makes room there, or lets the owner in: deletions, merges, manifests, locks.
 * It is a file of bytes that mean nothing, beside those of the store. On a full disk it is given up piece
 * by piece, since others may take what is freed, and made again as soon as there is room.
 *
 * Deletions take room and only a merge gives it back. So they leave what a merge needs, and data files
 * are kept so small that this is a part of what is kept.
 */

import { BitcaskError, isBitcaskError } from "../errors.js";
import { IMAGE_NAME } from "../format/image-format.js";
import type { FileHandle, FileSystem } from "../ports.js";
import { isOutOfSpace } from "../system/io-errors.js";
import type { LogParts } from "../write/active-log.js";

export const SPARE_NAME = "spare";

/** Part of the store's bytes that is kept, up to a bound. */
const SHARE = 1 / 16;
const MOST_BYTES = 2 * 1024 * 1024;
/** Once the disk has room for fewer data files than that, the bound is half as many of them. */
const FEW_FILES = 4;
/** Part of what is kept that a data file takes when the store has filled its disk; more, if hints are large. */
const FILE_SHARE = 1 / 3;
const LEAST_FILE_BYTES = 64 * 1024;
/** Part of what is kept that may be held back from deletions. */
const MERGE_SHARE = 3 / 4;
/** For the lock, the head of a new file and a manifest. */
const BOOKKEEPING_BYTES = 24 * 1024;
/** Less than a block would keep nothing. */
const LEAST_BYTES = 4096;
/** What is given up first; then twice as much each time. Two blocks are enough for a manifest. */
const FIRST_PIECE_BYTES = 8 * 1024;
const CHUNK_BYTES = 256 * 1024;
/** However full the disk is, a data file may grow to this size. */
const LEAST_CROWDED_BYTES = 512 * 1024;
/** On a disk with plenty of room, the steps between two checks of free space double up to this size. */
const ROOMY_STEP_BYTES = 16 * 1024 * 1024;

/** Size of the data files that can still be merged when a store has taken all of `diskBytes`. */
function mergeableFileBytes(diskBytes: number): number {
  return Math.max(LEAST_FILE_BYTES, Math.floor(diskBytes * SHARE * FILE_SHARE));
}

export class SpareSpace {
  readonly #fileSystem: FileSystem;
  readonly #path: string;
  readonly #imagePath: string;
  /** Bytes that the next merge on a full disk needs, whatever the store's size: writes must not take them. */
  needed = 0;
  /** Whether less is kept than should be, for want of room. */
  isShort = false;
  /** What a store of this size keeps when there is room. */
  #share = 0;
  /** Bound of the share. It does not fall while the disk is nearly full: what was lent is taken back. */
  #most = MOST_BYTES;
  /** One change at a time; never rejects. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(fileSystem: FileSystem, directory: string) {
    this.#fileSystem = fileSystem;
    this.#path = fileSystem.join(directory, SPARE_NAME);
    this.#imagePath = fileSystem.join(directory, IMAGE_NAME);
  }

  /**
   * Runs `work`, and again after giving up some space for as long as it finds none.
   * @param keptBytes so much is not given up
   * @throws what `work` throws in the end
   */
  async spend<T>(work: () => Promise<T>, keptBytes = 0): Promise<T> {
    for (let piece = FIRST_PIECE_BYTES; ; piece *= 2) {
      try {
        return await work();
      } catch (error) {
        if (!isOutOfSpace(error)) throw error;
        if (!(await this.#inTurn(() => this.#giveUp(piece, keptBytes)))) throw error;
      }
    }
  }

  /** What deletions must leave: room to merge any of these files, but those that are too large anyway. */
  keptForMerging(files: readonly { readonly liveBytes: number }[]): number {
    const needs = files.map(({ liveBytes }) => liveBytes + BOOKKEEPING_BYTES);
    const possible = needs.filter((bytes) => bytes <= this.#share * MERGE_SHARE);
    return possible.reduce((most, bytes) => Math.max(most, bytes), BOOKKEEPING_BYTES);
  }

  /**
   * Keeps as much as a store of this size should have, or as much as there is. Never fails.
   * @param leastBytes enough to open it and to close it
   */
  refill(
    bytes: Readonly<Record<"store" | "file" | "free", number>>,
    leastBytes: number,
  ): Promise<void> {
    return this.#inTurn(async () => {
      this.#most = await this.#mostBeside(bytes.free, FEW_FILES * bytes.file);
      this.#share = Math.min(this.#most, Math.max(leastBytes, Math.floor(bytes.store * SHARE)));
      this.isShort = await this.#fill(Math.max(this.#share, this.needed)).then(
        () => false,
        isOutOfSpace,
      );
    });
  }

  /** Grows by no more than half of the room that there is: writes and other programs need the rest. */
  async #mostBeside(free: number, few: number): Promise<number> {
    if (free >= few || few / 2 <= MOST_BYTES) return MOST_BYTES;
    const kept = (await this.#fileSystem.stat(this.#path).catch(() => undefined))?.size ?? 0;
    const affordable = Math.max(kept, Math.floor((kept + free) / 2));
    return Math.max(this.#most, Math.min(few / 2, affordable));
  }

  #inTurn<T>(change: () => Promise<T>): Promise<T> {
    const turn = this.#last.then(change);
    this.#last = turn.catch(() => undefined);
    return turn;
  }

  /** @returns false when nothing is left that could go */
  async #giveUp(bytes: number, keptBytes: number): Promise<boolean> {
    const size = (await this.#fileSystem.stat(this.#path))?.size ?? 0;
    this.isShort = true;
    const left = Math.max(keptBytes, size - bytes);
    if (left > 0 && left < size) {
      await this.#change((handle) => handle.truncate(left));
      return true;
    }
    // An image of the index costs no more than time at the next opening.
    for (const path of left > 0 ? [this.#imagePath] : [this.#path, this.#imagePath]) {
      if ((await this.#fileSystem.stat(path)) === undefined) continue;
      await this.#fileSystem.unlink(path);
      return true;
    }
    return false;
  }

  async #fill(wanted: number): Promise<void> {
    if (wanted < LEAST_BYTES) return;
    const found = await this.#fileSystem.stat(this.#path);
    const size = found?.size ?? 0;
    if (size > 4 * wanted) return this.#change((handle) => handle.truncate(wanted));
    if (size >= wanted) return;
    if (found === undefined) {
      await (await this.#fileSystem.open(this.#path, "create-exclusive")).close();
    }
    await this.#change(async (handle) => {
      for (let at = size; at < wanted; at += CHUNK_BYTES) {
        await handle.write(noise(at, Math.min(CHUNK_BYTES, wanted - at)), at);
      }
    });
  }

  async #change(work: (handle: FileHandle) => Promise<void>): Promise<void> {
    const handle = await this.#fileSystem.open(this.#path, "read-write");
    try {
      await work(handle);
    } finally {
      await handle.close();
    }
  }
}

/** Zeros would take no space where a file system compresses (ZFS, btrfs). */
function noise(seed: number, bytes: number): Uint8Array {
  const words = new Uint32Array(Math.ceil(bytes / 4));
  let state = seed + 0x9e3779b9;
  for (let index = 0; index < words.length; index++) {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    words[index] = state;
  }
  return new Uint8Array(words.buffer, 0, bytes);
}

/** What the room on the disk means for the log: how large its files may be, and what is kept for merging them. */
/** Derives from the free space how large data files may be, and keeps the spare space filled. */
export class DiskRoom {
  readonly #parts: LogParts;
  readonly #activeBytes: () => number;
  /** Size at which the active file gives way, although it might grow on. */
  crowdedAt: number = Number.POSITIVE_INFINITY;
  /** A look at the disk; never rejects. */
  #refreshing: Promise<void> = Promise.resolve();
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
      await this.refresh();
      const { code, file, cause, outcome } = error;
      const message = `${error.message} (or await merge() and delete again, fewer keys at once)`;
      throw new BitcaskError({ code, file, cause, outcome, message });
    }
  }

  /**
   * Keeps some space on the disk, and says how large files may be there. A merge needs room for what it copies:
   * so each file fits into what will be kept, and takes a third of what is left at most, which others may want.
   */
  refresh(): Promise<void> {
    const { directory, files, manifest, options } = this.#parts;
    const { fileSystem, minSpareBytes, dataFileMaxBytes } = options;
    const check = async (): Promise<void> => {
      const free = await fileSystem.freeBytes(directory).catch(() => Number.POSITIVE_INFINITY);
      this.freeBytes = free;
      const store = files.totalBytes;
      this.fileBytes = Math.min(dataFileMaxBytes, mergeableFileBytes(store + free));
      const third = Math.max(LEAST_CROWDED_BYTES, (this.#activeBytes() + free) / 3);
      this.crowdedAt = Math.min(third, mergeableFileBytes(store + free));
      await manifest.spare.refill({ store, free, file: this.fileBytes }, minSpareBytes);
    };
    this.#refreshing = this.#refreshing.then(check).catch(() => undefined);
    return this.#refreshing;
  }

  /** Resolves when nothing goes on in the background. */
  settle(): Promise<void> {
    return this.#refreshing;
  }

  /** How much the active file may grow before the next look, which costs writers system calls. */
  get bytesUntilRefresh(): number {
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
