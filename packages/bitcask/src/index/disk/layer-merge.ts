/**
 * A merging iterator over the *layers* of a snapshot of the LSM tree: the active memtable, the one
 * being flushed, and the sorted runs. For each key, the newest layer wins. A *tier* is a sequence of
 * runs with disjoint keys, and a *spilled* table is a memtable that was moved to temporary files.
 */

import { PAGE_BYTES } from "../../files/format/run-format.js";
import type { Location } from "../key-index.js";
import type { RangeEnd } from "../key-range.js";
import { compareKeyWords, type KeyWords } from "../keys/key-words.js";
import { MemtableCursor } from "./memtable-cursor.js";
import type { Layers, Table } from "./pinned-layers.js";
import type { MergeCursor } from "./runs/merge-cursor.js";
import type { Tier } from "./runs/run.js";
import { SpilledCursor, SpilledTable } from "./spilled-table.js";

export interface LayerEntry {
  readonly key: KeyWords;
  readonly isTombstone: boolean;
  location(out: Location): void;
}

interface LayerCursor extends LayerEntry {
  seek(key: KeyWords | undefined, inclusive?: boolean): boolean;
  next(): boolean;
  close?(): void;
}

/** The memory per tier: an index block, a data block, and the objects that read them. */
const TIER_BYTES = 2 * PAGE_BYTES + 2048;

/** Each move returns the layer that has the entry, or `undefined` after `last`. */
export class LayerMerge {
  /** About how much memory it holds. */
  readonly bytes: number;
  readonly #layers: LayerCursor[] = [];
  readonly #runs: MergeCursor;
  readonly #last: RangeEnd | undefined;
  readonly #step: 1 | -1;
  /** The layers that have entries left, newest first. */
  #open: LayerCursor[] = [];
  #current: LayerCursor | undefined;

  constructor({ active, epoch, frozen, runs }: Layers, reverse: boolean, last?: RangeEnd) {
    this.#layers.push(cursorOf(active, epoch, reverse));
    if (frozen !== undefined) this.#layers.push(cursorOf(frozen, Infinity, reverse));
    const spilled = this.#layers.filter((layer) => layer instanceof SpilledCursor);
    this.bytes = (1 + runs.tiers.length + 2 * spilled.length) * TIER_BYTES;
    this.#runs = runs.cursor({ reverse });
    this.#layers.push(this.#runs);
    this.#last = last;
    this.#step = reverse ? -1 : 1;
  }

  seek(to: RangeEnd | undefined): LayerCursor | undefined {
    this.#open = this.#layers.filter((layer) => layer.seek(to?.key, to?.inclusive));
    return this.#select();
  }

  next(): LayerCursor | undefined {
    const open = this.#open;
    const current = this.#current as LayerCursor;
    for (let index = open.length - 1; ; index--) {
      const layer = open[index] as LayerCursor;
      const hasKey = layer === current || compareKeyWords(layer.key, current.key) === 0;
      if (hasKey && !layer.next()) open.splice(index, 1);
      if (layer === current) return this.#select();
    }
  }

  /** The tiers in which `next` goes to another block. */
  tiersToRead(): Tier[] {
    const key = this.#current?.key;
    return key && compareKeyWords(this.#runs.key, key) === 0 ? this.#runs.tiersToRead() : [];
  }

  close(): void {
    for (const layer of this.#layers.splice(0)) layer.close?.();
  }

  #select(): LayerCursor | undefined {
    let best: LayerCursor | undefined;
    for (const layer of this.#open) {
      if (best === undefined || compareKeyWords(layer.key, best.key) * this.#step < 0) best = layer;
    }
    this.#current = best;
    const last = this.#last;
    if (best === undefined || last === undefined) return best;
    const order = compareKeyWords(best.key, last.key) * this.#step;
    return order < 0 || (order === 0 && last.inclusive) ? best : undefined;
  }
}

function cursorOf(table: Table, epoch: number, reverse: boolean): LayerCursor {
  return table instanceof SpilledTable
    ? new SpilledCursor(table, epoch, reverse)
    : new MemtableCursor(table, epoch, reverse);
}
