/** Fallbacks for what some file systems (network shares, exFAT, FUSE) cannot do. */
import { closeAfter, type FileHandle, type FileSystem, posixCode } from "@titan/platform";

const COPY_CHUNK_BYTES = 1024 * 1024;

const CANNOT_LINK = new Set([
  "EACCES",
  "EINVAL",
  "EIO", // This is the answer of an rclone mount.
  "EMLINK",
  "ENOSYS",
  "ENOTSUP",
  "EOPNOTSUPP",
  "EPERM",
  "EXDEV",
]);

/** Whether `error` says that a hard link is not possible here. */
export function isUnableToLink(error: unknown): boolean {
  return CANNOT_LINK.has(posixCode(error) ?? "");
}

/**
 * Hard-links an immutable file, or makes a synced copy where links are not possible.
 * @param to a new name in a directory that only the caller writes to
 * @param origin the file system of `from`
 */
export async function linkOrCopy(
  fileSystem: FileSystem,
  from: string,
  to: string,
  origin: FileSystem = fileSystem,
): Promise<"linked" | "copied"> {
  try {
    if (origin === fileSystem) return await fileSystem.link(from, to).then(() => "linked");
  } catch (error) {
    if (!isUnableToLink(error)) throw error;
    // The link may have been made all the same. Writing through it would destroy the source.
    if (posixCode(error) === "EIO" && (await fileSystem.stat(to)) !== undefined) {
      await fileSystem.unlink(to);
    }
  }
  await copyFile(await origin.open(from, "read"), fileSystem, to);
  return "copied";
}

async function copyFile(source: FileHandle, fileSystem: FileSystem, to: string): Promise<void> {
  await closeAfter(source, async () => {
    const target = await fileSystem.open(to, "create-exclusive");
    await closeAfter(target, async () => {
      const chunk = Buffer.allocUnsafe(COPY_CHUNK_BYTES);
      for (let position = 0, count = -1; count !== 0; position += count) {
        count = await source.read(chunk, position);
        await target.write(chunk.subarray(0, count), position);
      }
      await target.sync();
    });
  });
}

/** Linux, macOS, Windows, NFS, FUSE and network disks may leave these in any folder. */
const SYSTEM_NAMES = [
  /^(\.?lost\+found|a?quota\.(user|group)|\.Trash(-\d+)?|\.directory)$/,
  /^(\.DS_Store|\._.*|\.AppleDouble|\.apdisk|\.fseventsd|\.Spotlight-V100|\.TemporaryItems|\.Trashes)$/,
  /^(\.DocumentRevisions-V100|\.VolumeIcon\.icns|\.com\.apple\.timemachine\..*)$/,
  /^(desktop\.ini|thumbs\.db|ehthumbs\.db|System Volume Information|\$RECYCLE\.BIN|RECYCLER)$/i,
  /^(\.nfs[0-9a-f]+|\.fuse_hidden[0-9a-f]+|\.smbdelete.*|\.snapshots?|\.zfs|@eaDir|#recycle|#snapshot)$/i,
];

/** Whether the system made this name. A folder with only such names counts as empty. */
export function isSystemName(name: string): boolean {
  return SYSTEM_NAMES.some((pattern) => pattern.test(name));
}
