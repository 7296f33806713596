/**
 * Timers that start a merge (a compaction of data files) in two cases: after deletions, and when the
 * disk is full. Normally a merge is considered when the active file fills up, which may not happen in
 * these cases.
 */

import type { Clock } from "@titan/platform";
import type { FileSet } from "../../files/file-set.js";
import { reclaimableBytes } from "./merge-policy.js";

const PAUSE_MS = 1000;
/** The most intervals to wait for a pause in writing. After that, the check runs anyway. */
const MOST_WAITS = 30;
/**
 * After the disk was found full, the store checks for garbage every `LOOK_MS`, up to `LOOKS` times.
 */
const LOOK_MS = 250;
const LOOKS = 240;

/**
 * Checks whether a merge is due after deletes and overwrites. Deletion records are too small to
 * fill the active file, so the usual check may never come. It waits for a pause in writing, since
 * more records in the same files are likely to become garbage.
 */
export class GarbageWatch {
  readonly #clock: Clock;
  readonly #look: () => void;
  #hasGrown = false;
  #cancel: (() => void) | undefined;
  #isStopped = false;
  /** Whether garbage has been made, and has since stopped growing. */
  isAtRest = false;

  constructor(clock: Clock, look: () => void) {
    this.#clock = clock;
    this.#look = look;
  }

  /** Notes that a record was deleted or overwritten. */
  note(): void {
    this.#hasGrown = true;
    if (this.#cancel === undefined && !this.#isStopped) this.#wait(MOST_WAITS);
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }

  #wait(waitsLeft: number): void {
    this.#hasGrown = false;
    this.isAtRest = false;
    this.#cancel = this.#clock.schedule(PAUSE_MS, () => {
      this.#cancel = undefined;
      if (this.#hasGrown && waitsLeft > 1) return this.#wait(waitsLeft - 1);
      this.isAtRest = !this.#hasGrown;
      // If the writes end here, the pause must still be noticed.
      if (this.#hasGrown) this.#wait(MOST_WAITS);
      this.#look();
    });
  }
}

/**
 * Looks for garbage for a while after a write has found the disk full, so that deleting keys makes
 * room without a call of `merge()`.
 */
export class FullDiskWatch {
  readonly #clock: Clock;
  readonly #files: FileSet;
  /** Merges the files that are worth it. Never rejects. */
  readonly #merge: () => Promise<void>;
  #looksLeft = 0;
  /** The bytes of garbage that the last merge could not reclaim. */
  #garbageLeft = 0;
  #cancel: (() => void) | undefined;
  #isStopped = false;

  constructor(clock: Clock, files: FileSet, merge: () => Promise<void>) {
    this.#clock = clock;
    this.#files = files;
    this.#merge = merge;
  }

  /** Starts looking, because a write has found the disk full. */
  begin(): void {
    this.#looksLeft = LOOKS;
    if (this.#cancel === undefined) this.#lookLater();
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }

  #lookLater(): void {
    if (this.#isStopped) return;
    this.#cancel = this.#clock.schedule(LOOK_MS, () => void this.#look());
  }

  async #look(): Promise<void> {
    if (this.#garbage() > this.#garbageLeft) {
      await this.#merge();
      this.#garbageLeft = this.#garbage();
    }
    this.#cancel = undefined;
    this.#looksLeft -= 1;
    if (this.#looksLeft > 0) this.#lookLater();
  }

  #garbage(): number {
    return this.#files.list().reduce((sum, file) => sum + reclaimableBytes(file), 0);
  }
}
