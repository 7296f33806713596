/**
 * A simulated machine's disk: the store's in-memory file system with added latency. Its contents
 * outlive processes.
 */
import { MemoryDisk, MemoryFileSystem, type Operation } from "@titan/bitcask/testing";
import type { TestRandom } from "./test-random.js";

const SIZE_BYTES = 1e12;

class Mount extends MemoryFileSystem {
  override async freeBytes(path: string): Promise<number> {
    return Math.min(SIZE_BYTES, await super.freeBytes(path));
  }
}

export class Disk {
  /** The longest time that a sync takes. */
  syncMs = 2;
  /** A fixed time that each sync takes in addition. */
  extraSyncMs = 0;
  /** Called before each operation of a process. */
  onOperation: ((operation: Operation) => void) | undefined;
  readonly #random: TestRandom;
  #files: MemoryFileSystem = new Mount();
  #mounted = new MemoryDisk();

  constructor(random: TestRandom) {
    this.#random = random;
  }

  /** The files as the latest process sees them. Faults planted here end with that process. */
  get files(): MemoryFileSystem {
    return this.#files;
  }

  /** The file system for a new process. The page cache stays as the last one left it. */
  mount(after: (delayMs: number, run: () => void) => void): MemoryFileSystem {
    const defer = ({ kind }: Operation): Promise<void> => {
      const isSync = kind === "sync" || kind === "sync-directory";
      const usualMs = this.#random.between(0.02, isSync ? this.syncMs : 0.2);
      return new Promise((resolve) => after(usualMs + (isSync ? this.extraSyncMs : 0), resolve));
    };
    const { capacityBytes } = this.#files;
    this.#mounted = this.#files.snapshot();
    this.#files = new Mount({ defer, capacityBytes }, this.#mounted);
    this.#files.onOperation = (operation) => this.onOperation?.(operation);
    return this.#files;
  }

  /** The files that the latest process has open, except for those that it has removed. */
  openPaths(): string[] {
    return this.#mounted.paths().filter((path) => this.#mounted.file(path).openHandles > 0);
  }

  /**
   * Simulates a power cut. Each unsynced name, size and sector is lost, kept, or left in an
   * intermediate state.
   */
  cutPower(): void {
    const random = this.#random;
    const [lost, kept] = random.pick([
      [1, 0],
      [0, 0],
      [0, 0.9],
    ]);
    const choice = this.#files.crashDecisions().map(({ options }) => {
      if (random.chance(lost)) return 0;
      return random.chance(kept) ? options - 1 : random.nextInt(options);
    });
    this.#files = this.#files.crash(choice, { capacityBytes: this.#files.capacityBytes });
  }

  /**
   * Limits the capacity so that only `bytes` are free, as if other programs had filled the disk.
   * Infinity removes the limit.
   */
  leaveFree(bytes: number): void {
    this.#files.capacityBytes = this.#files.snapshot().usedBytes() + bytes;
  }

  wipe(): void {
    this.#files = new Mount();
  }

  /** Replaces the contents by a synced copy of another disk's files, as `cp -r` would make it. */
  copyFrom({ files }: Disk): void {
    const source = files.snapshot();
    const copy = new MemoryDisk();
    const copyDirectory = (directory: string): void => {
      copy.makeDirectory(directory);
      for (const path of source.list(directory).map((name) => directory + name)) {
        if (source.stat(path)?.kind === "directory") copyDirectory(`${path}/`);
        else {
          const file = copy.create(path);
          file.write(files.contents(path), 0);
          file.sync();
        }
      }
      copy.syncDirectory(directory);
    };
    copyDirectory("/");
    this.#files = new Mount({}, copy);
  }
}
