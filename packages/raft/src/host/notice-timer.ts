/** One timer for the commit notices that all groups of a host hold, so that they share frames. */

import type { Clock } from "../wal/ports.js";
import type { CommitNotices } from "./group/commit-notices.js";

export class NoticeTimer {
  readonly #clock: Clock;
  readonly #onFlushed: () => void;
  readonly #holders = new Set<CommitNotices>();
  #delayMs = Number.POSITIVE_INFINITY;
  #cancel: (() => void) | undefined;

  constructor(clock: Clock, onFlushed: () => void) {
    this.#clock = clock;
    this.#onFlushed = onFlushed;
  }

  /** Flushes `holder` after `delayMs` at the latest. */
  add(holder: CommitNotices, delayMs: number): void {
    // The running timer may be too late for a group with a shorter delay.
    if (this.#cancel !== undefined && delayMs < this.#delayMs) this.flush();
    this.#delayMs = Math.min(this.#delayMs, delayMs);
    this.#holders.add(holder);
    this.#cancel ??= this.#clock.schedule(this.#delayMs, () => this.flush());
  }

  flush(): void {
    if (this.#cancel === undefined) return;
    this.#cancel();
    this.#cancel = undefined;
    for (const holder of this.#holders) holder.flush();
    this.#holders.clear();
    this.#onFlushed();
  }
}
