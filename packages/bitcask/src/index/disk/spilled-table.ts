/**
 * A flushed memtable that snapshots still read, in temporary runs. It is written once, with every
 * version of each key, so its cost does not depend on the number of snapshots.
 *
 * ```
 * keys:     key             → position: the key's number, size: its first epoch
 * versions: number, ~epoch  → location or tombstone
 * ```
 *
 * *Runs* are sorted files. An *epoch* is a version number of the memtable, and each snapshot reads one
 * epoch. The first table reuses the `position` and `size` fields of a location for its own values.
 */

import type { RunInfo } from "../../files/format/run-format.js";
import { createLocation, type Location } from "../key-index.js";
import type { KeyWords } from "../keys/key-words.js";
import type { Memtable } from "./memtable.js";
import { MemtableCursor } from "./memtable-cursor.js";
import type { MergeCursor } from "./runs/merge-cursor.js";
import { ABSENT, DELETED, FOUND, type Lookup, Run } from "./runs/run.js";
import type { RunFiles } from "./runs/run-files.js";
import { RunKey } from "./runs/run-key.js";
import { RunSet } from "./runs/run-set.js";
import { RunWriter } from "./runs/run-writer.js";

const LAST_EPOCH = 0x7fff_ffff;

export class SpilledTable {
  /** The number of views that read this table. */
  pins = 0;
  readonly keys: RunSet;
  readonly versions: RunSet;

  private constructor(keys: RunSet, versions: RunSet) {
    this.keys = keys;
    this.versions = versions;
  }

  /** @param table must no longer change */
  static async write(table: Memtable, files: RunFiles): Promise<SpilledTable> {
    const keys = new RunWriter(files);
    const versions = new RunWriter(files);
    const cursor = new MemtableCursor(table);
    const head = createLocation();
    const location = createLocation();
    const name = new RunKey();
    try {
      for (let hasKey = cursor.seek(undefined); hasKey; hasKey = cursor.next()) {
        head.position += 1;
        for (let at = cursor.address; at !== 0; at = table.versionAt(at, head.size - 1)) {
          head.size = table.epochOf(at);
          nameVersion(name, head.position, head.size);
          const isFull = table.read(at, location)
            ? versions.add(name, location)
            : versions.addTombstone(name, location.sequence);
          if (isFull) await versions.drain();
        }
        if (keys.add(cursor.key, head)) await keys.drain();
      }
      const tiers = [await keys.finish(), await versions.finish()] as const;
      return new SpilledTable(temporarySet(files, tiers[0]), temporarySet(files, tiers[1]));
    } catch (error) {
      await Promise.all([keys.abort(), versions.abort()]);
      throw error;
    }
  }

  get(key: KeyWords, epoch: number, out: Location): Lookup {
    if (this.keys.get(key, out) === ABSENT || out.size > epoch) return ABSENT;
    const versions = this.versions.cursor();
    try {
      versions.seek(nameVersion(new RunKey(), out.position, epoch));
      versions.location(out);
      return versions.isTombstone ? DELETED : FOUND;
    } finally {
      versions.close();
    }
  }

  /** Removes the files. */
  release(): void {
    this.keys.release();
    this.versions.release();
  }
}

/** As `MemtableCursor`, for a spilled table. */
export class SpilledCursor {
  readonly #keys: MergeCursor;
  readonly #versions: MergeCursor;
  readonly #epoch: number;
  readonly #head = createLocation();
  readonly #name = new RunKey();

  constructor(table: SpilledTable, epoch: number, reverse: boolean) {
    this.#keys = table.keys.cursor({ reverse });
    this.#versions = table.versions.cursor();
    this.#epoch = epoch;
  }

  get key(): KeyWords {
    return this.#keys.key;
  }

  get isTombstone(): boolean {
    return this.#versions.isTombstone;
  }

  seek(key: KeyWords | undefined, inclusive?: boolean): boolean {
    return this.#keys.seek(key, inclusive) && this.#findVisible();
  }

  next(): boolean {
    return this.#keys.next() && this.#findVisible();
  }

  location(out: Location): void {
    this.#versions.location(out);
  }

  close(): void {
    this.#keys.close();
    this.#versions.close();
  }

  #findVisible(): boolean {
    const head = this.#head;
    for (this.#keys.location(head); head.size > this.#epoch; this.#keys.location(head)) {
      if (!this.#keys.next()) return false;
    }
    return this.#versions.seek(nameVersion(this.#name, head.position, this.#epoch));
  }
}

/**
 * Builds the key of a version in `versions`. Newer versions sort first, so a seek finds the one
 * that `epoch` sees.
 */
function nameVersion(name: RunKey, keyNumber: number, epoch: number): RunKey {
  const words = name.resize(8);
  words[0] = keyNumber;
  words[1] = LAST_EPOCH - Math.min(epoch, LAST_EPOCH);
  return name;
}

function temporarySet(files: RunFiles, tier: readonly RunInfo[]): RunSet {
  const runs = tier.map((info) => new Run(files, info));
  for (const run of runs) run.isObsolete = true;
  return new RunSet(files, runs.length === 0 ? [] : [[runs]]);
}
