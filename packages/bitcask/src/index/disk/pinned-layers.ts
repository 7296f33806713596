/**
 * Reference-counts the *layers* of the LSM tree (memtables and sorted runs) that snapshots still read.
 * A flushed memtable stays in memory for its snapshots until it is *spilled*, that is, written to
 * temporary files. Snapshots of the same state share one `View`.
 */

import { Memtable } from "./memtable.js";
import { sumOf } from "./runs/run.js";
import type { RunFiles } from "./runs/run-files.js";
import type { RunSet } from "./runs/run-set.js";
import { SpilledTable } from "./spilled-table.js";

export type Table = Memtable | SpilledTable;

/** The layers of a disk index at one moment, newest first. */
export interface Layers {
  readonly active: Table;
  /** The last visible epoch of `active`. */
  readonly epoch: number;
  readonly frozen: Table | undefined;
  readonly runs: RunSet;
  /** The index's count of changes at that moment. */
  readonly changes: number;
}

/** Shared by the snapshots of one moment. */
export interface View {
  layers: Layers | undefined;
  users: number;
  /** The scans that hold cursors of these layers. */
  readonly scans: Set<{ park(): void; close(): void }>;
}

export class PinnedLayers {
  readonly #files: RunFiles;
  readonly #onUnpinned: (table: Memtable) => void;
  readonly #views = new Set<View>();
  #newest: View | undefined;

  constructor(files: RunFiles, onUnpinned: (table: Memtable) => void) {
    this.#files = files;
    this.#onUnpinned = onUnpinned;
  }

  retain(layers: Layers): View {
    let view = this.#newest;
    if (view?.layers?.changes !== layers.changes || view.layers.runs !== layers.runs) {
      view = { layers, users: 0, scans: new Set() };
      layers.runs.retain();
      for (const table of [layers.active, layers.frozen]) if (table) table.pins += 1;
      this.#views.add(view);
      this.#newest = view;
    }
    view.users += 1;
    return view;
  }

  release(view: View): void {
    if (--view.users > 0) return;
    const { active, frozen, runs } = view.layers as Layers;
    for (const scan of view.scans) scan.close();
    view.layers = undefined;
    this.#views.delete(view);
    runs.release();
    for (const table of [active, frozen]) if (table) this.#unpin(table);
  }

  /** The size of the runs that only snapshots keep on disk. */
  get obsoleteBytes(): number {
    const sets = new Set([...this.#views].map(({ layers }) => (layers as Layers).runs));
    for (const table of this.#tables()) {
      if (table instanceof SpilledTable) sets.add(table.keys).add(table.versions);
    }
    const runs = [...sets].flatMap((set) => set.runs.filter((run) => run.isObsolete));
    return sumOf([...new Set(runs)], "bytes");
  }

  /** Spills all memtables that views read, except those `inUse`. */
  async spill(inUse: readonly (Memtable | undefined)[]): Promise<void> {
    for (const table of this.#tables()) {
      if (table instanceof SpilledTable || inUse.includes(table) || table.pins === 0) continue;
      this.#replace(table, await SpilledTable.write(table, this.#files));
    }
  }

  #tables(): Set<Table> {
    const tables = new Set<Table>();
    for (const { layers } of this.#views) {
      const { active, frozen } = layers as Layers;
      tables.add(active).add(frozen ?? active);
    }
    return tables;
  }

  #replace(table: Memtable, spilled: SpilledTable): void {
    for (const view of this.#views) {
      const layers = view.layers as Layers;
      if (layers.active !== table && layers.frozen !== table) continue;
      for (const scan of view.scans) scan.park();
      view.layers = { ...layers, [layers.active === table ? "active" : "frozen"]: spilled };
      spilled.pins += 1;
      this.#unpin(table);
    }
    if (spilled.pins === 0) spilled.release();
  }

  #unpin(table: Table): void {
    if (--table.pins > 0) return;
    if (table instanceof Memtable) this.#onUnpinned(table);
    else table.release();
  }
}
