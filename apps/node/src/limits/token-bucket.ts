/** Limits a rate, and allows a burst of one second's worth. It starts full. */
export class TokenBucket {
  #tokens = 0;
  #filledMs = Number.NEGATIVE_INFINITY;

  /** @returns whether there was a token */
  take(perSecond: number, nowMs: number): boolean {
    const earned = ((nowMs - this.#filledMs) * perSecond) / 1_000;
    this.#tokens = Math.min(Math.max(1, perSecond), this.#tokens + earned);
    this.#filledMs = nowMs;
    if (this.#tokens < 1) return false;
    this.#tokens -= 1;
    return true;
  }
}
