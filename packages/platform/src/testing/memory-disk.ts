import type { FileStat } from "../ports.js";
import type { CrashChoice, CrashDecision } from "./crash-choice.js";
import { DirectoryTree } from "./directory-tree.js";
import { FileSystemError } from "./fault-plan.js";
import { MemoryFile } from "./memory-file.js";

/**
 * The contents of a `MemoryFileSystem`, with a list of the possible outcomes of a power cut, so
 * that a test can try them all. Calls fail with a {@link FileSystemError}.
 */
export class MemoryDisk {
  private tree = new DirectoryTree({
    createFile: (inode) => this.createFile(inode),
    createError: (code, path, detail) => new FileSystemError(code, path, detail),
  });

  /** @internal */
  protected createFile(inode: number): MemoryFile {
    return new MemoryFile(inode);
  }

  file(path: string): MemoryFile {
    return this.tree.file(path);
  }

  create(path: string): MemoryFile {
    return this.tree.create(path);
  }

  stat(path: string): FileStat | undefined {
    return this.tree.stat(path);
  }

  list(path: string): readonly string[] {
    return this.tree.list(path);
  }

  makeDirectory(path: string): void {
    this.tree.makeDirectory(path);
  }

  removeDirectory(path: string): void {
    this.tree.removeDirectory(path);
  }

  rename(from: string, to: string): void {
    this.tree.rename(from, to);
  }

  link(existing: string, created: string): void {
    this.tree.link(existing, created);
  }

  unlink(path: string): void {
    this.tree.unlink(path);
  }

  syncDirectory(path: string): void {
    this.tree.syncDirectory(path);
    // Files that are still open take space.
    this.tree.dropUnreferenced((file) => file.openHandles > 0);
  }

  /** The bytes in all files that have a name or an open handle. */
  usedBytes(): number {
    const named = new Set(this.tree.paths().values());
    let bytes = 0;
    for (const file of this.tree.files.values()) {
      if (named.has(file) || file.openHandles > 0) bytes += file.size;
    }
    return bytes;
  }

  /** The paths of all files, sorted. */
  paths(): readonly string[] {
    return [...this.tree.paths().keys()].sort();
  }

  /** An independent copy. */
  clone(): MemoryDisk {
    const twin = new MemoryDisk();
    twin.tree = this.tree.clone((file) => file.clone());
    return twin;
  }

  /**
   * Lists the undecided outcomes of a power cut at this moment. The order is fixed: changes of
   * names first, and then file by file.
   */
  crashDecisions(): readonly CrashDecision[] {
    const names = this.tree.unsynced.map(({ label }) => ({ label, options: 2 }));
    const referenced = this.tree.referenced();
    const files = [...this.tree.files.values()].filter(({ inode }) => referenced.has(inode));
    return [...names, ...files.flatMap(decisionsOf)];
  }

  /**
   * The disk that the next boot finds.
   * @param choice one number for each of {@link MemoryDisk.crashDecisions}; 0 loses the effect, the
   *   highest keeps all of it
   */
  crash(choice: CrashChoice): MemoryDisk {
    let next = this.tree.unsynced.length;
    const take = (): number => choice[next++] ?? 0;
    const survivor = new MemoryDisk();
    survivor.tree = this.tree.clone((file) => {
      const size = file.sizeCandidates().length > 1 ? take() : 0;
      return file.survive({ size, sectors: file.dirtySectors().map(take) });
    });
    survivor.tree.cutPower((index) => (choice[index] ?? 0) > 0);
    return survivor;
  }
}

function decisionsOf(file: MemoryFile): CrashDecision[] {
  const size = { label: `size of inode ${file.inode}`, options: file.sizeCandidates().length };
  const sectors = file.dirtySectors().map((sector) => ({
    label: `sector ${sector} of inode ${file.inode}`,
    options: file.versionCount(sector) + 1,
  }));
  return size.options > 1 ? [size, ...sectors] : sectors;
}
