/** What some file systems cannot do, and what they count otherwise. */
import { realpathSync, statfsSync, statSync } from "node:fs";
import { posixCode } from "../any-realm.js";
import type { BasicFileSystem } from "../ports.js";

/** From opening or syncing a directory: nothing failed, there is no such thing here. */
const CANNOT_SYNC = new Set([
  "EACCES",
  "EBADF",
  "EINVAL",
  "EISDIR",
  "ENOSYS",
  "ENOTSUP",
  "EOPNOTSUPP",
  "EPERM",
]);

/** Whether a directory cannot be synced at all, as `error` shows. An `EIO`, say, is a failure. */
export function isUnableToSync(error: unknown): boolean {
  return CANNOT_SYNC.has(posixCode(error) ?? "");
}

/** Whether a file could not be removed or replaced because somebody has it open. */
export function isHeldOpen(error: unknown): boolean {
  const code = posixCode(error);
  return code === "EBUSY" || code === "EPERM" || code === "EACCES";
}

/**
 * Makes the names in `directory` durable where that can be asked for.
 * @returns false where it cannot: they are as durable as the file system makes them by itself
 */
export async function syncNames(fileSystem: BasicFileSystem, directory: string): Promise<boolean> {
  try {
    await fileSystem.syncDirectory(directory);
  } catch (error) {
    if (!isUnableToSync(error)) throw error;
    return false;
  }
  return fileSystem.cannotSync?.(directory) !== true;
}

/** What statfs(2) tells, as far as Node hands it on; `frsize` comes with later releases only. */
interface FileSystemFigures {
  readonly type: number;
  readonly bavail: number;
  readonly bsize: number;
  readonly frsize?: number;
}

/** The `type` of all mounts whose figures come from a program (FUSE): shared folders of containers, say. */
const FUSE = 0x65735546;
const LEAST_FUSE_BLOCK_BYTES = 4096;

/**
 * Free blocks are counted in `frsize`. Kernels' own file systems have the same number in `bsize`; through
 * FUSE that is the size of good reads, up to 1 MiB. Without `frsize` such blocks count for a page: rather
 * less space than there is than 256 times as much.
 */
export function availableBytes({ type, bavail, bsize, frsize }: FileSystemFigures): number {
  const least = type === FUSE ? Math.min(bsize, LEAST_FUSE_BLOCK_BYTES) : bsize;
  return bavail * (frsize || least);
}

/** Magic numbers of statfs(2). */
const LOCAL_FILE_SYSTEMS: ReadonlySet<number> = new Set([
  0xef53, // ext2, ext3, ext4
  0x58465342, // XFS
  0x9123683e, // Btrfs
  0x794c7630, // overlay: a container's own files
  0x01021994, // tmpfs
  0x858458f6, // ramfs
  0xf2f52010, // F2FS
  0x2fc12fc1, // ZFS
  0xca451a4e, // bcachefs
  0x4d44, // FAT
  0x2011bab0, // exFAT
  0x7366746e, // NTFS
  0x3153464a, // JFS
  0x52654973, // ReiserFS
  0x3434, // NILFS
]);
/** The driver of real disks in macOS; shares have numbers of their own. */
const MACOS_DISK_DRIVER = 1;

export function isOnlyHere(directory: string): boolean {
  const { platform } = process;
  try {
    if (platform === "linux") return LOCAL_FILE_SYSTEMS.has(statfsSync(directory).type >>> 0);
    if (platform === "darwin") return statSync(directory).dev >>> 24 === MACOS_DISK_DRIVER;
    // The native form names the server behind a drive's letter.
    return platform === "win32" && !realpathSync.native(directory).startsWith("\\\\");
  } catch {
    return false;
  }
}
