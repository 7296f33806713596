/** Starts the calls on one collection within a transaction in the order in which they were made. */
import { isThenable } from "@titan/kv-common";

/** Runs the function of an `update`, which may itself make calls and wait for them. */
export type Invoke = <T>(change: () => T) => T;

export class CallOrder {
  #all: Promise<unknown> = Promise.resolve();
  /** Updates of different records overlap, since their functions may be slow. */
  #lastOther: Promise<unknown> = this.#all;
  readonly #updates = new Map<string, Promise<unknown>>();
  /** For each running function of an update, what lets the later calls pass that update. */
  readonly #running = new Set<() => void>();

  /** A call that is made while a function runs may come from it, so it must not wait for it. */
  read<R>(call: () => Promise<R>): Promise<R> {
    return this.#running.size > 0 ? call() : this.write(call);
  }

  /** @param updated the record, if the call is an `update` */
  write<R>(call: (invoke: Invoke) => Promise<R>, updated?: string): Promise<R> {
    for (const release of this.#running) release();
    this.#running.clear();
    let release!: () => void;
    const released = new Promise<void>((resolve) => (release = resolve));
    const invoke: Invoke = (change) => {
      const end = (): unknown => this.#running.delete(release);
      this.#running.add(release);
      const next = change();
      if (isThenable(next)) return Promise.resolve(next).finally(end) as never;
      end();
      return next;
    };
    const turn =
      updated === undefined
        ? this.#all
        : Promise.all([this.#lastOther, this.#updates.get(updated)]);
    if (updated === undefined) this.#lastOther = released;
    else this.#updates.set(updated, released);
    this.#all = this.#all.then(() => released);
    const result = turn.then(() => call(invoke));
    return result.finally(() => {
      this.#running.delete(release);
      release();
    });
  }
}
