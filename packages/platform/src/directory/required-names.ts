/**
 * Detects that another program has removed a file which is not being written, but which the next
 * opening needs.
 */

import { readdirSync } from "node:fs";
import { sep } from "node:path";
import { stampOf, statusOf, unlessRefused } from "./directory-ref.js";

/**
 * Timestamps are coarse, and some file systems cache them. So an unchanged one is trusted only
 * when it is this old.
 */
export const TRUST_MS = 25;
/**
 * A directory with more names is listed only twice for each change: when its timestamp changes, and
 * when that timestamp is old enough to be trusted.
 */
const MAX_CHEAP_NAMES = 32;

/**
 * Tracks the names in one directory that match a pattern. The directory is listed again whenever it
 * has changed.
 */
export class RequiredNames {
  readonly path: string;
  readonly #pattern: RegExp;
  /** Paths that this process is renaming or removing. */
  readonly #leaving: string[] = [];
  #known = new Set<string>();
  #stamp: bigint | undefined;
  #changedAtMs = 0;
  #isSettled = false;

  /** @param path the operating system's path to the directory, which need not exist yet */
  constructor(path: string, pattern: RegExp) {
    this.path = path;
    this.#pattern = pattern;
    this.findMissing(performance.now());
  }

  /**
   * Call this before this process renames or removes `path`, so that it is not reported as missing.
   * @returns a function to call afterwards
   */
  excuse(path: string): () => void {
    this.#leaving.push(path);
    return () => {
      this.#leaving.splice(this.#leaving.indexOf(path), 1);
      if (this.#known.delete(path)) this.#isSettled = false;
    };
  }

  /** @returns the path of a name that has vanished */
  findMissing(nowMs: number, stamp: bigint | undefined = this.#readStamp()): string | undefined {
    if (stamp !== this.#stamp) this.#changedAtMs = nowMs;
    const isTrusted = nowMs - this.#changedAtMs >= TRUST_MS;
    const mayWait = !isTrusted && this.#known.size > MAX_CHEAP_NAMES;
    if (stamp === this.#stamp && (this.#isSettled || mayWait)) return undefined;
    const names = stamp === undefined ? [] : unlessRefused(() => readdirSync(this.path));
    if (names === undefined) return undefined;
    const found = new Set<string>();
    for (const name of names) if (this.#pattern.test(name)) found.add(this.path + sep + name);
    for (const path of this.#known) {
      if (found.has(path) || this.#leaving.includes(path)) continue;
      // A listing may miss a name that is being replaced.
      if (unlessRefused(() => statusOf(path) === undefined) === true) return path;
      found.add(path);
    }
    this.#known = found;
    this.#stamp = stamp;
    this.#isSettled = isTrusted;
    return undefined;
  }

  #readStamp(): bigint | undefined {
    const found = unlessRefused(() => statusOf(this.path));
    return found && stampOf(found);
  }
}
