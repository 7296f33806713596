import type { IndexSnapshot } from "../keydir/key-index.js";
import { snapshotGone } from "../keydir/snapshot-registry.js";
import type { RunSet } from "../runs/run-set.js";
import type { Memtable } from "./memtable.js";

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

/** What a snapshot holds. It must not refer to the snapshot, or that would never be collected. */
class Pins {
  layers: Layers | undefined;
  companion: { release(): void } | undefined;
  readonly #onUnpinned: (table: Memtable) => void;

  constructor(layers: Layers, onUnpinned: (table: Memtable) => void) {
    this.layers = layers;
    this.#onUnpinned = onUnpinned;
    layers.runs.retain();
    for (const table of [layers.active, layers.frozen]) if (table) table.pins += 1;
  }

  release(): void {
    const { active, frozen, runs } = this.layers as Layers;
    this.layers = undefined;
    runs.release();
    for (const table of [active, frozen]) if (table && --table.pins === 0) this.#onUnpinned(table);
    this.companion?.release();
  }
}

export class DiskSnapshot implements IndexSnapshot {
  readonly #registered: IndexSnapshot;
  readonly #pins: Pins;

  constructor(registered: IndexSnapshot, layers: Layers, onUnpinned: (table: Memtable) => void) {
    this.#registered = registered;
    this.#pins = new Pins(layers, onUnpinned);
    registered.releaseWith(this.#pins);
  }

  /** @throws BitcaskError `BITCASK_SNAPSHOT_GONE` */
  layers(): Layers {
    if (this.#pins.layers === undefined) throw snapshotGone();
    return this.#pins.layers;
  }

  get sequence(): number {
    return this.#registered.sequence;
  }

  get isOpen(): boolean {
    return this.#registered.isOpen;
  }

  markAsScan(): void {
    this.#registered.markAsScan();
  }

  releaseWith(companion: { release(): void }): void {
    this.#pins.companion = companion;
  }

  touch(): void {
    this.#registered.touch();
  }

  release(): void {
    this.#registered.release();
  }
}
