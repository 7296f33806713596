/**
 * A shard's time, as one of its replicas knows it. The log decides it: each command carries the time of the leader that
 * proposed it, and the shard's clock stands at the latest. A leader goes on from there by the time that has passed, so
 * leaders follow each other without a jump, whatever their wall clocks show, also where a shard's clock was once put
 * ahead of all others.
 *
 * How long a replica was closed, its log does not say. That it takes from the cluster's time, once nodes agree on it.
 */
import type { ClusterTime } from "../cluster/time/cluster-clock.js";
import { startsTimer } from "./commands/command-codec.js";

export class ShardClock {
  readonly #time: ClusterTime;
  /** The shard's time less the steady time. */
  #offsetMs: number;
  /** What the offset would be by the cluster's pace alone, without what was heard from the log. */
  #pacedOffsetMs: number;
  #driftMs: number;
  /** Whether the time in which the replica was closed has been counted. */
  #isCurrent = false;

  /** @param logMs the latest time in the replica's state; 0 when it has seen no command */
  constructor(time: ClusterTime, logMs: number) {
    this.#time = time;
    this.#offsetMs = logMs - time.steadyMs();
    this.#pacedOffsetMs = this.#offsetMs;
    this.#driftMs = time.driftMs ?? 0;
  }

  /** Commands up to this time were applied. */
  hear(logMs: number): void {
    const behindMs = logMs - this.#elapsedMs();
    if (behindMs > 0) this.#offsetMs += behindMs;
  }

  /** Milliseconds, whole. It goes back only by corrections of drift, and the log's time never does. */
  nowMs(): number {
    // A guess never counts: one machine's wrong clock would end what the shard keeps for a time.
    if (!this.#isCurrent && this.#time.isAgreed && !this.#time.isGuess) {
      this.hear(this.#time.nowMs());
      this.#pacedOffsetMs = this.#offsetMs;
      this.#isCurrent = true;
    }
    return Math.floor(this.#elapsedMs());
  }

  /** How far it is ahead of the cluster's time: of a shard whose clock was put ahead. */
  get aheadMs(): number {
    return this.nowMs() - this.#time.nowMs();
  }

  /**
   * Runs at the cluster's pace. By its own quartz a follower would gain seconds a day on the leader,
   * and end all locks early on taking over.
   */
  #elapsedMs(): number {
    const { driftMs = 0 } = this.#time;
    const stepMs = driftMs - this.#driftMs;
    this.#driftMs = driftMs;
    this.#pacedOffsetMs += stepMs;
    // Time that this machine has lost may have been made up from the log already.
    this.#offsetMs = Math.max(this.#offsetMs + Math.min(0, stepMs), this.#pacedOffsetMs);
    return this.#time.steadyMs() + this.#offsetMs;
  }
}

/**
 * Whether a leader has to wait before it stamps a command. Until nodes have confirmed the cluster's
 * time, a shard's clock lacks the time for which it was closed, and a timer that started before it
 * leaps would end too early. Commands without a timer go on, since too few nodes may answer for long.
 */
export function waitsForTime(time: ClusterTime, command: Uint8Array): boolean {
  return !time.isAgreed || (time.isGuess && startsTimer(command));
}
