/** The directory of a store, held and locked for the one process that writes there. */
import { DirectoryInUse, DirectoryLock, type FileSystem, HeldDirectory } from "@titan/platform";
import { BitcaskError } from "../../model/errors.js";
import type { BitcaskPorts } from "../../model/options.js";
import { writeFailure } from "../../model/system/io-errors.js";

export interface StoreLock {
  /** Its paths below the directory lead to this very directory, wherever it is moved. */
  readonly fileSystem: FileSystem;
  readonly directoryLock: DirectoryLock;
  release(): Promise<void>;
}

/** Locks an existing directory by its absolute path. @throws BitcaskError `BITCASK_LOCKED` */
export async function lockStore(ports: BitcaskPorts, directory: string): Promise<StoreLock> {
  let held: HeldDirectory<FileSystem> | undefined;
  try {
    held = new HeldDirectory(ports.fileSystem, directory);
    const { fileSystem, systemPath } = held;
    const subject = { directory, systemPath, noun: "store", isChecked: true };
    const directoryLock = await DirectoryLock.acquire({ ...ports, fileSystem }, subject);
    const release = async (): Promise<void> => {
      try {
        await directoryLock.release();
      } catch (error) {
        throw lockFailure(error, "remove the lock of", directory);
      } finally {
        held?.release();
      }
    };
    return { fileSystem, directoryLock, release };
  } catch (error) {
    held?.release();
    throw lockFailure(error, "lock", directory);
  }
}

function lockFailure(error: unknown, action: string, file: string): BitcaskError {
  if (error instanceof DirectoryInUse) {
    return new BitcaskError({ code: "BITCASK_LOCKED", message: error.message, file: error.file });
  }
  return writeFailure(error, action, file);
}
