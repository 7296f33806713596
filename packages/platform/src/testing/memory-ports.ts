/** The ports of a store in memory. Its disk cannot crash, and so keeps no history of writes. */
import type { FileSystem, ProcessTable } from "../ports.js";
import { FakeMachine } from "./fake-process-table.js";
import { MemoryDisk } from "./memory-disk.js";
import { MemoryFile } from "./memory-file.js";
import { MemoryFileSystem } from "./memory-file-system.js";

const PAGE_BYTES = 16 * 1024;

export interface MemoryPorts {
  readonly fileSystem: FileSystem;
  readonly processes: ProcessTable;
  /** Frees the contents of all files, even if something still refers to them. */
  readonly clear: () => void;
}

/** Pages are changed in place. One that was never written reads as zeros. */
class PagedFile extends MemoryFile {
  readonly #pages: Uint8Array[] = [];
  #size = 0;

  override get size(): number {
    return this.#size;
  }

  override read(into: Uint8Array, position: number): number {
    const count = Math.max(0, Math.min(into.length, this.#size - position));
    this.#visit(position, count, (part, at) => into.set(part, at));
    return count;
  }

  override write(chunk: Uint8Array, position: number): void {
    this.#visit(position, chunk.length, (part, at) =>
      part.set(chunk.subarray(at, at + part.length)),
    );
    if (chunk.length > 0) this.#size = Math.max(this.#size, position + chunk.length);
  }

  override truncate(size: number): void {
    this.#pages.length = Math.ceil(size / PAGE_BYTES);
    this.#pages[Math.floor(size / PAGE_BYTES)]?.fill(0, size % PAGE_BYTES);
    this.#size = size;
  }

  #visit(position: number, count: number, use: (part: Uint8Array, at: number) => void): void {
    for (let at = 0; at < count;) {
      const index = Math.floor((position + at) / PAGE_BYTES);
      const start = (position + at) % PAGE_BYTES;
      const page = (this.#pages[index] ??= new Uint8Array(PAGE_BYTES));
      const part = page.subarray(start, start + count - at);
      use(part, at);
      at += part.length;
    }
  }
}

class PagedDisk extends MemoryDisk {
  protected override createFile(inode: number): MemoryFile {
    return new PagedFile(inode);
  }

  /**
   * Syncs the directory after each unlink, because only a sync frees the memory of a file without a
   * name.
   */
  override unlink(path: string): void {
    super.unlink(path);
    this.syncDirectory(`${path}/..`);
  }
}

/** @param defer lets the event loop turn in each asynchronous call, as it does for a real disk */
export function createMemoryPorts(defer: () => Promise<void>): MemoryPorts {
  const disk = new PagedDisk();
  return {
    fileSystem: new MemoryFileSystem({ defer }, disk),
    processes: new FakeMachine().start(1),
    clear() {
      for (const path of disk.paths()) disk.file(path).truncate(0);
    },
  };
}
