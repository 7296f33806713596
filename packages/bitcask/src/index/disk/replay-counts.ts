/**
 * Replay treats every key as new, so that opening reads no runs. This subtracts the entries that
 * those keys replaced from the key count and the live bytes. Until then both are too high, so
 * flushes, merges and `stats()` let it finish first. Reads and writes need not wait.
 */
import { type Clock, turnOfEventLoop } from "@titan/platform";
import type { FileSet } from "../../files/file-set.js";
import { INDEX_SLICE_MS, WorkSlices } from "../../model/work-slices.js";
import { createLocation } from "../key-index.js";
import type { DiskIndex } from "./disk-index.js";
import { MemtableCursor } from "./memtable-cursor.js";
import { FOUND } from "./runs/run.js";

export class ReplayCounts {
  readonly #index: DiskIndex;
  readonly #files: FileSet;
  readonly #slices: WorkSlices;
  readonly #cursor: MemtableCursor;
  readonly #old = createLocation();
  #hasKey: boolean;

  /** Takes the keys that are in the active memtable now. */
  constructor(index: DiskIndex, files: FileSet, clock: Clock) {
    this.#index = index;
    this.#files = files;
    this.#slices = new WorkSlices(clock, INDEX_SLICE_MS);
    this.#cursor = new MemtableCursor(index.active);
    this.#hasKey = this.#cursor.seek(undefined);
  }

  /** Works in the background. Never rejects: whoever needs the counts tries again. */
  start(): Promise<void> {
    return turnOfEventLoop()
      .then(() => this.finish())
      .catch(() => undefined);
  }

  /** @throws BitcaskError if a run cannot be read */
  async finish(): Promise<void> {
    while (this.#step()) {
      const pause = this.#slices.pause();
      if (pause !== undefined) await pause;
    }
  }

  /** Blocks. If a run cannot be read, the counts stay too high. */
  finishNow(): void {
    try {
      while (this.#step());
    } catch {
      // The next flush reports it.
    }
  }

  #step(): boolean {
    const index = this.#index;
    // The counts of a damaged index are never stored: the next opening rebuilds it.
    if (!this.#hasKey || index.isDamaged) index.replayCounts = undefined;
    if (index.replayCounts === undefined) return false;
    try {
      if (index.tree.current.get(this.#cursor.key, this.#old) === FOUND) {
        this.#files.get(this.#old.fileId).liveBytes -= this.#old.size;
        index.size -= 1;
      }
    } catch (error) {
      throw index.noteFailure(error);
    }
    this.#hasKey = this.#cursor.next();
    return true;
  }
}
