/**
 * Gives each scan its *view*, the snapshot of the store from which it reads.
 *
 * The number of open snapshots is limited, and the oldest scans are aborted when it is exceeded. To
 * keep a burst of scans from causing that, only the first `UNSHARED_VIEWS` scans that start without
 * yielding get a view each. Later ones share a view, provided that neither the data nor the store's
 * time has changed.
 */
import { FrozenView, type ScannedStore } from "./scan.js";

const UNSHARED_VIEWS = 64;
const SETTLED = Promise.resolve();

type Source = ScannedStore & {
  readonly queue: { readonly written: { readonly roundCount: number } };
};

export class ScanViews {
  readonly #store: Source;
  /** The scans that have begun since the program last yielded. */
  #begun = 0;
  #shared: { readonly view: FrozenView; readonly roundCount: number } | undefined;

  constructor(store: Source) {
    this.#store = store;
  }

  take(hasValues: boolean): FrozenView {
    if (++this.#begun === 1) void SETTLED.then(this.#endBurst);
    const shared = this.#shared;
    const { roundCount } = this.#store.queue.written;
    const isSame =
      shared?.roundCount === roundCount && shared.view.now() === this.#store.time.now();
    if (isSame && shared.view.snapshot.isOpen) return shared.view.share();
    const view = new FrozenView(this.#store);
    view.snapshot.markAsScan();
    if (this.#begun > UNSHARED_VIEWS) this.#shared = { view, roundCount };
    else if (!hasValues) view.releaseFiles();
    return view;
  }

  readonly #endBurst = (): void => {
    this.#begun = 0;
    this.#shared = undefined;
  };
}
