/** Reads and writes small files as a whole. */

import { posixCode } from "../any-realm.js";
import { closeAfter } from "../close-after.js";
import type { BasicFileSystem } from "../ports.js";
import { syncNames } from "./disk-limits.js";

/** The bytes of the file, or `undefined` when it is not there. */
export async function readSmallFile(
  fileSystem: BasicFileSystem,
  path: string,
): Promise<Buffer | undefined> {
  if ((await fileSystem.stat(path)) === undefined) return undefined;
  try {
    const handle = await fileSystem.open(path, "read");
    return await closeAfter(handle, async () => {
      // The size comes from the handle, because the file may have been replaced since `stat`.
      const bytes = Buffer.alloc(await handle.size());
      return bytes.subarray(0, await handle.read(bytes, 0));
    });
  } catch (error) {
    if (posixCode(error) === "ENOENT") return undefined;
    throw error;
  }
}

/** Creates `path` with `bytes`, synced; its name is durable after a sync of the directory. */
export async function createSyncedFile(
  fileSystem: BasicFileSystem,
  path: string,
  bytes: Uint8Array,
): Promise<void> {
  const handle = await fileSystem.open(path, "create-exclusive");
  try {
    await handle.write(bytes, 0);
    await handle.sync();
    await handle.close();
  } catch (error) {
    await handle.close().catch(() => undefined);
    // Half a file is useless, and takes space on a disk that may be full.
    await fileSystem.unlink(path).catch(() => undefined);
    throw error;
  }
}

/**
 * Replaces the file `name` atomically, through `<name>.new`. A crash leaves either the old or the
 * new contents, and the new ones are durable once the promise has resolved.
 */
export async function replaceFile(
  fileSystem: BasicFileSystem,
  directory: string,
  name: string,
  bytes: Uint8Array,
): Promise<void> {
  const aside = fileSystem.join(directory, `${name}.new`);
  await unlinkIfPresent(fileSystem, aside);
  await createSyncedFile(fileSystem, aside, bytes);
  await fileSystem.rename(aside, fileSystem.join(directory, name));
  await syncNames(fileSystem, directory);
}

/** Removes the name if it is there. */
export async function unlinkIfPresent(
  fileSystem: Pick<BasicFileSystem, "unlink">,
  path: string,
): Promise<void> {
  try {
    await fileSystem.unlink(path);
  } catch (error) {
    if (posixCode(error) !== "ENOENT") throw error;
  }
}
