/**
 * Takes the views of scans. A burst of scans would exceed the limit on snapshots, and so end its own
 * first scans. Beyond a few, those that begin together and at the same state share one view.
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
