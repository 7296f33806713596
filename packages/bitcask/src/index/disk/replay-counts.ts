/**
 * Replay treats every key as new, so that opening reads no runs. This subtracts the entries that
 * those keys replaced from the key count and the live bytes. Until then both are too high, so
 * flushes, merges and `stats()` let it finish first. Reads and writes need not wait.
 */
import { type Clock, turnOfEventLoop } from "@titan/platform";
import { INDEX_SLICE_MS, WorkSlices } from "../../model/work-slices.js";
import { createLocation, type Location } from "../key-index.js";
import type { PendingCounts } from "../persistent-index.js";
import type { DiskIndex } from "./disk-index.js";
import { MemtableCursor } from "./memtable-cursor.js";
import { FOUND } from "./runs/run.js";

export class ReplayCounts implements PendingCounts {
  readonly #index: DiskIndex;
  readonly #onReplaced: (old: Location) => void;
  readonly #slices: WorkSlices;
  readonly #cursor: MemtableCursor;
  readonly #old = createLocation();
  #hasKey: boolean;
  isPending = true;

  /** Takes the keys that are in the active memtable now. */
  constructor(index: DiskIndex, clock: Clock, onReplaced: (old: Location) => void) {
    this.#index = index;
    this.#onReplaced = onReplaced;
    this.#slices = new WorkSlices(clock, INDEX_SLICE_MS);
    this.#cursor = new MemtableCursor(index.active);
    this.#hasKey = this.#cursor.seek(undefined);
  }

  start(): Promise<void> {
    return turnOfEventLoop()
      .then(() => this.finish())
      .catch(() => undefined);
  }

  async finish(): Promise<void> {
    while (this.#step()) {
      const pause = this.#slices.pause();
      if (pause !== undefined) await pause;
    }
  }

  finishNow(): void {
    try {
      while (this.#step());
    } catch {
      // The next flush reports it.
    }
  }

  cancel(): void {
    this.isPending = false;
  }

  #step(): boolean {
    const index = this.#index;
    // The counts of a damaged index are never stored: the next opening rebuilds it.
    if (!this.#hasKey || index.isDamaged) this.isPending = false;
    if (!this.isPending) return false;
    try {
      if (index.tree.current.get(this.#cursor.key, this.#old) === FOUND) {
        this.#onReplaced(this.#old);
      }
    } catch (error) {
      throw index.noteFailure(error);
    }
    this.#hasKey = this.#cursor.next();
    return true;
  }
}
