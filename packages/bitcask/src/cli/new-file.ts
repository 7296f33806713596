/** Writes a file under a temporary name, syncs it, and only then gives it its name. */
import { type FileHandle, link, open, rename, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { closeAfter, NodeFileSystem } from "@titan/platform";
import { isUnableToLink } from "../model/system/file-system-limits.js";

/** Only the owner can read the file. @throws Error when the file exists; it stays as it was */
export async function writeNewFile(path: string, chunks: AsyncIterable<Uint8Array>): Promise<void> {
  const aside = `${path}.${process.pid}.partial`;
  const file = await create(aside);
  await closeAfter({ close: () => rm(aside, { force: true }) }, async () => {
    await closeAfter(file, async () => {
      for await (const chunk of chunks) await file.writeFile(chunk);
      await file.sync();
    });
    await nameAnew(aside, path).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "EEXIST") throw error;
      throw new Error(`${path} already exists and was not changed`, { cause: error });
    });
  });
  await new NodeFileSystem().syncDirectory(dirname(path));
}

function create(path: string): Promise<FileHandle> {
  return open(path, "wx", 0o600);
}

/**
 * Gives the file `aside` the name `path`, without replacing an existing file.
 * @throws Error with `EEXIST` if the name is taken
 */
async function nameAnew(aside: string, path: string): Promise<void> {
  try {
    await link(aside, path);
  } catch (error) {
    if (!isUnableToLink(error)) throw error;
    // Without hard links, reserve the name with an empty file first, since `rename` would replace
    // an existing file.
    await (await create(path)).close();
    await rename(aside, path);
  }
}
