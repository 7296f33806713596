/** Cancellation and background work, on the injected clock. */

import { setMaxListeners } from "node:events";
import type { Clock } from "@titan/platform";

export { sleep, type Timers, waitFor } from "@titan/platform";

export interface SharedEnd {
  readonly signal: AbortSignal;
  /** Idempotent. */
  abort(): void;
}

/** A controller whose signal may have any number of listeners without a warning from Node. */
export function sharedController(): AbortController {
  const controller = new AbortController();
  setMaxListeners(0, controller.signal);
  return controller;
}

/** A shared signal that also aborts when `outer` does, with its reason. */
export function endOf(outer: AbortSignal | undefined): SharedEnd {
  const controller = sharedController();
  const { signal } = controller;
  const onAbort = (): void => end.abort();
  const end = {
    signal,
    abort: (): void => {
      outer?.removeEventListener("abort", onAbort);
      controller.abort(outer?.reason);
    },
  };
  if (outer?.aborted === true) end.abort();
  else outer?.addEventListener("abort", onAbort, { once: true });
  return end;
}

/** The longest timer interval that Node supports. */
const MAX_INTERVAL_MS = 2 ** 31 - 1;

/**
 * Keeps the process alive until `work` has settled. The clock's timers do not keep it alive, so a
 * stopping node without connections could otherwise exit with its data still open and locked.
 */
export async function keepProcessAlive<Result>(work: Promise<Result>): Promise<Result> {
  const timer = setInterval(() => undefined, MAX_INTERVAL_MS);
  try {
    return await work;
  } finally {
    clearInterval(timer);
  }
}

/** Runs a task in the background again and again, and never twice at once. */
export class BackgroundLoop<Result> {
  readonly #clock: Pick<Clock, "schedule">;
  readonly #task: () => Promise<Result>;
  readonly #pauseAfter: (result: Result) => number | undefined;
  #cancel: (() => void) | undefined;
  #running: Promise<void> | undefined;
  isStopped = false;

  /**
   * @param task must not reject
   * @param pauseAfter returns the milliseconds until the next run, or undefined to wait for a call
   *   of `runIn`
   */
  constructor(
    clock: Pick<Clock, "schedule">,
    task: () => Promise<Result>,
    pauseAfter: (result: Result) => number | undefined,
  ) {
    this.#clock = clock;
    this.#task = task;
    this.#pauseAfter = pauseAfter;
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /** Moves the next run to `delayMs` from now. It does nothing while the task runs. */
  runIn(delayMs: number | undefined): void {
    if (delayMs === undefined || this.isStopped || this.isRunning) return;
    this.#cancel?.();
    this.#cancel = this.#clock.schedule(delayMs, () => {
      this.#running = this.#task().then((result) => {
        this.#running = undefined;
        this.runIn(this.#pauseAfter(result));
      });
    });
  }

  /** Resolves when the current run has ended. Idempotent. */
  async stop(): Promise<void> {
    this.isStopped = true;
    this.#cancel?.();
    await this.#running;
  }
}
