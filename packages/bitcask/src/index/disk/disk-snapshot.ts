// A snapshot of the disk index. It pins the *layers* of the LSM tree (its memtables and sorted runs) as
// they were when it was taken, until it is released or garbage collected.

import {
  type Entry,
  KeydirSnapshot,
  type SnapshotRegistry,
  snapshotGone,
} from "../snapshot-registry.js";
import { Memtable } from "./memtable.js";
import type { Layers, PinnedLayers, View } from "./pinned-layers.js";

/**
 * The resources that a snapshot holds. They must not refer to the snapshot, or it would never be
 * garbage collected.
 */
class Pins {
  view: View | undefined;
  companion: { release(): void } | undefined;
  readonly #pinned: PinnedLayers;

  constructor(layers: Layers, pinned: PinnedLayers) {
    this.view = pinned.retain(layers);
    this.#pinned = pinned;
  }

  get isSpilled(): boolean {
    const layers = this.view?.layers;
    return !(layers?.active instanceof Memtable || layers?.frozen instanceof Memtable);
  }

  release(): void {
    this.#pinned.release(this.view as View);
    this.view = undefined;
    this.companion?.release();
  }
}

export class DiskSnapshot extends KeydirSnapshot {
  readonly #pins: Pins;

  constructor(entry: Entry, registry: SnapshotRegistry, layers: Layers, pinned: PinnedLayers) {
    super(entry, registry);
    this.#pins = new Pins(layers, pinned);
    super.releaseWith(this.#pins);
  }

  /** @throws BitcaskError `BITCASK_SNAPSHOT_GONE` */
  view(): View {
    const { view } = this.#pins;
    if (view === undefined) throw snapshotGone();
    return view;
  }

  /** @throws BitcaskError `BITCASK_SNAPSHOT_GONE` */
  layers(): Layers {
    return this.view().layers as Layers;
  }

  override releaseWith(companion: { release(): void }): void {
    this.#pins.companion = companion;
  }
}
