/**
 * Detects changes by other programs that would hide this process's writes from the next opening of
 * a directory. For example, if someone deletes the active data file, writes to its descriptor still
 * succeed but are lost. This check makes them fail.
 *
 * Usually one `stat` of the directory shows that no name has changed, so single files are rarely
 * looked up.
 */

import { readFileSync } from "node:fs";
import { basename, dirname, sep } from "node:path";
import { isError } from "../any-realm.js";
import type { BasicFileHandle, DirectoryRef } from "../ports.js";
import type { CheckDepth } from "./check-pace.js";
import { DirectoryLock } from "./directory-lock.js";
import { stampOf, statusOf, unlessRefused } from "./directory-ref.js";
import { RequiredNames, TRUST_MS } from "./required-names.js";
import { RequiredSizes } from "./required-sizes.js";
import { type FileWatcher, WatchedFile } from "./watched-file.js";

/** How often writes in an inner directory check the required names of the outer one. */
const OUTER_CHECK_MS = 1;

/** Libraries have their own copies of this class, so it is recognized by its name. */
class DisplacedFile extends Error {
  override readonly name = "DisplacedFile";
  readonly code = "ENOENT";
}

/**
 * Searches `error` and its causes for an error which reports that a file in use was removed,
 * replaced or truncated.
 */
export function findDisplacement(error: unknown): Error | undefined {
  if (!isError(error)) return undefined;
  return error.name === "DisplacedFile" ? error : findDisplacement(error.cause);
}

/** The file that tells which store or log a directory holds. */
export interface IdentityFile {
  readonly name: string;
  /** Bytes that it contains in every copy of the directory, and in no other directory. */
  readonly id: Buffer;
  /** Whether it lists the other files, so that they are not found without it. */
  readonly isManifest: boolean;
}

interface Manifest {
  readonly path: string;
  /** `undefined` if it could not be read. The next check then accepts what it finds. */
  bytes: Buffer | undefined;
  stamp?: bigint;
  isBeingReplaced?: boolean;
}

export class DirectoryWatch implements FileWatcher {
  readonly #ref: DirectoryRef;
  readonly #path: string;
  readonly #files = new Set<WatchedFile>();
  readonly #required: RequiredNames[] = [];
  #sizes: RequiredSizes | undefined;
  #checkedForInnerAtMs = Number.NEGATIVE_INFINITY;
  #identity: IdentityFile | undefined;
  #manifest: Manifest | undefined;
  #stamp: bigint | undefined;
  #changedAtMs = 0;
  #countedAtMs = 0;
  /** A counter that increases whenever a name in the directory may have changed. */
  #changeCount = 0;

  /** @param path the directory's path when it was opened, which messages show */
  constructor(ref: DirectoryRef, path: string) {
    this.#ref = ref;
    this.#path = path;
  }

  identify(identity: IdentityFile): void {
    this.#identity = identity;
    const path = this.#ref.systemPath + sep + identity.name;
    if (identity.isManifest) this.#manifest = { path, bytes: contentOf(path) };
  }

  /** This method and the following ones take system paths; see `HeldDirectory.systemPath`. */
  requireNames(directory: string, pattern: RegExp): void {
    if (this.#ref.stamp !== undefined) this.#required.push(new RequiredNames(directory, pattern));
  }

  requireFiles(pattern: RegExp): void {
    if (this.#ref.stamp === undefined) return;
    this.requireNames(this.#ref.systemPath, pattern);
    this.#sizes = new RequiredSizes(this.#ref.systemPath, pattern, this.#files);
  }

  /** Called for the writes in a directory that is held inside this one. */
  checkForInner(): void {
    const nowMs = performance.now();
    if (nowMs - this.#checkedForInnerAtMs < OUTER_CHECK_MS) return;
    this.#checkRequired(nowMs, undefined);
    this.#checkedForInnerAtMs = nowMs;
  }

  add(file: BasicFileHandle, path: string): void {
    // Competing processes may remove the lock's temporary files, which is harmless.
    if (DirectoryLock.owns(basename(path))) return;
    this.#files.add(new WatchedFile(file, path, this));
    this.#sizes?.learn(path, this.#files);
  }

  onClosed(file: WatchedFile): void {
    this.#files.delete(file);
    this.#sizes?.onClosed(file);
  }

  /**
   * Runs a rename by this process, or a removal if there is no `to`. Before the manifest is
   * replaced, all synced files are checked, because the new manifest must not describe files that
   * another program has replaced.
   */
  async move(from: string, to: string | undefined, run: () => unknown): Promise<void> {
    const manifest = to === this.#manifest?.path ? this.#manifest : undefined;
    if (manifest !== undefined) {
      this.#checkDirectory("full");
      for (const file of this.#files) {
        if (file.wasSynced) this.#checkFile(file, "full", !file.isReplacedByEqual());
      }
      this.#checkSizes();
      manifest.isBeingReplaced = true;
    }
    const next = manifest && { path: manifest.path, bytes: contentOf(from) };
    const moved = [...this.#files].filter(({ path }) => isWithin(path, from) || path === to);
    for (const file of moved) file.moveCount += 1;
    const excuses = this.#required.map((names) => names.excuse(from));
    this.#sizes?.forget(from);
    if (to !== undefined) this.#sizes?.forget(to);
    try {
      await run();
      if (next !== undefined) this.#manifest = next;
      for (const file of moved) {
        if (to === undefined || file.path === to) file.hasName = false;
        else file.path = to + file.path.slice(from.length);
      }
      if (to !== undefined) this.#sizes?.learn(to, this.#files);
    } finally {
      if (manifest !== undefined) manifest.isBeingReplaced = false;
      for (const file of moved) file.moveCount -= 1;
      for (const end of excuses) end();
    }
  }

  check(file: WatchedFile, depth: CheckDepth): void {
    this.#checkDirectory(depth);
    const mayHaveChanged = file.checkedChange !== this.#changeCount;
    file.checkedChange = this.#changeCount;
    this.#checkFile(file, depth, mayHaveChanged || dirname(file.path) !== this.#ref.systemPath);
    this.#checkSizes(file);
  }

  /** The error for a directory that is gone. */
  gone(): Error {
    const what = this.#ref.isGoneIfMoved === true ? "moved or deleted" : "deleted";
    return this.#changed(this.#ref.systemPath, what);
  }

  #checkFile(file: WatchedFile, depth: CheckDepth, withName: boolean): void {
    const change = file.findChange(depth, withName);
    if (change !== undefined) throw this.#changed(file.path, change);
  }

  #checkSizes(writing?: WatchedFile): void {
    const truncated = this.#sizes?.findTruncated(writing);
    if (truncated !== undefined) throw this.#changed(truncated, "truncated");
  }

  #checkDirectory(depth: CheckDepth): void {
    const stamp = unlessRefused(() => this.#ref.stamp?.(this.#path));
    const nowMs = performance.now();
    if (stamp === undefined || stamp !== this.#stamp) this.#changedAtMs = nowMs;
    this.#stamp = stamp;
    // Names are looked up again after a while, in case the timestamp comes from a cache.
    const isTrusted = nowMs - this.#changedAtMs >= TRUST_MS && nowMs - this.#countedAtMs < TRUST_MS;
    if (!isTrusted) {
      this.#changeCount += 1;
      this.#countedAtMs = nowMs;
    }
    if (stamp === undefined) this.#checkMoved();
    const manifest = this.#manifest;
    if (manifest !== undefined && (!isTrusted || depth === "full")) {
      const change = unlessRefused(() => findChange(manifest));
      if (change !== undefined) throw this.#changed(manifest.path, change);
    }
    this.#checkRequired(nowMs, stamp);
    if (depth !== "recheck") this.#ref.checkOuter?.();
  }

  /** @param stamp the held directory's stamp, if it was just read */
  #checkRequired(nowMs: number, stamp: bigint | undefined): void {
    for (const names of this.#required) {
      const known = names.path === this.#ref.systemPath ? stamp : undefined;
      const missing = names.findMissing(nowMs, known);
      if (missing !== undefined) throw this.#changed(missing, "removed or renamed");
    }
  }

  /**
   * Checks a directory that is no longer at its original path. A move is allowed. But if a copy or
   * other data has taken the path, this throws, because the next opening there would miss later
   * writes.
   */
  #checkMoved(): void {
    if (this.#ref.isGone()) throw this.gone();
    if (this.#identity === undefined || this.#ref.stamp === undefined) return;
    const { name, id } = this.#identity;
    const isCopy = contentOf(this.#path + sep + name)?.includes(id);
    if (isCopy === undefined) return;
    // Look again, since the directory itself may be back, or the first `stat` may have failed.
    if (unlessRefused(() => this.#ref.stamp?.(this.#path) === undefined) !== true) return;
    if (isCopy) throw this.#changed(this.#ref.systemPath, "replaced by a copy");
    throw new DisplacedFile(
      `${this.#path} was replaced by other data while it was open, so the next opening would miss ` +
        "further writes. Close it before you replace it, and open it again at its new path",
    );
  }

  #changed(systemPath: string, what: string): Error {
    const path = this.#path + systemPath.slice(this.#ref.systemPath.length);
    return new DisplacedFile(`${path} was ${what} while it was open`);
  }
}

/** Compares the manifest's content, so that `touch`, `chmod` or an identical copy is no change. */
function findChange(manifest: Manifest): string | undefined {
  if (manifest.isBeingReplaced === true) return undefined;
  const found = statusOf(manifest.path);
  if (found === undefined) return "removed or renamed";
  if (stampOf(found) === manifest.stamp) return undefined;
  const bytes = readFileSync(manifest.path);
  manifest.bytes ??= bytes;
  if (!bytes.equals(manifest.bytes)) return "replaced or overwritten";
  manifest.stamp = stampOf(found);
  return undefined;
}

function contentOf(path: string): Buffer | undefined {
  return unlessRefused(() => readFileSync(path));
}

export function isWithin(path: string, directory: string): boolean {
  return path === directory || path.startsWith(directory + sep);
}
