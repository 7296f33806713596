/**
 * A shard's time, as one of its replicas knows it. The log decides it: each command carries the time of the leader that
 * proposed it, and the shard's clock stands at the latest. A leader goes on from there by the time that has passed, so
 * leaders follow each other without a jump, whatever their wall clocks show, also where a shard's clock was once put
 * ahead of all others.
 *
 * How long a replica was closed, its log does not say. That it takes from the cluster's time, once nodes agree on it.
 */
import type { ClusterTime } from "../cluster/time/cluster-clock.js";

export class ShardClock {
  readonly #time: ClusterTime;
  #knownMs: number;
  /** Paced time at which the shard's clock stood at `#knownMs`. */
  #atMs: number;
  /** Whether the time in which the replica was closed has been counted. */
  #isCurrent = false;

  /** @param logMs the latest time in the replica's state; 0 when it has seen no command */
  constructor(time: ClusterTime, logMs: number) {
    this.#time = time;
    this.#knownMs = logMs;
    this.#atMs = this.#pacedMs();
  }

  /** Commands up to this time were applied. */
  hear(logMs: number): void {
    if (logMs <= this.#elapsedMs()) return;
    this.#knownMs = logMs;
    this.#atMs = this.#pacedMs();
  }

  /** Milliseconds, whole. It goes back only by corrections of drift, and the log's time never does. */
  nowMs(): number {
    // A guess never counts: one machine's wrong clock would end what the shard keeps for a time.
    if (!this.#isCurrent && this.#time.isAgreed && !this.#time.isGuess) {
      this.hear(this.#time.nowMs());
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
  #pacedMs(): number {
    return this.#time.steadyMs() + (this.#time.driftMs ?? 0);
  }

  #elapsedMs(): number {
    return this.#knownMs + this.#pacedMs() - this.#atMs;
  }
}
