/**
 * Pins a directory, so that file operations reach that very directory after it was moved, after
 * `process.chdir`, and when another one has taken its path.
 */

import * as fs from "node:fs";
import { sep } from "node:path";
import { posixCode } from "../any-realm.js";
import type { BasicFileHandle, BasicFileSystem, DirectoryHold, FileHandle } from "../ports.js";

/**
 * Checking that the directory still exists costs a twentieth of a fast disk's sync. So syncs that
 * are less than `PAUSE_MS` apart share one check per `LOOK_MS`.
 */
const LOOK_MS = 1;
const PAUSE_MS = 0.1;

/** These methods only compute paths, so their arguments are not redirected. */
const PURE = new Set<PropertyKey>(["join", "resolve"]);

/**
 * Offers a file system that redirects paths below `path` to the held directory. Errors still name
 * the original paths.
 */
export class HeldDirectory<Files extends BasicFileSystem> {
  readonly path: string;
  /** The path by which the operating system finds the directory, whatever it is called. */
  readonly systemPath: string;
  readonly fileSystem: Files;
  readonly #hold: DirectoryHold | undefined;
  /** Release waits for calls under way: a closed descriptor's number may be used again. */
  #callCount = 0;
  #isReleased = false;
  #lookedAtMs = 0;
  #syncedAtMs = 0;

  /** @param path absolute, as `resolve` of the file system makes it */
  constructor(fileSystem: Files, path: string) {
    this.path = path;
    this.#hold = fileSystem.holdDirectory?.(path);
    this.systemPath = this.#hold?.systemPath ?? path;
    this.fileSystem = this.#hold === undefined ? fileSystem : this.#redirected(fileSystem);
  }

  /** To be called when no file of the directory is used any more. */
  release(): void {
    this.#isReleased = true;
    if (this.#callCount === 0) this.#hold?.release();
  }

  /** A proxy covers every method, optional ones too, since all take paths as strings. */
  #redirected(fileSystem: Files): Files {
    return new Proxy(fileSystem, {
      get: (target, name) => {
        const member: unknown = Reflect.get(target, name, target);
        if (typeof member !== "function") return member;
        if (PURE.has(name)) return member.bind(target) as unknown;
        return (...args: readonly unknown[]) =>
          this.#isReleased
            ? this.#refuse(name)
            : this.#call(() => Reflect.apply(member, target, args.map(this.#toSystem)), args);
      },
    });
  }

  #call(run: () => unknown, [path, mode]: readonly unknown[]): unknown {
    const isWritten = mode === "read-write" || mode === "create-exclusive";
    const complete = (result: unknown) =>
      isWritten ? this.#watched(result as BasicFileHandle, path) : result;
    this.#callCount += 1;
    let result: unknown;
    try {
      result = run();
    } catch (error) {
      this.#end();
      throw this.#named(error);
    }
    if (!isPromise(result)) {
      this.#end();
      return complete(result);
    }
    const named = (error: unknown): never => {
      throw this.#named(error);
    };
    return Promise.resolve(result)
      .then(complete, named)
      .finally(() => this.#end());
  }

  #refuse(name: PropertyKey): unknown {
    const error = failure("EBADF", `${this.path} is no longer held`);
    if (/Sync$|^hold/.test(String(name))) throw error;
    return Promise.reject(error);
  }

  #end(): void {
    this.#callCount -= 1;
    if (this.#isReleased && this.#callCount === 0) this.#hold?.release();
  }

  #isInside(path: unknown): path is string {
    return typeof path === "string" && (path === this.path || path.startsWith(this.path + sep));
  }

  readonly #toSystem = (argument: unknown): unknown =>
    this.#isInside(argument) ? this.systemPath + argument.slice(this.path.length) : argument;

  /** Makes syncs fail once the directory is deleted: data in a nameless file is not durable. */
  #watched(file: BasicFileHandle, path: unknown): BasicFileHandle {
    if (!this.#isInside(path)) return file;
    const sync = file.sync.bind(file);
    const syncSync = file.syncSync.bind(file);
    const writeSync: FileHandle["writeSync"] = file.writeSync.bind(file);
    const writeDurably = file.writeDurably?.bind(file);
    if (writeDurably !== undefined) {
      file.writeDurably = async (chunk, position) => {
        const beganAtMs = performance.now();
        await writeDurably(chunk, position);
        this.#assertThere(beganAtMs);
      };
    }
    file.sync = async () => {
      const beganAtMs = performance.now();
      await sync();
      this.#assertThere(beganAtMs);
    };
    // A write with `isSyncNext` may do the sync's work, so the sync counts as begun with it.
    let writeBeganAtMs: number | undefined;
    file.writeSync = (chunk, position, isSyncNext?: boolean) => {
      writeBeganAtMs = isSyncNext === true ? performance.now() : undefined;
      writeSync(chunk, position, isSyncNext);
    };
    file.syncSync = () => {
      const beganAtMs = writeBeganAtMs ?? performance.now();
      writeBeganAtMs = undefined;
      syncSync();
      this.#assertThere(beganAtMs);
    };
    return file;
  }

  #assertThere(beganAtMs: number): void {
    const nowMs = performance.now();
    const hasPaused = beganAtMs - this.#syncedAtMs >= PAUSE_MS;
    this.#syncedAtMs = nowMs;
    if (!hasPaused && nowMs - this.#lookedAtMs < LOOK_MS) return;
    this.#lookedAtMs = nowMs;
    if (this.#hold?.isGone() === true) throw this.#deleted();
  }

  #deleted(): Error {
    const what = this.#hold?.isGoneIfMoved === true ? "moved or deleted" : "deleted";
    return failure("ENOENT", `${this.path} was ${what} while it was open`);
  }

  #named(error: unknown): unknown {
    if (posixCode(error) === "ENOENT" && this.#hold?.isGone() === true) return this.#deleted();
    const { message } = error as { message?: unknown };
    if (typeof message !== "string" || this.#hold === undefined) return error;
    // The next character is matched too, because descriptor 1 is a prefix of descriptor 12.
    const named = ["/", "'"].reduce(
      (text, end) => text.replaceAll(this.systemPath + end, this.path + end),
      message,
    );
    if (named !== message) (error as Error).message = named;
    return error;
  }
}

/** Checks the shape, because tests may run in another realm than the file system's promises. */
function isPromise(value: unknown): value is PromiseLike<unknown> {
  return typeof value === "object" && value !== null && "then" in value;
}

function failure(code: string, message: string): Error {
  return Object.assign(new Error(message), { code });
}

/** What leads to an open directory by its descriptor, or its inode, where the system has such paths. */
function pathOf(descriptor: number, { dev, ino }: fs.BigIntStats): string | undefined {
  if (process.platform === "linux") return `/proc/self/fd/${descriptor}`;
  return process.platform === "darwin" ? `/.vol/${dev}/${ino}` : undefined;
}

function leadsTo(path: string, held: fs.BigIntStats): boolean {
  const found = fs.statSync(path, { bigint: true, throwIfNoEntry: false });
  return found?.ino === held.ino && found.dev === held.dev;
}

/** Deno opens nothing under `/proc` without `--allow-all`. */
function mayOpen(path: string): boolean {
  if (!("deno" in process.versions)) return true;
  try {
    fs.closeSync(fs.openSync(path, "r"));
    return true;
  } catch {
    return false;
  }
}

/**
 * Holds a directory of this machine's disk.
 * @returns `undefined` where no path leads to a directory that was moved
 */
export function holdOnDisk(directory: string): DirectoryHold | undefined {
  if (process.platform === "win32") return undefined; // Nobody moves a directory with open files there.
  const descriptor = fs.openSync(directory, "r");
  const held = fs.fstatSync(descriptor, { bigint: true });
  const systemPath = pathOf(descriptor, held);
  if (systemPath === undefined || !leadsTo(systemPath, held)) {
    fs.closeSync(descriptor);
    return undefined;
  }
  const isGoneIfMoved = !mayOpen(systemPath);
  const path = isGoneIfMoved ? fs.realpathSync(directory) : systemPath;
  const isMoved = (): boolean => isGoneIfMoved && !leadsTo(path, held);
  let isOpen = true;
  return {
    systemPath: path,
    isGoneIfMoved,
    isGone: () => isOpen && (fs.fstatSync(descriptor).nlink === 0 || isMoved()),
    release: () => {
      if (isOpen) fs.closeSync(descriptor);
      isOpen = false;
    },
  };
}
