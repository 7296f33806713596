/** Locks a store's directory, so that only one process writes to it. */
import {
  backoffMs,
  DirectoryInUse,
  DirectoryLock,
  type FileSystem,
  HeldDirectory,
  waitFor,
} from "@titan/platform";
import { MANIFEST_NAME } from "../../files/format/manifest.js";
import { BitcaskError, isBitcaskError } from "../../model/errors.js";
import type { BitcaskPorts, ResolvedOptions } from "../../model/options.js";
import { writeFailure } from "../../model/system/io-errors.js";

const DATA_NAMES = /^\d{10}\.data$/;
const LOCK_POLLS = { baseMs: 2, maxMs: 100 };
const WAYS_OUT =
  "To use the store from several processes or modules, open it everywhere with openShared() of " +
  "@titan/bitcask/shared. To wait until it is closed, set lockTimeoutMs";

export interface StoreLock {
  /** A file system whose paths inside the directory keep referring to it, even if it is moved. */
  readonly fileSystem: FileSystem;
  readonly directoryLock: DirectoryLock;
  /** Makes writes fail once another program has changed the manifest or removed a data file. */
  watchManifest(storeId: string): void;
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
    const watchManifest = (storeId: string): void => {
      held?.identify({ name: MANIFEST_NAME, id: Buffer.from(storeId), isManifest: true });
      held?.requireFiles(DATA_NAMES);
    };
    return { fileSystem, directoryLock, watchManifest, release };
  } catch (error) {
    held?.release();
    throw lockFailure(error, "lock", directory);
  }
}

/** Repeats `tryLock` until `lockTimeoutMs` is over. The process stays alive meanwhile. */
export async function waitForLock(
  { clock, lockTimeoutMs }: Pick<ResolvedOptions, "clock" | "lockTimeoutMs">,
  tryLock: () => Promise<StoreLock>,
): Promise<StoreLock> {
  const endMs = lockTimeoutMs === 0 ? 0 : clock.monotonicMs() + lockTimeoutMs;
  for (let failures = 1; ; failures++) {
    try {
      return await tryLock();
    } catch (error) {
      // An unreadable lock file does not go away by itself.
      if (!isHeldByOther(error)) throw error;
      const leftMs = lockTimeoutMs === 0 ? 0 : Math.ceil(endMs - clock.monotonicMs());
      if (leftMs <= 0) {
        const message = `${error.message}. ${WAYS_OUT}`;
        throw new BitcaskError({ code: error.code, message });
      }
      const delayMs = Math.min(leftMs, backoffMs(failures, LOCK_POLLS));
      await waitFor(clock, delayMs, undefined, undefined, true);
    }
  }
}

export function isHeldByOther(error: unknown): error is BitcaskError {
  return isBitcaskError(error) && error.code === "BITCASK_LOCKED" && error.file === undefined;
}

/** Returns a `BITCASK_LOCKED` message without the advice about `openShared` and `lockTimeoutMs`. */
export function withoutWaysOut({ message }: Error): string {
  return message.replace(`. ${WAYS_OUT}`, "");
}

function lockFailure(error: unknown, action: string, file: string): BitcaskError {
  if (error instanceof DirectoryInUse) {
    return new BitcaskError({ code: "BITCASK_LOCKED", message: error.message, file: error.file });
  }
  return writeFailure(error, action, file);
}
