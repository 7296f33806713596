/**
 * Makes the first writes of a store wait while it merges. The wait must not make a call fail, so it
 * ends early for a call with a deadline, and the merge then continues beside the writes.
 */
import type { Clock } from "@titan/platform";

/** The share of a call's time limit that the wait may take. */
const SHARE_OF_LIMIT = 1 / 4;

export class WriteSuspension {
  readonly #clock: Clock;
  readonly #onEnded: () => void;
  #endsAtMs = Number.POSITIVE_INFINITY;
  #cancelTimer: (() => void) | undefined;
  isActive = false;

  constructor(clock: Clock, onEnded: () => void) {
    this.#clock = clock;
    this.#onEnded = onEnded;
  }

  /** The store must have written nothing since it was opened, so that its log is durable. */
  begin(): void {
    this.isActive = true;
  }

  /** Ends the wait in time for a call that fails after `limitMs`. 0 is no limit. */
  endBefore(limitMs: number | undefined): void {
    // The call itself reports a limit that is not valid.
    if (!this.isActive || typeof limitMs !== "number" || !(limitMs > 0)) return;
    const delayMs = Math.floor(SHARE_OF_LIMIT * limitMs);
    const endsAtMs = this.#clock.monotonicMs() + delayMs;
    if (endsAtMs >= this.#endsAtMs) return;
    this.#endsAtMs = endsAtMs;
    this.#cancelTimer?.();
    this.#cancelTimer = this.#clock.schedule(delayMs, () => this.end());
  }

  /** Idempotent. */
  end(): void {
    if (!this.isActive) return;
    this.isActive = false;
    this.#cancelTimer?.();
    this.#onEnded();
  }
}
