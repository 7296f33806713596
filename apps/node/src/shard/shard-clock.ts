/**
 * One replica's estimate of its shard's time, by which keys expire.
 *
 * The leader stamps each command with this time. Every replica continues from the latest timestamp that
 * it has applied by adding elapsed time, so a new leader causes no jump, whatever its wall clock shows.
 * The time during which a replica was closed is taken from the cluster's clock, once the nodes agree on
 * that. Until other nodes confirm it, the cluster's time is called a *guess*.
 */
import { KvError } from "../model/kv/kv-error.js";
import type { ClusterTime } from "../model/time/cluster-clock.js";
import { UNCONFIRMED_TIME } from "../model/time/expiry-clock.js";
import { startsTimer } from "./commands/command-codec.js";

/** Promoting a standby cluster raises its revisions to at least this, before any client can write. */
export const PROMOTED_REVISION = 2 ** 40;

export class ShardClock {
  readonly #time: ClusterTime;
  readonly #isDetached: () => boolean;
  /** The shard's time minus `ClusterTime.steadyMs()`. */
  #offsetMs: number;
  /** What `#offsetMs` would be with drift corrections alone, ignoring the timestamps in the log. */
  #pacedOffsetMs: number;
  #driftMs: number;
  /** Whether the clock has caught up with the time during which the replica was closed. */
  #isCurrent = false;

  /**
   * @param logMs the latest time in the replica's state; 0 when it has seen no command
   * @param isDetached true on a standby, whose shards count from 0 and ignore the cluster's time. Their
   *   timers work, but no key expires, since the primary may have extended it.
   */
  constructor(time: ClusterTime, logMs: number, isDetached: () => boolean = () => false) {
    this.#time = time;
    this.#isDetached = isDetached;
    this.#offsetMs = logMs - time.steadyMs();
    this.#pacedOffsetMs = this.#offsetMs;
    this.#driftMs = time.driftMs ?? 0;
  }

  /** Records that commands up to this time were applied. */
  hear(logMs: number): void {
    const behindMs = logMs - this.#elapsedMs();
    if (behindMs > 0) this.#offsetMs += behindMs;
  }

  /** Returns the shard's time in whole milliseconds. Only a drift correction can move it backwards. */
  nowMs(): number {
    if (!this.#isCurrent && this.#isDetached()) return Math.floor(this.#elapsedMs());
    // A guess is never used, since one machine's wrong clock would expire keys early.
    if (!this.#isCurrent && this.#time.isAgreed && !this.#time.isGuess) {
      this.hear(this.#time.nowMs());
      this.#pacedOffsetMs = this.#offsetMs;
      this.#isCurrent = true;
    } else if (!this.#isCurrent) this.hear(this.#time.expiry?.nowMs() ?? 0);
    return Math.floor(this.#elapsedMs());
  }

  /** As `nowMs`, but includes the time for which the machine may have been off. */
  latestMs(): number {
    const nowMs = this.nowMs();
    return this.#time.isGuess && !this.#isDetached() ? Math.max(nowMs, this.#time.nowMs()) : nowMs;
  }

  /**
   * Fails a stale read of a key that may have expired while the cluster's time is unconfirmed.
   * @throws KvError `TOO_STALE`
   */
  assertUnexpired(expiresAtMs: number | undefined): void {
    if (expiresAtMs === undefined || this.#time.expiry?.isInDoubt(expiresAtMs) !== true) return;
    if (this.#isDetached()) return;
    const message = `a key may have expired, and ${UNCONFIRMED_TIME}`;
    throw new KvError({ code: "TOO_STALE", message });
  }

  /** Records that a stale read treated a key as expired before the log did. It never rejects. */
  rememberExpiry(expiresAtMs: number): Promise<void> | undefined {
    const { expiry } = this.#time;
    return expiry?.remember(Math.min(expiresAtMs, expiry.nowMs()));
  }

  /** How far the shard's clock is ahead of the cluster's. */
  get aheadMs(): number {
    return this.nowMs() - this.#time.nowMs();
  }

  /**
   * Returns the shard's time, corrected for drift so that it advances at the cluster's rate. By its
   * own clock, a follower could gain seconds a day on the leader, and would expire all locks early
   * when it took over.
   */
  #elapsedMs(): number {
    const { driftMs = 0 } = this.#time;
    const stepMs = driftMs - this.#driftMs;
    this.#driftMs = driftMs;
    this.#pacedOffsetMs += stepMs;
    // Do not add a forward correction twice: a timestamp in the log may already have covered it.
    this.#offsetMs = Math.max(this.#offsetMs + Math.min(0, stepMs), this.#pacedOffsetMs);
    return this.#time.steadyMs() + this.#offsetMs;
  }
}

/**
 * Whether a leader must wait before it timestamps a command. Until the cluster's time is confirmed, the
 * shard's clock may still jump forward, which would end a new timer, such as a TTL, early. Commands
 * that start no timer proceed on a guess, since too few nodes may be reachable for a long time.
 */
export function waitsForTime(time: ClusterTime, command: Uint8Array): boolean {
  return !time.isAgreed || (time.isGuess && startsTimer(command));
}
