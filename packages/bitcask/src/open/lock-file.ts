/** The directory of a store, held and locked for the one process that writes there. */
import { DirectoryInUse, DirectoryLock, HeldDirectory } from "@titan/platform";
import { BitcaskError } from "../errors.js";
import { writeFailure } from "../files/io-failures.js";
import type { BitcaskPorts } from "../options.js";
import type { FileSystem } from "../ports.js";

export class StoreLock {
  /** Its paths below the directory lead to this very directory, wherever it is moved. */
  readonly fileSystem: FileSystem;
  readonly #held: HeldDirectory<FileSystem>;
  readonly #lock: DirectoryLock;

  private constructor(held: HeldDirectory<FileSystem>, lock: DirectoryLock) {
    this.fileSystem = held.fileSystem;
    this.#held = held;
    this.#lock = lock;
  }

  /**
   * @param directory absolute, and there
   * @throws BitcaskError `BITCASK_LOCKED` naming the holder
   */
  static async acquire(ports: BitcaskPorts, directory: string): Promise<StoreLock> {
    let held: HeldDirectory<FileSystem> | undefined;
    try {
      held = new HeldDirectory(ports.fileSystem, directory);
      const { fileSystem, systemPath } = held;
      const subject = { directory, systemPath, noun: "store", isChecked: true };
      return new StoreLock(held, await DirectoryLock.acquire({ ...ports, fileSystem }, subject));
    } catch (error) {
      held?.release();
      throw lockFailure(error, "lock", directory);
    }
  }

  /** Whether a lock of a dead process was removed on the way. */
  get hasTakenOver(): boolean {
    return this.#lock.hasTakenOver;
  }

  /** Removes what crashed openers left beside the lock. */
  removeLeftovers(names: readonly string[]): Promise<void> {
    return this.#lock.removeLeftovers(names);
  }

  /** Gives the directory free. */
  async release(): Promise<void> {
    try {
      await this.#lock.release();
    } catch (error) {
      throw lockFailure(error, "remove the lock of", this.#held.path);
    } finally {
      this.#held.release();
    }
  }
}

function lockFailure(error: unknown, action: string, file: string): BitcaskError {
  if (error instanceof DirectoryInUse) {
    return new BitcaskError({ code: "BITCASK_LOCKED", message: error.message, file: error.file });
  }
  return writeFailure(error, action, file);
}
