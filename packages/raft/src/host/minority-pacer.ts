/** Decides when the deferred appends of all groups are sent, so that they share a frame and a sync. */

import type { Flushable, FlushTimer } from "./outbox.js";
import { PeerRanking } from "./peer-ranking.js";

/** After this share of the delay, deferred appends leave together with the next round. */
const SEND_TO_ALL_AFTER = 0.75;

export class MinorityPacer {
  /** Separate from the ranking for reads, because only this one depends on the peers' disks. */
  readonly ranking = new PeerRanking();
  readonly #timer: FlushTimer;
  readonly #delayMs: number;
  #hasDeferred = false;
  #sentToAllMs = -Infinity;

  constructor(timer: FlushTimer, delayMs: number) {
    this.#timer = timer;
    this.#delayMs = delayMs;
  }

  /** Flushes `holder` within the delay. */
  defer(holder: Flushable): void {
    this.#hasDeferred = true;
    this.#timer.add(holder, this.#delayMs);
  }

  /**
   * Periodically a round goes to all members at once, which shows who is fastest. The first round
   * after a pause always does.
   */
  endTurn(nowMs: number): void {
    if (this.#hasDeferred && nowMs - this.#sentToAllMs >= SEND_TO_ALL_AFTER * this.#delayMs) {
      this.#sentToAllMs = nowMs;
      this.flush();
    }
    this.#hasDeferred = false;
  }

  flush(): void {
    this.#timer.flush();
  }
}
