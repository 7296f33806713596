/** Runs the writes and renewals of one leased key one after another. */

import { isAbortSignal, onAbort } from "@titan/platform";
import { nothing } from "../../model/call-scope.js";
import { abortedError, type Outcome } from "../../model/errors.js";
import type { CallOptions } from "../../model/requests.js";

export class Turns {
  /** The end of the queue. It never rejects. */
  #last: Promise<void> = Promise.resolve();
  /** How many operations wait or run. */
  #length = 0;

  run<Result>(work: () => Promise<Result>): Promise<Result> {
    const done = this.#last.then(work);
    const leave = (): void => {
      this.#length -= 1;
    };
    this.#length += 1;
    this.#last = done.then(leave, leave);
    return done;
  }

  /**
   * Makes a call that needs a turn, and rejects at once if it is aborted before `onTurn`. The call
   * still gets its turn, in which its aborted signal keeps it from sending anything.
   */
  unlessAbortedFirst<Result>(
    options: CallOptions | undefined,
    outcome: Outcome,
    call: (onTurn: () => void) => Promise<Result>,
  ): Promise<Result> {
    const signal = options?.signal;
    // Without a wait, the call itself reports an abort. It also refuses a signal of another type.
    if (this.#length === 0 || !isAbortSignal(signal)) return call(nothing);
    return new Promise((resolve, reject) => {
      const abort = (): void => reject(abortedError({ outcome, cause: signal.reason }));
      const stopListening = onAbort(signal, abort);
      void call(stopListening).then(resolve, reject).finally(stopListening);
    });
  }
}
