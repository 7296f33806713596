/** Syncs, caches and measures whole directories. */
import { execFileSync } from "node:child_process";
import { open, readdir, stat } from "node:fs/promises";
import { join } from "node:path";

async function filesOf(directory: string): Promise<string[]> {
  const entries = await readdir(directory, { withFileTypes: true, recursive: true });
  return entries
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
}

/**
 * Fsyncs every file in a directory, for stores that have no sync call of their own. Files that the
 * store removes meanwhile are skipped.
 */
export async function syncDirectory(directory: string): Promise<void> {
  for (const path of await filesOf(directory)) {
    const file = await open(path, "r").catch(() => undefined);
    await file?.sync();
    await file?.close();
  }
}

/**
 * Reads every file into the page cache. A virtual machine may drop unused pages from its cache
 * within a minute.
 */
export async function cacheDirectory(directory: string): Promise<void> {
  const buffer = Buffer.allocUnsafe(4 * 1024 * 1024);
  for (const path of await filesOf(directory)) {
    const file = await open(path, "r").catch(() => undefined);
    if (file === undefined) continue;
    while ((await file.read(buffer)).bytesRead > 0);
    await file.close();
  }
}

/** Removes every file from the page cache. Needs GNU dd and xargs. */
export async function evictDirectory(directory: string): Promise<void> {
  await syncDirectory(directory);
  execFileSync("xargs", ["-0", "-n1", "dd", "iflag=nocache", "count=0", "status=none"], {
    input: (await filesOf(directory)).map((path) => `if=${path}`).join("\0"),
  });
}

/** Bytes allocated on disk, not the lengths of files, which may have holes. */
export async function allocatedBytes(directory: string, suffix: string): Promise<number> {
  let bytes = 0;
  for (const path of await filesOf(directory)) {
    if (path.endsWith(suffix)) bytes += (await stat(path)).blocks * 512;
  }
  return bytes;
}

/** The bytes allocated to a directory that is in use. A file with several hard links counts once. */
export async function usedBytes(directory: string): Promise<number> {
  const byInode = new Map<number, number>();
  for (const name of await readdir(directory, { recursive: true })) {
    // A merge may have removed the file since it was listed.
    const found = await stat(join(directory, name)).catch(() => undefined);
    if (found !== undefined) byInode.set(found.ino, found.blocks * 512);
  }
  return [...byInode.values()].reduce((sum, bytes) => sum + bytes, 0);
}
