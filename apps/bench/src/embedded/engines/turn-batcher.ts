/**
 * Application-level group commit, for stores that sync once per call. Puts that arrive in the same
 * event loop iteration, or while a batch is in flight, are written together in the next batch.
 */

import type { Put } from "./engine.js";

interface Waiting<Value> extends Put<Value> {
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

export class TurnBatcher<Value = Buffer> {
  readonly #commit: (puts: readonly Put<Value>[]) => Promise<unknown> | void;
  #waiting: Waiting<Value>[] = [];
  #isBusy = false;

  /** @param commit writes one batch durably; blocking ones return `undefined` */
  constructor(commit: (puts: readonly Put<Value>[]) => Promise<unknown> | void) {
    this.#commit = commit;
  }

  put(key: string, value: Value): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ key, value, resolve, reject });
      if (this.#isBusy) return;
      this.#isBusy = true;
      // Wait for the pending promise jobs, so that all puts of this event loop iteration share the
      // batch.
      setImmediate(() => void this.#drain());
    });
  }

  async #drain(): Promise<void> {
    while (this.#waiting.length > 0) {
      const batch = this.#waiting;
      this.#waiting = [];
      try {
        const pending = this.#commit(batch);
        if (pending !== undefined) await pending;
        for (const { resolve } of batch) resolve();
      } catch (error) {
        for (const { reject } of batch) reject(error);
      }
      // Let the callers put again before the next batch is cut.
      await Promise.resolve();
      await new Promise((resolve) => setImmediate(resolve));
    }
    this.#isBusy = false;
  }
}
