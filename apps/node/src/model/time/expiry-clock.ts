/**
 * The clock that reads use to hide expired values. It only shows times that the cluster has
 * certainly reached. After a reboot it continues from the last saved time, until the cluster's time
 * is confirmed.
 */

import { type Timers, waitFor } from "../waiting.js";

interface ExpiryClockDeps {
  readonly time: { readonly isGuess: boolean; nowMs(): number; steadyMs(): number };
  readonly clock: Pick<Timers, "schedule">;
  /** The time that had been reached when the node stopped. */
  readonly savedMs: number;
  /** Saves the time that has been reached. It must report its own failures. */
  readonly save: (reachedMs: number) => Promise<void> | void;
}

/** Clock drift cannot explain a larger correction, so the earlier time was wrong. */
export const MAX_DRIFT_STEP_MS = 5_000;
/**
 * The saved time is this far ahead, so that saves are needed less often. That is safe, because no
 * machine reboots faster.
 */
const SAVE_AHEAD_MS = 250;
/** A slow disk must not hold up reads. */
const MAX_SAVE_WAIT_MS = 250;

export const UNCONFIRMED_TIME =
  "no other node has confirmed the cluster's time since this machine started: " +
  "restore the other nodes, or restart this one with --trust-clock if its clock is correct";

export class ExpiryClock {
  readonly #deps: ExpiryClockDeps;
  /** The saved time minus the steady time at startup. */
  readonly #baseMs: number;
  #latestMs: number;
  #savedMs: number;
  #saving: Promise<void> | undefined;

  constructor(deps: ExpiryClockDeps) {
    this.#deps = deps;
    this.#savedMs = deps.savedMs;
    this.#baseMs = deps.savedMs - deps.time.steadyMs();
    this.#latestMs = deps.savedMs;
  }

  /**
   * Returns the time for expiry checks. When drift is corrected, it pauses instead of going backward.
   */
  nowMs(): number {
    const { time } = this.#deps;
    const nowMs = time.isGuess ? Math.floor(this.#baseMs + time.steadyMs()) : time.nowMs();
    const wasWrong = this.#latestMs - nowMs > MAX_DRIFT_STEP_MS;
    if (wasWrong) this.#savedMs = 0;
    if (wasWrong || nowMs > this.#latestMs) this.#latestMs = nowMs;
    return this.#latestMs;
  }

  /**
   * Whether `expiresAtMs` has passed only according to the unconfirmed wall clock. Either the
   * machine was off that long or its clock is wrong, so the value can be neither returned nor
   * reported absent.
   */
  isInDoubt(expiresAtMs: number): boolean {
    const { time } = this.#deps;
    return time.isGuess && expiresAtMs <= time.nowMs() && expiresAtMs > this.nowMs();
  }

  /**
   * Saves the current time if needed, so that an expired value stays expired after a reboot, even
   * if the wall clock is set back.
   * @returns undefined if there is nothing to wait for; it never rejects
   */
  remember(expiresAtMs: number): Promise<void> | undefined {
    if (expiresAtMs <= this.#savedMs || expiresAtMs > this.nowMs()) return undefined;
    return waitFor(this.#deps.clock, MAX_SAVE_WAIT_MS, undefined, (wake) => {
      void this.#save().then(() =>
        expiresAtMs <= this.#savedMs ? wake() : this.#save().then(wake),
      );
    });
  }

  #save(): Promise<void> {
    const reachedMs = this.nowMs() + SAVE_AHEAD_MS;
    this.#saving ??= Promise.resolve(this.#deps.save(reachedMs)).then(() => {
      this.#savedMs = reachedMs;
      this.#saving = undefined;
    });
    return this.#saving;
  }
}
