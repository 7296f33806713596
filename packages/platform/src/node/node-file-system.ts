/**
 * The machine's disk behind the {@link FileSystem} port. Short reads and writes are continued;
 * errors pass through unchanged, with their POSIX code.
 */

import * as fs from "node:fs";
// This is imported by name, because a lookup in the module on each read costs as much as finding
// the key.
import { readSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { promisify } from "node:util";
import { posixCode } from "../any-realm.js";
import { closeAfter } from "../close-after.js";
import { refOnDisk, stampOf, statusOf } from "../directory/directory-ref.js";
import type { DirectoryRef, FileHandle, FileStat, FileSystem, OpenMode } from "../ports.js";
import { availableBytes, isHeldOpen, isUnableToSync } from "../system/disk-limits.js";
import { pause } from "../system/timers.js";

const OPEN_FLAGS: Readonly<Record<OpenMode, string>> = {
  read: "r",
  "read-write": "r+",
  "create-exclusive": "wx+",
};

/** Only the owner may read the data. */
const FILE_MODE = 0o600;
const DIRECTORY_MODE = 0o700;
const GROUP_FILE_MODE = 0o660;

/** The longest pause between attempts to replace a file that is in use. */
const LONGEST_WAIT_MS = 1000;

// `fs.promises` would load file watchers and `readline` into every program.
const openAsync = promisify<string, string, number, number>(fs.open);
const readAsync = promisify(fs.read);
const writeAsync = promisify(fs.write);
const fsyncAsync = promisify(fs.fsync);
const fdatasyncAsync = promisify(fs.fdatasync);
const ftruncateAsync = promisify(fs.ftruncate);
const fstatAsync = promisify(fs.fstat);
const closeAsync = promisify(fs.close);
const linkAsync = promisify(fs.link);
const mkdirAsync = promisify(fs.mkdir);
const readdirAsync = promisify(fs.readdir);
const renameAsync = promisify(fs.rename);
const rmdirAsync = promisify(fs.rmdir);
const statAsync = promisify(fs.stat);
const statfsAsync = promisify(fs.statfs);
const unlinkAsync = promisify(fs.unlink);

/** @returns the error when the parent is missing; nothing when the directory exists now */
async function makeOneDirectory(
  path: string,
  takesParentOwner: boolean,
): Promise<Error | undefined> {
  try {
    await mkdirAsync(path, DIRECTORY_MODE);
    if (takesParentOwner) handOver(path, (uid, gid) => fs.lchownSync(path, uid, gid));
    return undefined;
  } catch (error) {
    const code = posixCode(error);
    if (code === "ENOENT") return error as Error;
    if (code === "EEXIST" && (await statAsync(path)).isDirectory()) return undefined;
    throw error;
  }
}

function accessOf(fileSystem: FileSystem, path: string, mode: OpenMode): number {
  if (mode !== "create-exclusive" || !(fileSystem instanceof GroupFileSystem)) return FILE_MODE;
  return (fs.statSync(dirname(path)).mode & 0o2022) === 0o2020 ? GROUP_FILE_MODE : FILE_MODE;
}

/** Keeps a new file private unless the umask, too, lets the group write, and sets its owner. */
function setAccess(descriptor: number, path: string, access: number): void {
  try {
    if (access !== FILE_MODE && (fs.fstatSync(descriptor).mode & access) !== access)
      fs.fchmodSync(descriptor, FILE_MODE);
  } catch {
    // Network shares and FAT disks do not let the mode be changed.
  }
  handOver(path, (uid, gid) => fs.fchownSync(descriptor, uid, gid));
}

/** Gives what root created at `path` to the directory's owner, who could not open it otherwise. */
function handOver(path: string, setOwner: (uid: number, gid: number) => void): void {
  if (process.geteuid?.() !== 0) return;
  try {
    const { uid, gid } = fs.statSync(dirname(path));
    if (uid !== 0) setOwner(uid, gid);
  } catch {
    // Network shares and FAT disks do not let the owner be changed.
  }
}

export class NodeFileSystem implements FileSystem {
  private readonly unsynced = new Set<string>();

  join(...segments: readonly string[]): string {
    return join(...segments);
  }

  resolve(path: string): string {
    return resolve(path);
  }

  holdDirectory(directory: string): DirectoryRef | undefined {
    return refOnDisk(directory);
  }

  stampIfUnchanged(path: string, sinceMs: number): bigint | undefined {
    const found = statusOf(path);
    return found !== undefined && found.ctimeMs < sinceMs ? stampOf(found) : undefined;
  }

  async open(path: string, mode: OpenMode): Promise<FileHandle> {
    const access = accessOf(this, path, mode);
    const descriptor = await openAsync(path, OPEN_FLAGS[mode], access);
    if (mode === "create-exclusive") setAccess(descriptor, path, access);
    return new NodeFileHandle(descriptor, mode);
  }

  openSync(path: string, mode: OpenMode): FileHandle {
    const access = accessOf(this, path, mode);
    const descriptor = fs.openSync(path, OPEN_FLAGS[mode], access);
    if (mode === "create-exclusive") setAccess(descriptor, path, access);
    return new NodeFileHandle(descriptor, mode);
  }

  list(directory: string): Promise<readonly string[]> {
    return readdirAsync(directory);
  }

  async stat(path: string): Promise<FileStat | undefined> {
    try {
      const found = await statAsync(path);
      const kind = found.isFile() ? "file" : found.isDirectory() ? "directory" : "other";
      return { kind, size: found.size, inode: found.ino };
    } catch (error) {
      if (posixCode(error) === "ENOENT") return undefined;
      throw error;
    }
  }

  /**
   * Creates the parents one by one. Node's `recursive` option loops forever if the parent exists
   * but `mkdir` keeps failing with ENOENT, as in procfs.
   */
  async makeDirectory(path: string, takesParentOwner = false): Promise<void> {
    if ((await makeOneDirectory(path, takesParentOwner)) === undefined) return;
    const parent = dirname(path);
    if (parent !== path) await this.makeDirectory(parent, takesParentOwner);
    const problem = await makeOneDirectory(path, takesParentOwner);
    if (problem !== undefined) throw problem;
  }

  /**
   * Renames with retries, because Windows and network shares cannot replace a file that a virus
   * scanner has open.
   */
  async rename(from: string, to: string): Promise<void> {
    for (let waitMs = 10; ; waitMs *= 2) {
      try {
        return await renameAsync(from, to);
      } catch (error) {
        const isWindows = process.platform === "win32";
        const mayPass = isWindows ? isHeldOpen(error) : posixCode(error) === "EBUSY";
        if (!mayPass || waitMs > LONGEST_WAIT_MS) throw error;
      }
      await pause(waitMs);
    }
  }

  link(existing: string, created: string): Promise<void> {
    return linkAsync(existing, created);
  }

  unlink(path: string): Promise<void> {
    return unlinkAsync(path);
  }

  unlinkSync(path: string): void {
    fs.unlinkSync(path);
  }

  removeDirectory(path: string): Promise<void> {
    return rmdirAsync(path);
  }

  async syncDirectory(directory: string): Promise<void> {
    // Windows has no handle for a directory to sync; its names are journalled by NTFS.
    if (process.platform === "win32") return;
    try {
      const descriptor = await openAsync(directory, "r", 0);
      await closeAfter({ close: () => closeAsync(descriptor) }, () => fsyncAsync(descriptor));
    } catch (error) {
      if (!isUnableToSync(error)) throw error;
      this.unsynced.add(directory);
    }
  }

  cannotSync(directory: string): boolean {
    return this.unsynced.has(directory);
  }

  async freeBytes(path: string): Promise<number> {
    return availableBytes(await statfsAsync(path));
  }
}

/**
 * A file system that makes new files accessible to the directory's group. This applies only in a
 * setgid directory that is writable by its group but not by others.
 */
export class GroupFileSystem extends NodeFileSystem {}

class NodeFileHandle implements FileHandle {
  readonly #descriptor: number;
  #isOpen = true;
  /** `"written-through"`: every write since the last sync was durable by itself. */
  #state: "dirty" | "synced" | "written-through" = "dirty";
  /** The same file, opened with `O_DSYNC`. */
  #durableDescriptor: number | undefined;
  /** Writes in the thread pool. They may use that descriptor, which must stay open for them. */
  #pooledWrites = 0;
  #canWriteThrough: boolean;
  /** The file's inode number when it was last read. */
  #inode: bigint | undefined;

  constructor(descriptor: number, mode: OpenMode) {
    // On macOS, `O_DSYNC` does not flush the drive's cache as Node's fdatasync does.
    this.#canWriteThrough = process.platform === "linux" && mode !== "read";
    this.#descriptor = descriptor;
  }

  async read(into: Uint8Array, position: number): Promise<number> {
    this.#assertOpen();
    let done = 0;
    while (done < into.length) {
      const left = into.length - done;
      const { bytesRead } = await readAsync(this.#descriptor, into, done, left, position + done);
      if (bytesRead === 0) break;
      done += bytesRead;
    }
    return done;
  }

  readSync(into: Uint8Array, position: number, from = 0, to = into.length): number {
    this.#assertOpen();
    let at = from;
    while (at < to) {
      const count = readSync(this.#descriptor, into, at, to - at, position + at - from);
      if (count === 0) break;
      at += count;
    }
    return at - from;
  }

  write(chunk: Uint8Array, position: number): Promise<void> {
    return this.#writeTo(this.#descriptor, chunk, position);
  }

  writeDurably(chunk: Uint8Array, position: number): Promise<void> {
    const durable = this.#isOpen ? this.#openDurable() : undefined;
    const writing = this.#writeTo(durable ?? this.#descriptor, chunk, position);
    return durable === undefined ? writing.then(() => this.sync()) : writing;
  }

  async #writeTo(descriptor: number, chunk: Uint8Array, position: number): Promise<void> {
    this.#assertOpen();
    this.#pooledWrites += 1;
    try {
      for (let done = 0; done < chunk.length;) {
        const left = chunk.length - done;
        const { bytesWritten } = await writeAsync(descriptor, chunk, done, left, position + done);
        this.#state = "dirty";
        assertProgress(bytesWritten);
        done += bytesWritten;
      }
    } finally {
      this.#pooledWrites -= 1;
      if (!this.#isOpen) this.#closeDurable();
    }
  }

  writeSync(chunk: Uint8Array, position: number, isSyncNext = false): void {
    this.#assertOpen();
    const durable = isSyncNext && this.#state === "synced" ? this.#openDurable() : undefined;
    this.#state = "dirty";
    let done = 0;
    while (done < chunk.length) {
      const left = chunk.length - done;
      const count = fs.writeSync(durable ?? this.#descriptor, chunk, done, left, position + done);
      assertProgress(count);
      done += count;
    }
    if (durable !== undefined) this.#state = "written-through";
  }

  async sync(): Promise<void> {
    this.#assertOpen();
    await fdatasyncAsync(this.#descriptor);
  }

  syncSync(): void {
    this.#assertOpen();
    if (this.#state !== "written-through") fs.fdatasyncSync(this.#descriptor);
    this.#state = "synced";
  }

  async truncate(size: number): Promise<void> {
    this.#assertOpen();
    // A file is truncated when it is sealed, and needs no second descriptor after that.
    this.#closeDurable();
    await ftruncateAsync(this.#descriptor, size);
    this.#state = "dirty";
  }

  /** Devices are not compared, because Windows reports different ones for a path and a handle. */
  isAt(path: string): boolean {
    this.#assertOpen();
    const found = statusOf(path)?.ino;
    if (found === undefined) return false;
    // Some file systems renumber an open file, so a difference is confirmed.
    if (found !== this.#inode) this.#inode = fs.fstatSync(this.#descriptor, { bigint: true }).ino;
    return found === this.#inode;
  }

  async size(): Promise<number> {
    this.#assertOpen();
    return (await fstatAsync(this.#descriptor)).size;
  }

  async close(): Promise<void> {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#closeDurable();
    await closeAsync(this.#descriptor);
  }

  closeSync(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#closeDurable();
    fs.closeSync(this.#descriptor);
  }

  #openDurable(): number | undefined {
    if (!this.#canWriteThrough) return undefined;
    try {
      const flags = fs.constants.O_WRONLY | fs.constants.O_DSYNC;
      this.#durableDescriptor ??= fs.openSync(`/proc/self/fd/${this.#descriptor}`, flags);
    } catch {
      // Without /proc or a free descriptor, fall back to a write followed by a sync.
      this.#canWriteThrough = false;
    }
    return this.#durableDescriptor;
  }

  #closeDurable(): void {
    if (this.#pooledWrites > 0) return;
    const descriptor = this.#durableDescriptor;
    this.#durableDescriptor = undefined;
    try {
      if (descriptor !== undefined) fs.closeSync(descriptor);
    } catch {
      // The error can be ignored. Each write through this descriptor has reported its own result,
      // and the descriptor is released anyway.
    }
  }

  /** A closed descriptor's number may belong to another file, which a write would damage. */
  #assertOpen(): void {
    if (!this.#isOpen) throw Object.assign(new Error("file is closed"), { code: "EBADF" });
  }
}

/** write(2) may store less than asked, but a regular file never stores nothing without an error. */
function assertProgress(count: number): void {
  if (count <= 0) throw Object.assign(new Error("write made no progress"), { code: "EIO" });
}
