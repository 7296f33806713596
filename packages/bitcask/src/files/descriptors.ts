/**
 * Keeps a store within `maxOpenFiles` by counting every file that it opens. Read-only data files
 * and runs (the files of a disk index) stay open until their descriptor is needed for another file.
 */
import {
  type FileHandle,
  type FileSystem,
  isOutOfDescriptors,
  type OpenMode,
} from "@titan/platform";

/** The store's lock uses two descriptors: the directory and a socket. */
const LOCK_DESCRIPTORS = 2;
/** Concurrent reads may hold this share, which leaves the rest to flushes, merges and the log. */
const READ_SHARE = 1 / 4;

/** An open file that can be closed and opened again. */
export interface Reopenable {
  /** The tick of its last use, or Infinity while it must stay open. */
  lastUsed(): number;
  /** Closes it, and calls `forget`. */
  close(): void;
}

export class Descriptors {
  /**
   * A wrapper of the file system that counts each opening, and first closes idle files if
   * necessary.
   */
  readonly fileSystem: FileSystem;
  readonly maxOpenFiles: number;
  /** A counter that increases at each use of a file, to find the least recently used one. */
  tick = 0;
  readonly #reopenable = new Set<Reopenable>();
  #count = LOCK_DESCRIPTORS;
  #reads = 0;
  /**
   * A FIFO queue of waiting reads, built from two stacks. Reads are pushed onto `#later` and popped
   * from `#next`.
   */
  #next: (() => void)[] = [];
  #later: (() => void)[] = [];

  constructor(fileSystem: FileSystem, maxOpenFiles: number) {
    this.maxOpenFiles = maxOpenFiles;
    const counting: Partial<FileSystem> = {
      open: async (path, mode) =>
        this.#counted(await this.#open(() => fileSystem.open(path, mode))),
      list: (path) => this.#briefly(() => fileSystem.list(path)),
      syncDirectory: (path) => this.#briefly(() => fileSystem.syncDirectory(path)),
      openSync: (path, mode) => this.#openSync(fileSystem, path, mode),
    };
    this.fileSystem = new Proxy(counting as FileSystem, {
      get(_, name) {
        const owner = Object.hasOwn(counting, name) ? counting : fileSystem;
        const member: unknown = Reflect.get(owner, name);
        return typeof member === "function" ? (member.bind(owner) as unknown) : member;
      },
    });
  }

  offer(file: Reopenable): void {
    this.#reopenable.add(file);
  }

  forget(file: Reopenable): void {
    this.#reopenable.delete(file);
  }

  /** Admits an asynchronous read, which must call `endRead`. @returns a promise if it must wait */
  beginRead(): Promise<void> | undefined {
    if (this.#reads >= Math.max(1, this.maxOpenFiles * READ_SHARE))
      return new Promise((resolve) => this.#later.push(resolve));
    this.#reads += 1;
    return undefined;
  }

  endRead(): void {
    if (this.#next.length === 0) [this.#next, this.#later] = [this.#later.reverse(), this.#next];
    const resume = this.#next.pop();
    if (resume === undefined) this.#reads -= 1;
    else resume();
  }

  /** Runs a call that opens a directory and closes it again. */
  async #briefly<T>(call: () => Promise<T>): Promise<T> {
    const result = await this.#open(call);
    this.#count -= 1;
    return result;
  }

  async #open<T>(open: () => Promise<T>): Promise<T> {
    this.#reserve();
    for (;;) {
      try {
        return await open();
      } catch (error) {
        this.#recoverFrom(error);
      }
    }
  }

  #openSync(fileSystem: FileSystem, path: string, mode: OpenMode): FileHandle {
    this.#reserve();
    for (;;) {
      try {
        return this.#counted(fileSystem.openSync(path, mode));
      } catch (error) {
        this.#recoverFrom(error);
      }
    }
  }

  /**
   * Closes idle files to make room for one more. The limit is exceeded only if no file can be
   * closed.
   */
  #reserve(): void {
    while (this.#count >= this.maxOpenFiles && this.#closeIdlest());
    this.#count += 1;
  }

  /** If the process has no descriptor left, frees one for another attempt. @throws `error` */
  #recoverFrom(error: unknown): void {
    if (isOutOfDescriptors(error) && this.#closeIdlest()) return;
    this.#count -= 1;
    throw error;
  }

  #closeIdlest(): boolean {
    let idlest: Reopenable | undefined;
    let oldest = Infinity;
    for (const file of this.#reopenable) {
      const lastUsed = file.lastUsed();
      if (lastUsed < oldest) [idlest, oldest] = [file, lastUsed];
    }
    idlest?.close();
    return idlest !== undefined;
  }

  #counted(handle: FileHandle): FileHandle {
    const close = handle.close.bind(handle);
    const closeSync = handle.closeSync.bind(handle);
    let isCounted = true;
    const discount = (): void => {
      if (isCounted) this.#count -= 1;
      isCounted = false;
    };
    handle.close = () => close().finally(discount);
    handle.closeSync = () => {
      discount();
      closeSync();
    };
    return handle;
  }
}
