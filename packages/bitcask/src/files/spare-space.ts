/**
 * Reserves disk space in a filler file, the *spare* file, so that a store on a full disk can still take
 * its lock, write its manifest, delete keys and merge (compact) data files. When the disk is full, the
 * file is truncated a little at a time, since other programs may take the freed space. It is refilled
 * when there is room.
 *
 * A deletion appends a record, and only a merge frees space. So deletions may not use the part of the
 * reserve that a merge needs, and data files are kept small enough to be merged within the reserve.
 */

import { closeAfter, type FileHandle, type FileSystem } from "@titan/platform";
import { BitcaskError, isBitcaskError } from "../model/errors.js";
import { isOutOfSpace } from "../model/system/io-errors.js";
import { IMAGE_NAME } from "./format/image-format.js";
import type { LogParts } from "./log-parts.js";

export const SPARE_NAME = "spare";

/** The spare space is this share of the store's bytes, up to MOST_BYTES. */
const SHARE = 1 / 16;
const MOST_BYTES = 2 * 1024 * 1024;
/**
 * If fewer than this many data files fit in the free space, the reserve may grow to half this many
 * files.
 */
const FEW_FILES = 4;
/**
 * Room for index compaction is reserved while this many more data files still fit. The margin is
 * large because a file of tiny values can need four times its size.
 */
const INDEX_MARGIN_FILES = 3 * FEW_FILES;
/** The share of the spare space that one data file may take when the store has filled its disk. */
const FILE_SHARE = 1 / 3;
const LEAST_FILE_BYTES = 64 * 1024;
/** The share of the spare space that may be held back from deletions. */
const MERGE_SHARE = 3 / 4;
/** Enough for the lock, the header of a new file and a manifest. */
const BOOKKEEPING_BYTES = 24 * 1024;
/** A spare file smaller than one block would free nothing. */
const LEAST_BYTES = 4096;
/** The first piece that is given up, enough for a manifest. Each further one is twice as large. */
const FIRST_PIECE_BYTES = 8 * 1024;
/** Enough for the flushes of a disk index during one merge step. */
const MAX_INDEX_BYTES = 128 * 1024 * 1024;
const CHUNK_BYTES = 256 * 1024;
/** However full the disk is, a data file may grow to this size. */
const LEAST_CROWDED_BYTES = 512 * 1024;
/** With plenty of room, the steps between two checks of free space double up to this size. */
const ROOMY_STEP_BYTES = 16 * 1024 * 1024;

/** Size of the data files that can still be merged when a store has taken all of `diskBytes`. */
function mergeableFileBytes(diskBytes: number): number {
  return Math.max(LEAST_FILE_BYTES, Math.floor(diskBytes * SHARE * FILE_SHARE));
}

export class SpareSpace {
  readonly #fileSystem: FileSystem;
  readonly #path: string;
  readonly #imagePath: string;
  /** Bytes that the next merge on a full disk needs. They are kept whatever the store's size. */
  needed = 0;
  /** Additional bytes for a disk index, which a merge must flush before it frees any space. */
  indexBytes = 0;
  /**
   * The part of `indexBytes` that a merge's output file must not use, so that the index can still
   * flush.
   */
  keptFromMerges = 0;
  /** The space that a disk index needs to compact. It is reserved once the disk is nearly full. */
  compactionBytes: () => number = () => 0;
  /** Whether the spare file is smaller than it should be, for lack of room. */
  isShort = false;
  /** The size of the spare file when there is room. */
  #share = 0;
  /**
   * The largest size that the spare file has had while the disk is nearly full. Holding back more
   * than that would block all deletions.
   */
  #peak = 0;
  /** The upper bound of `#share`. It does not fall while the disk is nearly full. */
  #most = MOST_BYTES;
  /** The latest change of the file; changes run one at a time. Never rejects. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(fileSystem: FileSystem, directory: string) {
    this.#fileSystem = fileSystem;
    this.#path = fileSystem.join(directory, SPARE_NAME);
    this.#imagePath = fileSystem.join(directory, IMAGE_NAME);
  }

  get hasCompactionRoom(): boolean {
    return this.#peak > 0;
  }

  /**
   * Runs `work`. While it fails on a full disk, releases more of the spare space and retries.
   * @param keptBytes the bytes that must not be released
   * @param neededBytes the amount to release first, for work that is expensive to repeat
   */
  async spend<T>(work: () => Promise<T>, keptBytes = 0, neededBytes = 0): Promise<T> {
    for (let piece = Math.max(FIRST_PIECE_BYTES, neededBytes); ; piece *= 2) {
      try {
        return await work();
      } catch (error) {
        if (!isOutOfSpace(error)) throw error;
        if (!(await this.#inTurn(() => this.#giveUp(piece, keptBytes)))) throw error;
      }
    }
  }

  /** The most bytes that {@link SpareSpace.spend} could release for the output of a merge. */
  async releasableBytes(): Promise<number> {
    const spare = Math.max(0, (await this.#size()) - this.keptFromMerges);
    return spare + (await this.#size(this.#imagePath));
  }

  /**
   * Returns the reserve that deletions must not use: enough to merge the largest file that the
   * reserve can handle.
   */
  keptForMerging(files: readonly { readonly liveBytes: number }[]): number {
    const needs = files.map(({ liveBytes }) => liveBytes + BOOKKEEPING_BYTES);
    const possible = needs.filter((bytes) => bytes <= this.#share * MERGE_SHARE);
    return (
      this.indexBytes + possible.reduce((most, bytes) => Math.max(most, bytes), BOOKKEEPING_BYTES)
    );
  }

  /**
   * Grows or shrinks the spare file to fit the store, as far as there is room. Never fails.
   * @param leastBytes enough to open and close the store
   */
  refill(
    bytes: Readonly<Record<"store" | "file" | "free", number>>,
    leastBytes: number,
    hasDiskIndex = false,
  ): Promise<void> {
    return this.#inTurn(async () => {
      this.#most = await this.#mostBeside(bytes.free, FEW_FILES * bytes.file);
      this.#share = Math.min(this.#most, Math.max(leastBytes, Math.floor(bytes.store * SHARE)));
      const forFlush = hasDiskIndex ? Math.min(this.#share, MAX_INDEX_BYTES) : 0;
      const basic = Math.max(this.#share, this.needed) + forFlush;
      const compaction = this.compactionBytes();
      const extra = bytes.free < compaction + INDEX_MARGIN_FILES * bytes.file ? compaction : 0;
      this.isShort = await this.#fill(basic + extra).then(() => false, isOutOfSpace);
      this.#peak = extra === 0 ? 0 : Math.max(this.#peak, await this.#size());
      const forCompaction = Math.min(extra, Math.max(0, this.#peak - basic));
      this.indexBytes = forFlush + forCompaction;
      this.keptFromMerges = Math.max(forFlush, forCompaction);
    });
  }

  /**
   * Returns the upper bound of the reserve. It grows by at most half of the free space, since
   * writes and other programs need the rest.
   */
  async #mostBeside(free: number, few: number): Promise<number> {
    if (free >= few || few / 2 <= MOST_BYTES) return MOST_BYTES;
    const kept = await this.#size();
    const affordable = Math.max(kept, Math.floor((kept + free) / 2));
    return Math.max(this.#most, Math.min(few / 2, affordable));
  }

  async #size(path = this.#path): Promise<number> {
    return (await this.#fileSystem.stat(path).catch(() => undefined))?.size ?? 0;
  }

  #inTurn<T>(change: () => Promise<T>): Promise<T> {
    const turn = this.#last.then(change);
    this.#last = turn.catch(() => undefined);
    return turn;
  }

  /** Releases reserved space. @returns false if there is nothing left to release */
  async #giveUp(bytes: number, keptBytes: number): Promise<boolean> {
    const size = (await this.#fileSystem.stat(this.#path))?.size ?? 0;
    this.isShort = true;
    const left = Math.max(keptBytes, size - bytes);
    if (left > 0 && left < size) {
      await this.#change((handle) => handle.truncate(left));
      return true;
    }
    // Removing the image of the index only makes the next opening slower.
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
    await closeAfter(handle, () => work(handle));
  }
}

/**
 * Generates pseudo-random filler. Zeros would take no space on a compressing file system (ZFS,
 * btrfs).
 */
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

/** Derives from the free space how large data files may be, and keeps the spare space filled. */
export class DiskRoom {
  readonly #parts: LogParts;
  readonly #activeBytes: () => number;
  /** The size at which the active file is sealed early because the disk is nearly full. */
  crowdedAt: number = Number.POSITIVE_INFINITY;
  /** The latest check of the free space. Never rejects. */
  #refreshing: Promise<void> = Promise.resolve();
  /** Size of a full file on this disk: `dataFileMaxBytes` at most. */
  fileBytes: number;
  /** The free space on the disk at the last check. */
  freeBytes: number = Number.POSITIVE_INFINITY;

  constructor(parts: LogParts, activeBytes: () => number) {
    this.#parts = parts;
    this.#activeBytes = activeBytes;
    this.fileBytes = parts.options.dataFileMaxBytes;
  }

  /**
   * Runs `work`, which writes deletions, and lets it use their part of the spare space. If `work`
   * fails, it must leave nothing behind.
   */
  async spendOnDeletions(work: () => Promise<void>): Promise<void> {
    const { files, manifest } = this.#parts;
    try {
      await manifest.spare.spend(work, manifest.spare.keptForMerging(files.list()));
    } catch (error) {
      if (!isBitcaskError(error) || !isOutOfSpace(error)) throw error;
      // Refill the spare file, or puts would use the space that was released for the failed
      // deletion.
      await this.refresh();
      const { code, file, cause, outcome } = error;
      const message = `${error.message} (or await merge() and delete again, fewer keys at once)`;
      throw new BitcaskError({ code, file, cause, outcome, message });
    }
  }

  /**
   * Checks the free space, sets the size of files and refills the spare file. A merge needs room
   * for its copy, so a file fits into the spare space and takes at most a third of what is free.
   */
  refresh(): Promise<void> {
    const { files, manifest, options } = this.#parts;
    const { minSpareBytes, dataFileMaxBytes } = options;
    const check = async (): Promise<void> => {
      const free = await this.measureFree();
      this.freeBytes = free;
      // With small values, a disk index and its reserve take more of the disk than the data does.
      const runs = manifest.current.indexState?.layout.flat(2) ?? [];
      const runBytes = runs.reduce((sum, run) => sum + run.bytes, 0);
      const store = files.totalBytes + runBytes + manifest.spare.indexBytes;
      this.fileBytes = Math.min(dataFileMaxBytes, mergeableFileBytes(store + free));
      const third = Math.max(LEAST_CROWDED_BYTES, (this.#activeBytes() + free) / 3);
      this.crowdedAt = Math.min(third, mergeableFileBytes(store + free));
      const bytes = { store, free, file: this.fileBytes };
      await manifest.spare.refill(bytes, minSpareBytes, manifest.current.index === "disk");
    };
    this.#refreshing = this.#refreshing.then(check).catch(() => undefined);
    return this.#refreshing;
  }

  /** The bytes that can be written now. It is `Infinity` if the file system does not tell. */
  measureFree(): Promise<number> {
    const { directory, options } = this.#parts;
    return options.fileSystem.freeBytes(directory).catch(() => Number.POSITIVE_INFINITY);
  }

  /** Resolves when the check in progress has ended. */
  settle(): Promise<void> {
    return this.#refreshing;
  }

  /** How much the active file may grow before the next check, which costs system calls. */
  get bytesUntilRefresh(): number {
    const bytes = this.#activeBytes();
    const isRoomy =
      this.crowdedAt >= Math.max(ROOMY_STEP_BYTES, this.#parts.options.dataFileMaxBytes);
    return Math.max(bytes / 8, isRoomy ? Math.min(bytes, ROOMY_STEP_BYTES) : 0);
  }

  /** Whether files are sealed early for lack of space. */
  get isCrowded(): boolean {
    return this.crowdedAt < this.fileBytes;
  }
}
