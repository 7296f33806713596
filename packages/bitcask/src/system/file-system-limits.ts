/**
 * What some file systems cannot do (network shares, exFAT, FUSE, read-only images that a disk is mounted
 * below), and what takes its place.
 */
import { posixCode } from "@titan/platform";
import type { FileSystem } from "../ports.js";

export { isHeldOpen } from "@titan/platform";

const COPY_CHUNK_BYTES = 1024 * 1024;

const CANNOT_LINK = new Set([
  "EACCES",
  "EINVAL",
  "EMLINK",
  "ENOSYS",
  "ENOTSUP",
  "EOPNOTSUPP",
  "EPERM",
  "EXDEV",
]);

/** Whether a file system makes no hard links, or none from here to there. */
export function isUnableToLink(error: unknown): boolean {
  return CANNOT_LINK.has(posixCode(error) ?? "");
}

/** Gives a file that will not change any more a second name; a copy, synced, where there are no links. */
export async function linkOrCopy(
  fileSystem: FileSystem,
  from: string,
  to: string,
): Promise<"linked" | "copied"> {
  try {
    await fileSystem.link(from, to);
    return "linked";
  } catch (error) {
    if (!isUnableToLink(error)) throw error;
  }
  await copyFile(fileSystem, from, to);
  return "copied";
}

async function copyFile(fileSystem: FileSystem, from: string, to: string): Promise<void> {
  const source = await fileSystem.open(from, "read");
  try {
    const target = await fileSystem.open(to, "create-exclusive");
    try {
      const chunk = Buffer.allocUnsafe(COPY_CHUNK_BYTES);
      for (let position = 0, count = -1; count !== 0; position += count) {
        count = await source.read(chunk, position);
        await target.write(chunk.subarray(0, count), position);
      }
      await target.sync();
    } finally {
      await target.close();
    }
  } finally {
    await source.close();
  }
}

/** Left in folders by Linux, macOS, Windows, NFS, FUSE and network disks, at any time. */
const SYSTEM_NAMES = [
  /^(\.?lost\+found|a?quota\.(user|group)|\.Trash(-\d+)?|\.directory)$/,
  /^(\.DS_Store|\._.*|\.AppleDouble|\.apdisk|\.fseventsd|\.Spotlight-V100|\.TemporaryItems|\.Trashes)$/,
  /^(\.DocumentRevisions-V100|\.VolumeIcon\.icns|\.com\.apple\.timemachine\..*)$/,
  /^(desktop\.ini|thumbs\.db|ehthumbs\.db|System Volume Information|\$RECYCLE\.BIN|RECYCLER)$/i,
  /^(\.nfs[0-9a-f]+|\.fuse_hidden[0-9a-f]+|\.smbdelete.*|\.snapshots?|\.zfs|@eaDir|#recycle|#snapshot)$/i,
];

/** Whether a file or folder of this name is the system's: no folder is in use for having it. */
export function isSystemName(name: string): boolean {
  return SYSTEM_NAMES.some((pattern) => pattern.test(name));
}
