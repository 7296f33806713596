/**
 * The disk behind this package's `MemoryFileSystem`. It wraps the shared disk model, and lets a
 * `choose` function decide which data survives a power cut or a failed sync.
 */
import {
  type Choose,
  DirectoryTree,
  type FailedSyncPages,
  SECTOR_BYTES,
  MemoryFile as SharedFile,
} from "@titan/platform/testing";
import type { FileStat } from "../wal/ports.js";

/** A failure with a POSIX code, as operating systems report it. */
export class DiskError extends Error {
  override readonly name: string = "DiskError";
  readonly code: string;

  constructor(code: string, path: string) {
    super(`${code}: ${path}`);
    this.code = code;
  }
}

/** Calls fail with a {@link DiskError}. Directories are never moved or removed. */
export class MemoryDisk {
  readonly #tree = new DirectoryTree({
    createFile: (inode) => new DiskFile(inode),
    createError: (code, path) => new DiskError(code, path),
  });

  /** The bytes in all files that have a name. */
  get usedBytes(): number {
    return [...new Set(this.#tree.paths().values())].reduce((sum, file) => sum + file.size, 0);
  }

  file(path: string): MemoryFile {
    return this.#tree.file(path);
  }

  create(path: string): MemoryFile {
    return this.#tree.create(path);
  }

  stat(path: string): FileStat | undefined {
    const found = this.#tree.stat(path);
    return found && { kind: found.kind, size: found.size };
  }

  list(directory: string): string[] {
    return this.#tree.list(directory);
  }

  makeDirectory(path: string): void {
    this.#tree.makeDirectory(path);
  }

  rename(from: string, to: string): void {
    this.file(from);
    this.#tree.rename(from, to);
  }

  link(existing: string, created: string): void {
    this.#tree.link(existing, created);
  }

  unlink(path: string): void {
    this.#tree.unlink(path);
  }

  syncDirectory(directory: string): void {
    this.#tree.syncDirectory(directory);
    this.#tree.dropUnreferenced();
  }

  /**
   * Simulates a power cut, in which `choose` decides which data survives.
   * @returns whether any data was unsynced, and so could be lost
   */
  cutPower(choose: Choose): boolean {
    const files = [...this.#tree.referenced().values()];
    const isDirty = this.#tree.unsynced.length > 0 || files.some((file) => file.isDirty);
    for (const file of files) file.cutPower(choose);
    this.#tree.cutPower(() => choose(2) === 1);
    return isDirty;
  }
}

/** What users see of a file. The rest of the platform's class is not part of this package's API. */
export type MemoryFile = Pick<
  DiskFile,
  "size" | "isDirty" | "read" | "write" | "beginSync" | "endSync" | "failSync" | "rot" | "cutPower"
>;

export class DiskFile extends SharedFile {
  /** @returns the number of the last write that a sync which begins now covers */
  beginSync(): number {
    return this.ordinal;
  }

  endSync(through: number): void {
    this.sync(through);
  }

  /** Ends a sync with a failure; `choose` says which sectors it has written. */
  override failSync(through: number | FailedSyncPages, choose: Choose = () => 0): void {
    if (typeof through === "number") this.failSyncBySector(through, choose);
    else super.failSync(through);
  }

  /** Flips a bit, unless it is past the end or in a dirty sector. @returns whether it did */
  rot(position: number, bit: number): boolean {
    const isClean = this.versionCount(Math.floor(position / SECTOR_BYTES)) === 0;
    if (!isClean || position >= this.size) return false;
    this.flipBit(position, bit);
    return true;
  }

  cutPower(choose: Choose): void {
    this.replaceWith(this.surviveByChance(choose));
  }
}
