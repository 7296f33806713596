/**
 * Decides which tombstones a merge has to copy. Dropping one too early revives the deleted value at
 * the next opening, and never dropping it makes the store grow with each deleted key.
 *
 * A tombstone is copied if a file outside the step may hold a value that it deletes. No record below
 * a file's `horizon` deletes any of its values, so only the tombstones from there on are needed.
 *
 * For example, file 1 holds the records 1 to 100, and file 2 the tombstone 150. A merge of file 2
 * alone copies it. If file 1 is merged when the log has reached 200, its output holds only values that
 * were live then, and has the horizon 200. The next merge of file 2 drops the tombstone.
 */

import { toLatin1 } from "@titan/kv-common";
import { type DataFile, hintFileName } from "../../files/data-file.js";
import { createHintEntry, readHintEntry } from "../../files/format/hint-format.js";
import { CONTROL, TOMBSTONE } from "../../files/format/record-format.js";
import { createLocation } from "../../index/key-index.js";
import { readHint } from "../../index/load/file-loader.js";
import { WorkSlices } from "../../model/work-slices.js";
import type { StoreParts } from "../store-parts.js";

/** Bounds the memory of a step. A damaged file beyond this counts as if it could hold any key. */
const MAX_LISTED_KEYS = 1_000_000;

/**
 * The lowest sequence number outside the sealed files. All earlier records are durable and in the
 * index. A later one may be in the log while the index still has the value that it deletes.
 */
export function firstUnsealedSequence({ log }: StoreParts): number {
  return Math.min(log.file.minSequence, log.upcomingSequence);
}

/**
 * Advances the horizon of each sealed file whose values are all live. Data that never changes then
 * keeps no tombstones, and need not be rewritten.
 * @throws BitcaskError if a disk index cannot be read
 */
export async function advanceHorizons(parts: StoreParts): Promise<void> {
  const { files, keydir } = parts;
  const sequence = firstUnsealedSequence(parts);
  const counts = keydir.persistent?.pendingCounts;
  if (counts !== undefined) await counts.finish();
  // A damaged index may count a replaced value as live.
  if (keydir.persistent?.isDamaged === true) return;
  for (const file of files.list()) {
    if (file.isSealed && file.deadBytes === file.keptTombstoneBytes) file.liveAtSequence = sequence;
  }
}

/** The tombstones that one step of a merge must copy. */
export class NeededTombstones {
  readonly #parts: StoreParts;
  /** The damaged files outside the step. No merge will advance their horizons. */
  readonly #damaged: readonly DataFile[];
  /** All tombstones from this sequence number on are needed. */
  #horizon: number;
  /** The keys of the dead values in damaged files, each with its highest sequence number there. */
  readonly #listed = new Map<string, number>();

  /** @param others the files outside the step */
  constructor(parts: StoreParts, others: readonly DataFile[]) {
    this.#parts = parts;
    this.#damaged = others.filter(({ isUnmergeable }) => isUnmergeable);
    const sound = others.filter(({ isUnmergeable }) => !isUnmergeable);
    this.#horizon = Math.min(parts.log.upcomingSequence, ...sound.map(({ horizon }) => horizon));
  }

  /** Finds out what the damaged files need. It must have ended before the first `take`. */
  async examineDamagedFiles(): Promise<void> {
    for (const file of this.#damaged) {
      if (file.horizon >= this.#horizon) continue;
      const isListed = await this.#listDeadKeys(file).catch(() => false);
      if (!isListed) this.#horizon = file.horizon;
    }
  }

  /** @returns whether the tombstone is needed, in which case the caller must copy it */
  take(key: Uint8Array, sequence: number): boolean {
    if (sequence >= this.#horizon) return true;
    if (this.#listed.size === 0) return false;
    const keyText = toLatin1(key);
    const deadSequence = this.#listed.get(keyText);
    if (deadSequence === undefined || sequence < deadSequence) return false;
    // One tombstone is enough, however often the key was deleted.
    this.#listed.delete(keyText);
    return true;
  }

  /**
   * Reads the keys from the file's hint. The file itself cannot tell which key a damaged record has,
   * and that record returns if the damage was temporary.
   * @returns whether all of them are listed
   */
  async #listDeadKeys(file: DataFile): Promise<boolean> {
    const { options, directory, manifest, keydir } = this.#parts;
    if (keydir.persistent !== undefined) return false;
    const { fileSystem } = options;
    const path = fileSystem.join(directory, hintFileName(file.id));
    const slices = new WorkSlices(options.clock);
    const hint = await readHint(fileSystem, path, file, manifest.current.storeId, slices);
    if (typeof hint !== "object" || hint.coveredBytes !== file.size) return false;
    const entry = createHintEntry();
    const found = createLocation();
    for (const entries of hint.chunks) {
      for (let at = 0; readHintEntry(entries, at, entry); at = entry.end) {
        const pause = slices.pause();
        if (pause !== undefined) await pause;
        if (entry.flags & (TOMBSTONE | CONTROL)) continue;
        const key = entries.subarray(entry.keyStart, entry.keyStart + entry.keySize);
        const isLive =
          keydir.get(key, found) && found.fileId === file.id && found.position === entry.position;
        if (isLive) continue;
        if (this.#listed.size === MAX_LISTED_KEYS) return false;
        const keyText = toLatin1(key);
        this.#listed.set(keyText, Math.max(entry.sequence, this.#listed.get(keyText) ?? 0));
      }
    }
    return true;
  }
}
