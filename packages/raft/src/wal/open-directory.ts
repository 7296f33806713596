/** Creates, holds and locks the directory of a log, for the one process that writes there. */

import { DirectoryInUse, DirectoryLock, HeldDirectory, reasonOf, syncNames } from "@titan/platform";
import { RaftWalError, toShortage } from "./errors.js";
import type { FileSystem, WalPorts } from "./ports.js";
import { encodeIdentity, IDENTITY_NAME } from "./recovery/log-identity.js";
import type { LogId } from "./segment-header.js";

const SEGMENT_NAMES = /^raft-\d{10}\.wal$/;
const MAX_ANCESTORS = 64;

export interface LockedDirectory {
  /** A file system whose paths under the directory keep referring to it, even if it is moved. */
  readonly fileSystem: FileSystem;
  /** Makes appends fail once a copy of this log has taken the directory's path, or a segment is removed. */
  watchPath(logId: LogId): void;
  release(): Promise<void>;
}

/**
 * @param directory an absolute path
 * @throws RaftWalError `RAFT_WAL_LOCKED`, `RAFT_WAL_DISK_FULL`, `RAFT_WAL_WRITE_FAILED`
 */
export async function openDirectory(ports: WalPorts, directory: string): Promise<LockedDirectory> {
  try {
    await makeDurableDirectory(ports.fileSystem, directory);
    return await lockDirectory(ports, directory);
  } catch (error) {
    if (error instanceof DirectoryInUse) {
      throw new RaftWalError({ code: "RAFT_WAL_LOCKED", message: error.message });
    }
    const message = `cannot acquire ${directory}: ${reasonOf(error)}`;
    throw (
      toShortage(error, directory) ??
      new RaftWalError({ code: "RAFT_WAL_WRITE_FAILED", message }, { cause: error })
    );
  }
}

async function lockDirectory(ports: WalPorts, directory: string): Promise<LockedDirectory> {
  const held = new HeldDirectory(ports.fileSystem, directory);
  const { fileSystem, systemPath } = held;
  try {
    const subject = { directory, systemPath, noun: "log", isChecked: false };
    const lock = await DirectoryLock.acquire({ ...ports, fileSystem }, subject);
    await lock.removeLeftovers(await fileSystem.list(directory));
    return {
      fileSystem,
      watchPath: (logId) => {
        held.identify({ name: IDENTITY_NAME, id: encodeIdentity(logId), isManifest: false });
        held.requireFiles(SEGMENT_NAMES);
      },
      release: () => lock.release().finally(() => held.release()),
    };
  } catch (error) {
    held.release();
    throw error;
  }
}

/**
 * Creates the directory and its parents, and syncs their directory entries. It also syncs them for
 * an existing empty directory, because the process that created it may have died before syncing.
 */
export async function makeDurableDirectory(
  fileSystem: FileSystem,
  directory: string,
): Promise<void> {
  const exists = (await fileSystem.stat(directory)) !== undefined;
  if (exists && (await fileSystem.list(directory)).length > 0) return;
  await fileSystem.makeDirectory(directory);
  let at = fileSystem.resolve?.(directory) ?? directory;
  for (let level = 0; level < MAX_ANCESTORS; level += 1) {
    const parent = fileSystem.join(at, "..");
    if (parent === at || (await fileSystem.stat(parent)) === undefined) return;
    await syncNames(fileSystem, parent);
    at = parent;
  }
}
