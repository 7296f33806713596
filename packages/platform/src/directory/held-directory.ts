/**
 * Pins a directory, so that file operations reach that very directory after it was moved, after
 * `process.chdir`, and when another one has taken its path.
 */

import { posixCode } from "../any-realm.js";
import type { BasicFileHandle, BasicFileSystem, DirectoryRef } from "../ports.js";
import { unlessRefused } from "./directory-ref.js";
import { DirectoryWatch, type IdentityFile, isWithin } from "./directory-watch.js";

/** These methods only compute paths, so their arguments are not redirected. */
const PURE = new Set<PropertyKey>(["join", "resolve"]);

/**
 * Offers a file system that redirects paths below `path` to the held directory. Errors still name
 * the original paths. Writes and syncs fail with `ENOENT` once another program has removed, replaced
 * or truncated their file, or deleted the directory.
 */
export class HeldDirectory<Files extends BasicFileSystem> {
  readonly path: string;
  /** The path by which the operating system finds the directory, whatever it is called. */
  readonly systemPath: string;
  readonly fileSystem: Files;
  readonly #ref: DirectoryRef | undefined;
  readonly #watch: DirectoryWatch | undefined;
  /**
   * The number of calls in progress. The release waits for them, because the number of a closed
   * descriptor may be reused.
   */
  #callCount = 0;
  #isReleased = false;

  /** @param path absolute, as `resolve` of the file system makes it */
  constructor(fileSystem: Files, path: string) {
    this.path = path;
    this.#ref = fileSystem.holdDirectory?.(path);
    this.systemPath = this.#ref?.systemPath ?? path;
    this.#watch = this.#ref && new DirectoryWatch(this.#ref, path);
    this.fileSystem = this.#watch ? this.#redirected(fileSystem, this.#watch) : fileSystem;
  }

  /** From now on, writes also fail if a copy takes the directory's path, or a manifest is changed. */
  identify(identity: IdentityFile): void {
    this.#watch?.identify(identity);
  }

  /**
   * From now on, writes also fail if another program removes a name that matches `pattern` from
   * `directory`. That includes the writes in directories that are held inside this one.
   */
  requireNames(pattern: RegExp, directory: string = this.path): void {
    this.#watch?.requireNames(this.#toSystem(directory) as string, pattern);
  }

  /** As {@link HeldDirectory.requireNames}, for files that no other program may truncate either. */
  requireFiles(pattern: RegExp): void {
    this.#watch?.requireFiles(pattern);
  }

  /** To be called when no file of the directory is used any more. */
  release(): void {
    this.#isReleased = true;
    if (this.#callCount === 0) this.#ref?.release();
  }

  /**
   * Wraps the file system in a proxy that redirects paths. One proxy covers every method, including
   * optional ones, since all take paths as strings.
   */
  #redirected(fileSystem: Files, watch: DirectoryWatch): Files {
    return new Proxy(fileSystem, {
      get: (target, name) => {
        const member: unknown = Reflect.get(target, name, target);
        if (typeof member !== "function") return member;
        if (PURE.has(name)) return member.bind(target) as unknown;
        return (...args: readonly unknown[]) => {
          if (this.#isReleased) return this.#refuse(name);
          const redirected = args.map(this.#toSystem);
          const run = (): unknown => Reflect.apply(member, target, redirected);
          if (!this.#isInside(args[0])) return this.#call(run);
          const [path, second] = redirected as [string, string | undefined];
          if (name === "rename" || name === "unlink" || name === "removeDirectory")
            return this.#call(() => watch.move(path, second, run));
          // Like its files, a directory inside the held one must stay usable for the owner.
          if (name === "makeDirectory")
            return this.#call(() => Reflect.apply(member, target, [path, true]));
          if (name === "holdDirectory")
            return this.#call(run, (ref) => keptAt(path, ref, this.#checkForInner));
          if (second !== "read-write" && second !== "create-exclusive") return this.#call(run);
          return this.#call(run, (file) => {
            watch.add(file as BasicFileHandle, path);
            return file;
          });
        };
      },
    });
  }

  #call(run: () => unknown, complete = (result: unknown): unknown => result): unknown {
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
    const error = Object.assign(new Error(`${this.path} is no longer held`), { code: "EBADF" });
    if (/Sync$|^hold/.test(String(name))) throw error;
    return Promise.reject(error);
  }

  #end(): void {
    this.#callCount -= 1;
    if (this.#isReleased && this.#callCount === 0) this.#ref?.release();
  }

  readonly #checkForInner = (): void => {
    if (!this.#isReleased) this.#watch?.checkForInner();
  };

  #isInside(path: unknown): path is string {
    return typeof path === "string" && isWithin(path, this.path);
  }

  readonly #toSystem = (argument: unknown): unknown =>
    this.#isInside(argument) ? this.systemPath + argument.slice(this.path.length) : argument;

  #named(error: unknown): unknown {
    if (posixCode(error) === "ENOENT" && this.#ref?.isGone() === true) return this.#watch?.gone();
    const { message } = error as { message?: unknown };
    if (typeof message !== "string" || this.#ref === undefined) return error;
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

/**
 * Wraps the reference to a directory inside a held one. The next opening finds such a directory
 * only by its path, so a move counts as a loss.
 */
function keptAt(path: string, result: unknown, checkOuter: () => void): DirectoryRef | undefined {
  const ref = result as DirectoryRef | undefined;
  const stamp = ref?.stamp?.bind(ref);
  if (ref === undefined || stamp === undefined) return ref;
  return {
    systemPath: ref.systemPath,
    isGoneIfMoved: true,
    stamp,
    checkOuter,
    isGone: () => unlessRefused(() => stamp(path) === undefined) ?? false,
    release: () => ref.release(),
  };
}
