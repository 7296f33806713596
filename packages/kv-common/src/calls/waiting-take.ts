/**
 * The loop of one `take` with `waitMs`: it sleeps until it is woken or its time is up, and then
 * tries to take entries. The store and the client each keep their waiting takes, and decide which
 * to wake.
 */

import { type Deadline, waitFor } from "@titan/platform";

/** The longest single sleep. An injected clock may not support longer timers. */
const MAX_SLEEP_MS = 2 ** 31 - 1;

export class WaitingTake {
  /** Whether `wake` was called since the last attempt began. The next sleep is then skipped. */
  #isWoken = false;
  #endSleep: (() => void) | undefined;

  get isAsleep(): boolean {
    return this.#endSleep !== undefined && !this.#isWoken;
  }

  /** Causes another attempt, after the current one if there is any. */
  wake(): void {
    this.#isWoken = true;
    this.#endSleep?.();
  }

  /**
   * Alternates between sleeping and calling `attempt`, until an attempt returns entries or the
   * deadline has passed. A running attempt is never cut off, since it may have taken entries. An
   * abort only ends the sleep, so `attempt` must throw if the signal has fired.
   */
  async run<Taken>(
    deadline: Deadline,
    attempt: () => Promise<Taken[]>,
    beforeSleep: () => void,
  ): Promise<Taken[]> {
    do {
      if (!this.#isWoken) await this.#sleep(deadline, beforeSleep);
      this.#isWoken = false;
      this.#endSleep = undefined;
      const entries = await attempt();
      if (entries.length > 0) return entries;
    } while (deadline.remainingMs() > 0);
    return [];
  }

  #sleep(deadline: Deadline, beforeSleep: () => void): Promise<void> {
    const delayMs = Math.min(Math.ceil(deadline.remainingMs()), MAX_SLEEP_MS);
    const listen = (wake: () => void): void => {
      this.#endSleep = wake;
      beforeSleep();
    };
    return waitFor(deadline.clock, delayMs, deadline.callerSignal, listen, true);
  }
}
