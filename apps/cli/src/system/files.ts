/** Output files that appear under their name only once they are whole. */

import { randomUUID } from "node:crypto";
import { fstatSync } from "node:fs";
import { type FileHandle, open, realpath, rename, rm, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { NodeFileSystem, reasonOf } from "@titan/platform";
import { OutputFailed, UsageError } from "../errors.js";
import type { NewFile } from "../ports.js";

/** Characters that are buffered before a write. */
const BUFFER_LENGTH = 256 * 1024;
const STDIN = 0;

/** The size of the file at `path`, or of standard input for `"-"`. */
export async function sizeOf(path: string): Promise<number | undefined> {
  try {
    const stats = path === "-" ? fstatSync(STDIN) : await stat(path);
    return stats.isFile() ? stats.size : undefined;
  } catch {
    // The attempt to open the file will report the error.
    return undefined;
  }
}

/**
 * Begins a file under a temporary name beside `path`. If `path` is a device or a pipe, such as
 * /dev/null, it is written to directly.
 */
export async function createFile(path: string, { isSecret = false } = {}): Promise<NewFile> {
  try {
    // A symbolic link is kept, and leads to the new file.
    const target = await realpath(path).catch(() => path);
    const old = await stat(target).catch(() => undefined);
    if (old?.isDirectory()) throw new Error("it is a directory");
    if (old?.isFile() === false) return buffered(await open(target, "w"));
    const temporary = `${target}.${randomUUID()}.tmp`;
    // A new file is readable by its owner only. A replaced file keeps its mode, except that a
    // secret is never open to everybody.
    const mode = old === undefined ? 0o600 : old.mode & (isSecret ? 0o770 : 0o777);
    const file = buffered(await open(temporary, "wx", mode), { temporary, target });
    return { ...file, replacesFile: old !== undefined };
  } catch (error) {
    throw new UsageError(`cannot write ${path}: ${reasonOf(error)}`, { cause: error });
  }
}

/** A file is written under a temporary name, and renamed to its target when it is whole. */
interface Names {
  readonly temporary: string;
  readonly target: string;
}

function buffered(handle: FileHandle, names?: Names): NewFile {
  let pending = "";
  const flush = async (): Promise<void> => {
    const text = pending;
    pending = "";
    await handle.appendFile(text).catch(failOutput);
  };
  return {
    async write(text) {
      pending += text;
      if (pending.length >= BUFFER_LENGTH) await flush();
    },
    async commit() {
      await flush();
      await (names === undefined ? handle.close() : place(handle, names)).catch(failOutput);
    },
    // After a commit the handle is closed and the temporary name is gone, so this changes nothing.
    async [Symbol.asyncDispose]() {
      await handle.close().catch(() => {});
      if (names !== undefined) await rm(names.temporary, { force: true }).catch(() => {});
    },
  };
}

/** Without the sync before the rename, a crash could replace a whole file with an empty one. */
async function place(handle: FileHandle, { temporary, target }: Names): Promise<void> {
  await handle.sync();
  await handle.close();
  await rename(temporary, target);
  // Syncing the folder makes the rename survive a crash.
  await new NodeFileSystem().syncDirectory(dirname(target));
}

function failOutput(error: unknown): never {
  throw new OutputFailed(error);
}
