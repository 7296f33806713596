/**
 * The `signal` of one attempt. A handler may return early when it fires, which looks like a success.
 * So this records whether the handler can have stopped because of it.
 */
import type { JobContext } from "./api.js";

export class LeaseSignal {
  readonly #controller = new AbortController();
  #hasFired = false;
  #isTaken = false;
  #isSeenFired = false;

  get hasFired(): boolean {
    return this.#hasFired;
  }

  get reason(): unknown {
    return this.#controller.signal.reason;
  }

  /** Whether the signal has fired, and the handler has taken it from its context. */
  get mayBeNoticed(): boolean {
    return this.#hasFired && this.#isTaken;
  }

  /** Whether `signal.aborted` has been read as true. */
  get isNoticed(): boolean {
    return this.#isSeenFired;
  }

  /**
   * Returns the handler's context. Its `signal` is an own, enumerable and writable property, so
   * wrappers can copy or replace it. A copy takes the signal, since its later use cannot be seen.
   */
  contextOf(job: Omit<JobContext, "signal">): JobContext {
    const take = (): AbortSignal => {
      this.#isTaken = true;
      return this.#controller.signal;
    };
    return {
      ...job,
      get signal(): AbortSignal {
        return take();
      },
      set signal(value: AbortSignal) {
        Object.defineProperty(this, "signal", { value, writable: true, enumerable: true });
      },
    };
  }

  fire(reason: unknown): void {
    if (this.#hasFired) return;
    this.#hasFired = true;
    const { signal } = this.#controller;
    const get = (): boolean => {
      const isAborted = Reflect.get(Object.getPrototypeOf(signal), "aborted", signal) === true;
      this.#isSeenFired ||= isAborted;
      return isAborted;
    };
    Object.defineProperty(signal, "aborted", { get, configurable: true });
    this.#controller.abort(reason);
  }
}
