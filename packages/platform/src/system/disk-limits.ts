/** How file systems differ in what they can do and in what they report. */
import { realpathSync, statfsSync, statSync } from "node:fs";
import { posixCode } from "../any-realm.js";
import type { BasicFileSystem } from "../ports.js";

/** These codes from opening or syncing a directory mean "not supported", not "failed". */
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

/** Makes the names in `directory` durable. @returns false where that is not supported */
export async function syncNames(fileSystem: BasicFileSystem, directory: string): Promise<boolean> {
  try {
    await fileSystem.syncDirectory(directory);
  } catch (error) {
    if (!isUnableToSync(error)) throw error;
    return false;
  }
  return fileSystem.cannotSync?.(directory) !== true;
}

/** The fields of statfs(2) that Node passes on; only later releases have `frsize`. */
interface FileSystemFigures {
  readonly type: number;
  readonly bavail: number;
  readonly bsize: number;
  readonly frsize?: number;
}

/** The `type` of FUSE mounts, such as the shared folders of containers. */
const FUSE = 0x65735546;
const LEAST_FUSE_BLOCK_BYTES = 4096;

/**
 * Returns the free space in bytes. Free blocks are counted in units of `frsize`. Kernel file
 * systems report the same size in `bsize`, but FUSE puts its preferred read size there, up to 1
 * MiB. So without `frsize`, a FUSE block counts as at most 4 KiB: underestimating the free space is
 * safer than reporting 256 times too much.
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
/** The major device number of local disks on macOS. Network shares have other numbers. */
const MACOS_DISK_DRIVER = 1;

/**
 * Whether a directory is on a disk that only one machine mounts at a time. If so, any process that
 * used it during another boot has ended. Network shares and FUSE mounts may have users elsewhere.
 */
export function isLocalDisk(directory: string): boolean {
  const { platform } = process;
  try {
    if (platform === "linux") return LOCAL_FILE_SYSTEMS.has(statfsSync(directory).type >>> 0);
    if (platform === "darwin") return statSync(directory).dev >>> 24 === MACOS_DISK_DRIVER;
    // `realpathSync.native` resolves the letter of a network drive to a UNC path.
    return platform === "win32" && !realpathSync.native(directory).startsWith("\\\\");
  } catch {
    return false;
  }
}
