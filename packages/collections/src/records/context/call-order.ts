/**
 * Keeps the calls on `collection.in(tx)` in the order in which they were made, even if the program
 * starts them together, as with `Promise.all`. `CallOrder` orders whole calls on one collection.
 * `TransactionLock` keeps other calls from running between the reads and the writes of one step.
 */
import { isThenable } from "@titan/kv-common";

/** Runs the function of an `update`, which may itself make calls and wait for them. */
export type Invoke = <T>(change: () => T) => T;

/** Orders the calls on one collection. */
export class CallOrder {
  /** Resolves when all earlier calls have ended or stopped blocking later ones. */
  #all: Promise<unknown> = Promise.resolve();
  /**
   * The last call that is not an `update`. An update waits only for this call and for updates of
   * its own record, so that updates of different records overlap and share their requests.
   */
  #lastOther: Promise<unknown> = this.#all;
  readonly #updates = new Map<string, Promise<unknown>>();
  /** Resolves when the calls up to the last write have ended. Reads wait for it. */
  #writes: Promise<unknown> = this.#all;

  /**
   * Runs a read after the earlier writes. Consecutive reads overlap. A later write waits only for
   * the last one, so they must end in call order, which `TransactionLock` ensures.
   */
  read<R>(call: () => Promise<R>): Promise<R> {
    const result = this.#writes.then(call);
    this.#all = result.then(nothing, nothing);
    this.#lastOther = this.#all;
    return result;
  }

  /** Runs a write after the earlier calls. @param updated the record's ID, for an `update` */
  run<R>(call: (invoke: Invoke) => Promise<R>, updated?: string): Promise<R> {
    let release!: () => void;
    const released = new Promise<void>((resolve) => (release = resolve));
    const invoke: Invoke = (change) => {
      const next = change();
      // An asynchronous update function may await a later call. To avoid a deadlock, later calls
      // stop waiting for this update.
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
    this.#writes = this.#all;
    return turn.then(() => call(invoke)).finally(release);
  }
}

/** A readers-writer lock for the steps of all collections. Steps end in the order of their arrival. */
export class TransactionLock {
  #last: Promise<void> | undefined;
  #lastExclusive: Promise<void> | undefined;

  get isIdle(): boolean {
    return this.#last === undefined;
  }

  exclusive<R>(work: () => Promise<R>): Promise<R> {
    const result = this.#append(work);
    this.#lastExclusive = this.#last;
    return result;
  }

  shared<R>(work: () => Promise<R>): Promise<R> {
    const started = this.#lastExclusive?.then(work) ?? work();
    // A failure is reported only after the earlier steps have ended, and must not count as an
    // unhandled rejection until then.
    started.catch(nothing);
    return this.#append(() => started);
  }

  #append<R>(work: () => Promise<R>): Promise<R> {
    const result = this.#last?.then(work) ?? work();
    const forget = (): void => {
      if (this.#last === settled) this.#last = undefined;
      if (this.#lastExclusive === settled) this.#lastExclusive = undefined;
    };
    const settled: Promise<void> = result.then(forget, forget);
    this.#last = settled;
    return result;
  }
}

function nothing(): void {}
