/**
 * The `signal` of one attempt. A handler may return early when it fires, which looks like a success.
 * So this records whether the handler can have stopped because of it.
 */
import type { JobContext } from "./api.js";

export class LeaseSignal {
  readonly #controller = new AbortController();
  #isTaken = false;

  get hasFired(): boolean {
    return this.#controller.signal.aborted;
  }

  /** Whether the signal has fired, and the handler has taken it from its context. */
  get mayBeNoticed(): boolean {
    return this.hasFired && this.#isTaken;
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
    this.#controller.abort(reason);
  }
}
