/** Decides how long to retry when a storage that used to work denies access. */

import type { Timers } from "@titan/platform";
import { isDenial, isPermanent } from "./errors.js";

/**
 * Long enough for a policy change to propagate. After that the follower gives up, since a restart
 * may bring new credentials.
 */
const RETRY_MS = 300_000;

/** Tracks the failures of one kind of request. */
export class Denials {
  readonly #clock: Timers;
  #sinceMs: number | undefined;

  constructor(clock: Timers) {
    this.#clock = clock;
  }

  /** Records a failure. @returns whether to give up, which for a denial is after five minutes */
  isFinal(error: unknown): boolean {
    if (!isDenial(error)) return isPermanent(error);
    const nowMs = this.#clock.monotonicMs();
    this.#sinceMs ??= nowMs;
    return nowMs - this.#sinceMs >= RETRY_MS;
  }

  /** Notes a success. */
  clear(): void {
    this.#sinceMs = undefined;
  }
}
