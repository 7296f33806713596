/**
 * Decides which writes check their file. A check costs half of a fast disk's sync, so a caller
 * that writes without a pause gets one per `CHECK_MS`, after a burst in which every write does.
 * Changing a file takes longer than preparing the next write, so a caller that does it pauses.
 */

const CHECK_MS = 5;
/** Beside a pause or a sync of this length, a check costs little. */
const LONG_MS = 1;
const BURST_CHECKS = 64;
/** A gap is a pause if it is this long, or twice as long as usual. */
const PAUSE_MS = 0.1;
/** The weight of the latest gap in the usual one. */
const GAP_WEIGHT = 1 / 8;

/** A brief check leaves out what the next full one finds in time. */
export type CheckDepth = "full" | "brief";

export class CheckPace {
  /** Each full check adds `CHECK_MS`. None is made while this lies in the future. */
  #paidUntilMs = Number.NEGATIVE_INFINITY;
  #beganAtMs = 0;
  #endedAtMs = 0;
  #usualGapMs = 0;

  beforeWrite(): CheckDepth | undefined {
    const nowMs = performance.now();
    const isIdle = nowMs - this.#endedAtMs >= LONG_MS;
    const gapMs = Math.min(nowMs - this.#endedAtMs, PAUSE_MS);
    const hasPaused = gapMs === PAUSE_MS || gapMs > 2 * this.#usualGapMs;
    this.#usualGapMs += (gapMs - this.#usualGapMs) * GAP_WEIGHT;
    this.#beganAtMs = nowMs;
    if (isIdle) return "full";
    if (nowMs < this.#paidUntilMs) return hasPaused ? "brief" : undefined;
    this.#paidUntilMs = Math.max(this.#paidUntilMs, nowMs - BURST_CHECKS * CHECK_MS) + CHECK_MS;
    return "full";
  }

  /** A sync relies on the check of its write, unless it is slow or was asked for separately. */
  afterSync(followsWrite: boolean): CheckDepth | undefined {
    const nowMs = performance.now();
    this.#endedAtMs = nowMs;
    if (!followsWrite) return "full";
    return nowMs - this.#beganAtMs < LONG_MS ? undefined : "brief";
  }

  afterWrite(): void {
    this.#endedAtMs = performance.now();
  }

  /** Whether a sync that begins now belongs to the last write. */
  get hasJustWritten(): boolean {
    return performance.now() - this.#endedAtMs < PAUSE_MS / 10;
  }
}
