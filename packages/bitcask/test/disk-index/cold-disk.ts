import { type FileHandle, yieldToEventLoop } from "@titan/platform";
import type { StoreFixture } from "../behaviour/store-fixture.js";

/**
 * Gives a fixture a page cache. A blocking read of bytes that were neither read nor written since
 * the last `evict` takes a millisecond.
 */
export class ColdDisk {
  /** Reads that missed the page cache since the last `evict`. */
  blockingReads = 0;
  pooledReads = 0;
  readonly #cached = new Set<string>();
  #elapsedMs = 0;

  constructor({ fileSystem, clock }: StoreFixture) {
    const monotonicMs = clock.monotonicMs.bind(clock);
    clock.monotonicMs = () => monotonicMs() + this.#elapsedMs;
    const open = fileSystem.open.bind(fileSystem);
    const openSync = fileSystem.openSync.bind(fileSystem);
    fileSystem.open = async (path, mode) => this.#watch(path, await open(path, mode));
    fileSystem.openSync = (path, mode) => this.#watch(path, openSync(path, mode));
  }

  evict(): void {
    this.#cached.clear();
    this.blockingReads = 0;
    this.pooledReads = 0;
  }

  #watch(path: string, handle: FileHandle): FileHandle {
    const read = handle.read.bind(handle);
    const readSync = handle.readSync.bind(handle);
    const write = handle.write.bind(handle);
    handle.read = async (into, position) => {
      await yieldToEventLoop();
      if (this.#touch(path, position, into.length)) this.pooledReads += 1;
      return read(into, position);
    };
    handle.readSync = (into, position, from = 0, to = into.length) => {
      if (this.#touch(path, position, to - from)) {
        this.blockingReads += 1;
        this.#elapsedMs += 1;
      }
      return readSync(into, position, from, to);
    };
    handle.write = (chunk, position) => {
      this.#touch(path, position, chunk.length);
      return write(chunk, position);
    };
    return handle;
  }

  /** @returns whether any of the bytes were cold */
  #touch(path: string, position: number, bytes: number): boolean {
    const before = this.#cached.size;
    for (let at = position >> 6; at <= (position + bytes - 1) >> 6; at++)
      this.#cached.add(`${path}:${at}`);
    return this.#cached.size > before;
  }
}
