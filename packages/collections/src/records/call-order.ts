/** Starts the calls on one collection within a transaction in the order in which they were made. */
import { isThenable } from "@titan/kv-common";

/** Runs the function of an `update`, which may itself make calls and wait for them. */
export type Invoke = <T>(change: () => T) => T;

export class CallOrder {
  #all: Promise<unknown> = Promise.resolve();
  /** Updates of different records overlap, so that they share their reads. */
  #lastOther: Promise<unknown> = this.#all;
  readonly #updates = new Map<string, Promise<unknown>>();

  /** @param updated the record, if the call is an `update` */
  run<R>(call: (invoke: Invoke) => Promise<R>, updated?: string): Promise<R> {
    let release!: () => void;
    const released = new Promise<void>((resolve) => (release = resolve));
    const invoke: Invoke = (change) => {
      const next = change();
      // An asynchronous function may be waiting for any later call, so those pass its update.
      if (isThenable(next)) release();
      return next;
    };
    const turn =
      updated === undefined
        ? this.#all
        : Promise.all([this.#lastOther, this.#updates.get(updated)]);
    if (updated === undefined) this.#lastOther = released;
    else this.#updates.set(updated, released);
    this.#all = this.#all.then(() => released);
    return turn.then(() => call(invoke)).finally(release);
  }
}
