/**
 * Stores objects in a directory. Each is written under a hidden name, synced, and then given its
 * real name.
 */

import { randomUUID } from "node:crypto";
import {
  type FileHandle,
  lchown,
  link,
  mkdir,
  open,
  opendir,
  readdir,
  rename,
  rm,
  rmdir,
  stat,
  truncate,
  unlink,
  writeFile,
} from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { NodeFileSystem, posixCode, syncNames } from "@titan/platform";
import { BackupError, io } from "../model/errors.js";
import {
  anotherWriter,
  type BackupStorage,
  compareNames,
  type ListOptions,
  type ObjectReader,
  type ObjectWriter,
  type StoredObject,
} from "../model/storage.js";

const TEMPORARY = /^\.titan-([\da-f-]{36}\.tmp|.+\.claim)$/;
/** A temporary file that is older than this was left by a crash. */
const ABANDONED_MS = 3_600_000;
const MAX_CLAIMS = 3;
const GONE = "it was removed or replaced while it was being written";
const NO_HARD_LINKS = new Set([
  "EPERM",
  "ENOSYS",
  "ENOTSUP",
  "EOPNOTSUPP",
  "EISDIR",
  "EINVAL",
  "EACCES",
  "EMLINK",
  "EXDEV",
  "EIO", // This is the answer of an rclone mount.
]);

interface Hooks {
  /** Runs before each change, after each write, and before something is reported as missing. It may throw. */
  readonly check?: () => Promise<void>;
  /** If the process runs as root, new files get the owner of this file in the top directory. */
  readonly ownedLike?: string;
}

export class DirectoryStorage implements BackupStorage {
  readonly location: string;
  /** Deletions remove empty directories below this one. */
  readonly #top: string;
  readonly #hooks: Hooks;

  constructor(location: string, top = location, hooks: Hooks = {}) {
    this.location = location;
    this.#top = top;
    this.#hooks = hooks;
  }

  withHooks(hooks: Hooks): DirectoryStorage {
    return new DirectoryStorage(this.location, this.#top, { ...this.#hooks, ...hooks });
  }

  at(directory: string): BackupStorage {
    const location = join(this.location, directory.replace(/\/$/, ""));
    return new DirectoryStorage(location, this.#top, this.#hooks);
  }

  list(options: ListOptions = {}): AsyncIterable<StoredObject> {
    const { prefix = "" } = options;
    return this.#walk(prefix.slice(0, prefix.lastIndexOf("/") + 1), options);
  }

  async *#walk(directory: string, options: ListOptions): AsyncIterable<StoredObject> {
    const { prefix = "", after = "", shallow } = options;
    const path = join(this.location, directory);
    const entries = await io(`read ${path}`, () =>
      ifPresent(readdir(path, { withFileTypes: true })),
    );
    if (entries === undefined) await this.#hooks.check?.();
    const statOf = (name: string) =>
      io(`read ${path}`, () => ifPresent(stat(join(this.location, name))));
    const names: string[] = [];
    for (const entry of entries ?? []) {
      const name = directory + entry.name;
      if (TEMPORARY.test(entry.name) || !name.startsWith(prefix)) continue;
      const kind = entry.isSymbolicLink() ? await statOf(name) : entry;
      const full = kind?.isDirectory() ? `${name}/` : name;
      const containsStart = !shallow && full !== name && after.startsWith(full);
      if (containsStart || compareNames(full, after) > 0) names.push(full);
    }
    for (const name of names.sort(compareNames)) {
      if (!name.endsWith("/")) {
        const stats = await statOf(name);
        if (stats !== undefined) yield { name, size: stats.size };
      } else if (shallow) yield { name, size: 0 };
      // lost+found is skipped, because only root may read it.
      else if (name !== "lost+found/") yield* this.#walk(name, options);
    }
  }

  async open(name: string, offset = 0): Promise<ObjectReader | undefined> {
    const path = join(this.location, name);
    const reader = await io(`read ${path}`, () => ifPresent(openReader(path, offset)));
    if (reader === undefined) await this.#hooks.check?.();
    return reader;
  }

  write(name: string, bytes: Uint8Array): Promise<void> {
    return this.#publish(name, bytes, rename);
  }

  create(name: string, bytes: Uint8Array): Promise<boolean> {
    return this.#publish(name, bytes, nameIfFree);
  }

  #publish<Result>(
    name: string,
    bytes: Uint8Array,
    giveName: (temporary: string, path: string) => Promise<Result>,
  ): Promise<Result> {
    const path = join(this.location, name);
    const directory = dirname(path);
    const temporary = join(directory, `.titan-${randomUUID()}.tmp`);
    const write = () => writeFile(temporary, bytes, { flag: "wx", mode: 0o600, flush: true });
    return io(`write ${path}`, async () => {
      await this.#hooks.check?.();
      try {
        await write().catch(async (error: unknown) => {
          if (posixCode(error) !== "ENOENT") throw error;
          await this.#handOver(await makeDirectory(directory));
          await write();
        });
        await this.#handOver([temporary]);
        const result = await giveName(temporary, path);
        await syncNames(new NodeFileSystem(), directory);
        // The directory may have been replaced since the first check.
        await this.#hooks.check?.();
        if ((await ifPresent(stat(path))) === undefined) throw new Error(GONE);
        return result;
      } finally {
        await rm(temporary, { force: true }).catch(() => {});
      }
    });
  }

  delete(name: string): Promise<void> {
    const path = join(this.location, name);
    return io(`remove ${path}`, async () => {
      await this.#hooks.check?.();
      await rm(path, { force: true });
      const top = resolve(this.#top);
      for (let at = resolve(dirname(path)); at.length > top.length; at = dirname(at)) {
        if (!(await removeIfEmpty(at))) break;
      }
    });
  }

  openWriter(name: string): Promise<ObjectWriter> {
    const path = join(this.location, name);
    return io(`write to ${this.location}`, async () => {
      await this.#hooks.check?.();
      const made = await makeDirectory(dirname(path));
      await this.#handOver(made);
      const exists = (await ifPresent(stat(path))) !== undefined;
      return new FileWriter(path, exists, made, () => this.#handOver([path]));
    });
  }

  /** Gives files that root has created to the backup's owner, who could not read them otherwise. */
  async #handOver(paths: readonly string[]): Promise<void> {
    const { ownedLike } = this.#hooks;
    if (ownedLike === undefined || process.geteuid?.() !== 0) return;
    const owner = await ifPresent(stat(join(this.#top, ownedLike)));
    if (owner === undefined || owner.uid === 0) return;
    // Some file systems have no owners.
    for (const path of paths) await lchown(path, owner.uid, owner.gid).catch(() => {});
  }
}

/** Gives the file `temporary` the name `path`. @returns false if another file has that name */
async function nameIfFree(temporary: string, path: string, isRetry = false): Promise<boolean> {
  try {
    await link(temporary, path);
    return true;
  } catch (error) {
    const code = posixCode(error) ?? "";
    if (code === "EEXIST") return false;
    if (!NO_HARD_LINKS.has(code)) throw error;
    if (code !== "EIO" || isRetry) return nameWithoutLink(temporary, path);
    // On NFS, this error may be transient, and the link may have been made. If the name is taken
    // now, it is therefore unknown whose file has it.
    if (await nameIfFree(temporary, path, true)) return true;
    throw error;
  }
}

/**
 * Renames a file unless the name is taken, on file systems without hard links, such as FAT.
 *
 * The file first moves into the name's *claim directory*, and gets its name from there. That
 * directory holds at most one file, since a rename never replaces a directory that has entries. Any
 * writer completes a claim that it finds, so a crash blocks nobody.
 */
async function nameWithoutLink(temporary: string, path: string): Promise<boolean> {
  const claim = join(dirname(path), `.titan-${basename(path)}.claim`);
  const staging = join(dirname(path), `.titan-${randomUUID()}.tmp`);
  const own = basename(temporary);
  const isTaken = async () => (await ifPresent(stat(path))) !== undefined;
  const complete = async (file: string): Promise<void> => {
    if (!(await isTaken())) await ifPresent(rename(join(claim, file), path));
  };
  try {
    await mkdir(staging, { mode: 0o700 });
    await rename(temporary, join(staging, own));
    for (let attempt = 1; !(await isTaken()); attempt += 1) {
      try {
        await rename(staging, claim);
      } catch (error) {
        if (attempt === MAX_CLAIMS) throw error;
        for (const file of (await ifPresent(readdir(claim))) ?? []) await complete(file);
        await rmdir(claim).catch(() => {});
        continue;
      }
      await complete(own);
      // If this writer's file has left the claim directory, some writer has given it the name.
      return (await ifPresent(unlink(join(claim, own)).then(() => false))) ?? true;
    }
    return false;
  } finally {
    await rm(staging, { recursive: true, force: true }).catch(() => {});
    await rmdir(claim).catch(() => {});
  }
}

class FileWriter implements ObjectWriter {
  readonly exists: boolean;
  readonly #path: string;
  /** Opened by the first write, so that a backup that cannot start leaves no file. */
  #file: FileHandle | undefined;
  #size = 0;
  /** The directories that were created for the file, innermost first. */
  readonly #made: readonly string[];
  readonly #onOpen: () => Promise<void>;

  constructor(path: string, exists: boolean, made: readonly string[], onOpen: () => Promise<void>) {
    this.#onOpen = onOpen;
    this.#made = made;
    this.#path = path;
    this.exists = exists;
  }

  readEarlier(): Promise<ObjectReader> {
    return io(`read ${this.#path}`, () => openReader(this.#path, 0));
  }

  keep(bytes: number): Promise<void> {
    this.#size = bytes;
    return io(`write ${this.#path}`, () => truncate(this.#path, bytes));
  }

  write(bytes: Uint8Array): Promise<void> {
    return io(`write ${this.#path}`, async () => {
      await (await this.#ownFile()).appendFile(bytes);
      this.#size += bytes.length;
    });
  }

  finish(): Promise<void> {
    const directory = dirname(this.#path);
    return io(`write to ${directory}`, async () => {
      const file = await this.#ownFile();
      await file.sync().catch(async (error: unknown) => {
        // The file is removed, or a resumed run would read cached bytes that the disk may have
        // lost.
        await rm(this.#path, { force: true });
        throw error;
      });
      const named = await ifPresent(stat(this.#path));
      if (named?.ino !== (await file.stat()).ino || named.size !== this.#size)
        throw new BackupError("BACKUP_IO", `cannot write ${this.#path}: ${GONE}`);
      await syncNames(new NodeFileSystem(), directory);
      await syncNames(new NodeFileSystem(), dirname(directory));
    });
  }

  async discard(): Promise<void> {
    await this.close();
    await io(`remove ${this.#path}`, () => rm(this.#path, { force: true }));
  }

  async close(): Promise<void> {
    if (this.#file !== undefined) return this.#file.close().catch(() => {});
    for (const directory of this.#made) await rmdir(directory).catch(() => {});
  }

  async #ownFile(): Promise<FileHandle> {
    if (this.#file === undefined) {
      this.#file = await open(this.#path, this.exists ? "a" : "ax", 0o600);
      await this.#onOpen();
    }
    if ((await this.#file.stat()).size === this.#size) return this.#file;
    throw anotherWriter(this.#path);
  }
}

export async function openReader(path: string, offset: number): Promise<ObjectReader> {
  const file = await open(path, "r");
  try {
    const { size } = await file.stat();
    const reread = (from: number) => fileReader(file, path, from);
    return { size, read: reread(offset), reread, close: () => file.close() };
  } catch (error) {
    await file.close().catch(() => {});
    throw error;
  }
}

export function fileReader(
  file: Pick<FileHandle, "read">,
  name: string,
  offset: number,
): ObjectReader["read"] {
  let position = offset;
  return (count) =>
    io(`read ${name}`, async () => {
      const bytes = Buffer.allocUnsafe(count);
      let filled = 0;
      while (filled < count) {
        const { bytesRead } = await file.read(bytes, filled, count - filled, position);
        if (bytesRead === 0) break;
        filled += bytesRead;
        position += bytesRead;
      }
      return bytes.subarray(0, filled);
    });
}

/** Makes a directory and its parents, durably. @returns the new ones, innermost first */
async function makeDirectory(path: string): Promise<string[]> {
  const first = await mkdir(resolve(path), { recursive: true, mode: 0o700 });
  if (first === undefined) return [];
  const made: string[] = [];
  // On Windows, `first` has a prefix that `path` lacks, but directories are not synced there.
  for (let at = resolve(path); at.length >= first.length; at = dirname(at)) {
    await syncNames(new NodeFileSystem(), dirname(at));
    made.push(at);
  }
  return made;
}

/** Also removes a directory that has nothing but abandoned temporary files. */
async function removeIfEmpty(path: string): Promise<boolean> {
  try {
    for await (const { name } of await opendir(path)) {
      if (!TEMPORARY.test(name)) return false;
      const { mtimeMs } = await stat(join(path, name));
      if (Date.now() - mtimeMs > ABANDONED_MS) await rm(join(path, name), { recursive: true });
    }
    await rmdir(path);
    return true;
  } catch {
    return false;
  }
}

function ifPresent<Result>(work: Promise<Result>): Promise<Result | undefined> {
  return work.catch((error: unknown) => {
    if (posixCode(error) !== "ENOENT") throw error;
    return undefined;
  });
}
