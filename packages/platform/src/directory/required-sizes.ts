/**
 * Detects that another program has truncated a file which is not being written, but which the next
 * opening needs.
 */

import { readdirSync } from "node:fs";
import { basename, dirname, sep } from "node:path";
import { statusOf, unlessRefused } from "./directory-ref.js";
import type { WatchedFile } from "./watched-file.js";

/** The minimum time between two checks. Each covers the next few files, in rotation. */
const TURN_MS = 50;
const FILES_PER_YIELD = 8;

/** Tracks the minimum sizes of the files in one directory that match a pattern. */
export class RequiredSizes {
  readonly #directory: string;
  readonly #pattern: RegExp;
  /**
   * The minimum size of each file, keyed by path, in the order in which the files are checked next.
   * A file that is open for writing is stored as its `WatchedFile`, which tracks its own size.
   */
  readonly #sizes = new Map<string, number | WatchedFile>();
  #checkedAtMs = performance.now();
  #isAllDue = false;
  #truncated: string | undefined;

  constructor(directory: string, pattern: RegExp, open: ReadonlySet<WatchedFile>) {
    this.#directory = directory;
    this.#pattern = pattern;
    for (const name of unlessRefused(() => readdirSync(directory)) ?? []) {
      this.learn(directory + sep + name, open);
    }
  }

  /** Called when this process has opened `path` for writing, or has given a file that name. */
  learn(path: string, open: ReadonlySet<WatchedFile>): void {
    if (dirname(path) !== this.#directory || !this.#pattern.test(basename(path))) return;
    const file = [...open].findLast((one) => one.hasName && one.path === path);
    this.#sizes.set(path, file ?? sizeOf(path) ?? 0);
    // Check all files next time. For a log without a manifest, this new file is the only sign of a
    // rotation.
    this.#isAllDue ||= file !== undefined;
  }

  /** Called before this process renames, replaces or removes `path`. */
  forget(path: string): void {
    this.#sizes.delete(path);
  }

  onClosed(file: WatchedFile): void {
    if (this.#sizes.get(file.path) === file) this.#sizes.set(file.path, file.minSize);
  }

  /**
   * @param writing the file being written, which checks itself. Without it, all files are checked.
   * @returns the path of a file that has become shorter. Once one is found, every later call
   *   returns it.
   */
  findTruncated(writing?: WatchedFile): string | undefined {
    const nowMs = performance.now();
    const isAll = writing === undefined || this.#isAllDue;
    if (!isAll && nowMs - this.#checkedAtMs < TURN_MS) return this.#truncated;
    this.#checkedAtMs = nowMs;
    this.#isAllDue = false;
    let left = isAll ? this.#sizes.size : Math.min(this.#sizes.size, FILES_PER_YIELD);
    for (const [path, known] of this.#sizes) {
      if (left-- === 0) break;
      this.#sizes.delete(path);
      this.#sizes.set(path, known);
      if (known === writing) continue;
      const minSize = typeof known === "number" ? known : known.minSize;
      if ((sizeOf(path) ?? minSize) < minSize) this.#truncated ??= path;
    }
    return this.#truncated;
  }
}

function sizeOf(path: string): number | undefined {
  const found = unlessRefused(() => statusOf(path));
  return found && Number(found.size);
}
