/**
 * The layers that snapshots read. A flushed memtable stays in memory for its snapshots until the
 * next flush, which spills what they see of it to temporary runs.
 */
import { Run, sumOf } from "../runs/run.js";
import type { RunFiles } from "../runs/run-files.js";
import type { RunInfo } from "../runs/run-format.js";
import { RunSet } from "../runs/run-set.js";
import { Memtable } from "./memtable.js";

/** A memtable with more views stays in memory, because each one costs as much as a flush. */
const MAX_SPILLS_PER_TABLE = 4;

/** Writes a memtable as of an epoch, or as it is. */
type TableWriter = (table: Memtable, epoch?: number) => Promise<RunInfo[]>;

/** The layers of a disk index at one moment, newest first. */
export interface Layers {
  readonly active: Memtable;
  /** The last visible epoch of `active`. */
  readonly epoch: number;
  readonly frozen: Memtable | undefined;
  readonly runs: RunSet;
  /** The index's count of changes at that moment. */
  readonly changes: number;
}

/** Shared by the snapshots of one moment. */
export interface View {
  layers: Layers | undefined;
  users: number;
  isSpilled: boolean;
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
      view = { layers, users: 0, isSpilled: false };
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
    this.#replace(view, undefined);
    this.#views.delete(view);
  }

  /** The size of the runs that only snapshots keep on disk. */
  get obsoleteBytes(): number {
    const sets = new Set([...this.#views].map(({ layers }) => (layers as Layers).runs));
    const runs = [...sets].flatMap((set) => set.runs.filter((run) => run.isObsolete));
    return sumOf([...new Set(runs)], "bytes");
  }

  /** Spills the views of all memtables except those `inUse`. */
  async spill(inUse: readonly (Memtable | undefined)[], write: TableWriter): Promise<void> {
    const byTable = new Map<Memtable, View[]>();
    for (const view of this.#views) {
      if (view.isSpilled) continue;
      const { active } = view.layers as Layers;
      if (!byTable.has(active)) byTable.set(active, []);
      byTable.get(active)?.push(view);
    }
    for (const [table, views] of byTable) {
      if (inUse.includes(table) || views.length > MAX_SPILLS_PER_TABLE) continue;
      for (const view of views) await this.#spill(view, write);
    }
  }

  async #spill(view: View, write: TableWriter): Promise<void> {
    if (view.layers === undefined) return;
    const { active, epoch, frozen, runs, changes } = view.layers;
    const written: RunInfo[][] = [];
    try {
      written.push(await write(active, epoch));
      if (frozen !== undefined) written.push(await write(frozen));
      if (view.users === 0) return;
      const tiers = written
        .splice(0)
        .filter((tier) => tier.length > 0)
        .map((tier) => tier.map((info) => new Run(this.#files, info)));
      for (const run of tiers.flat()) run.isObsolete = true;
      const all = new RunSet(this.#files, [tiers, ...runs.levels]);
      this.#replace(view, { active: new Memtable(), epoch, frozen: undefined, runs: all, changes });
      view.isSpilled = true;
    } finally {
      await this.#files.remove(written.flat());
    }
  }

  #replace(view: View, layers: Layers | undefined): void {
    const { active, frozen, runs } = view.layers as Layers;
    view.layers = layers;
    runs.release();
    if (view.isSpilled) return;
    for (const table of [active, frozen]) if (table && --table.pins === 0) this.#onUnpinned(table);
  }
}
