/**
 * Gives an election more time while the log is slow. A vote counts only once it is written, so a member
 * without a leader does not count the ticks during which it waits for a slow write. Otherwise the first
 * elections would time out, before the core's back-off begins.
 */

import type { HostedGroup } from "./hosted-group.js";

/** A write is slow beyond this share of `diskStallMs`. */
const SLOW_SHARE = 0.2;
/** The most election timeouts that are left out in one term, so that a split vote is still repeated. */
const MAX_TIMEOUTS = 2;

export class VoteAllowance {
  #term = 0;
  #usedTicks = 0;

  /** Whether the core must not get this tick. */
  takesTick({ core, host: { writer, options } }: HostedGroup): boolean {
    if (core.leader !== undefined || writer.pendingMs <= SLOW_SHARE * options.diskStallMs)
      return false;
    if (core.term !== this.#term) this.#usedTicks = 0;
    this.#term = core.term;
    this.#usedTicks += 1;
    return this.#usedTicks <= MAX_TIMEOUTS * options.electionTicks;
  }
}
