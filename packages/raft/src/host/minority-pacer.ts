/**
 * A Raft leader sends appends at once only to its fastest majority, and defers those for the remaining
 * *minority* (`group/deferred-appends.ts`). This class flushes the deferred appends of all groups
 * together, so that each peer receives them in one network message and syncs once.
 */

import type { Flushable, FlushTimer } from "./outbox.js";
import { PeerRanking } from "./peer-ranking.js";

/**
 * Once this fraction of the delay has passed, deferred appends are sent along with the next new one.
 */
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
   * Called after each round of the host's work. Periodically, and always after an idle period, it sends
   * the new appends to all members at the same time, which shows which of them are fastest.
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
