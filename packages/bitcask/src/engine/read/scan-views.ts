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

interface TakenView {
  readonly view: FrozenView;
  readonly roundCount: number;
}

export class ScanViews {
  readonly #store: Source;
  /** The scans that have begun since the program last yielded. */
  #begun = 0;
  #shared: TakenView | undefined;
  #borrowed: TakenView | undefined;

  constructor(store: Source) {
    this.#store = store;
  }

  take(hasValues: boolean): FrozenView {
    if (++this.#begun === 1) void SETTLED.then(this.#endBurst);
    if (this.#shared && this.#isCurrent(this.#shared)) return this.#shared.view.share();
    const { roundCount } = this.#store.queue.written;
    const view = new FrozenView(this.#store);
    view.snapshot.markAsScan();
    if (this.#begun > UNSHARED_VIEWS) this.#shared = { view, roundCount };
    else if (!hasValues) view.releaseFiles();
    return view;
  }

  /** A view for a synchronous read of keys, which must not release it. A burst of them shares one. */
  borrow(): FrozenView {
    if (this.#borrowed && this.#isCurrent(this.#borrowed)) return this.#borrowed.view;
    const view = this.take(false);
    this.#borrowed?.view.release();
    this.#borrowed = { view, roundCount: this.#store.queue.written.roundCount };
    return view;
  }

  #isCurrent({ view, roundCount }: TakenView): boolean {
    const { queue, time } = this.#store;
    const isSame = roundCount === queue.written.roundCount && view.now() === time.now();
    return isSame && view.snapshot.isOpen;
  }

  readonly #endBurst = (): void => {
    this.#borrowed?.view.release();
    this.#borrowed = undefined;
    this.#begun = 0;
    this.#shared = undefined;
  };
}
