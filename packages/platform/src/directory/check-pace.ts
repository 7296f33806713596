/**
 * Limits how often writes check that their file has not been removed, replaced or truncated. A
 * check costs about half as much as a sync on a fast disk.
 *
 * For example, a program writes in a tight loop. Its first 64 writes are all checked, and then one
 * every 5 ms. If it stops to replace the file, that takes longer than its usual gap between writes,
 * and the write after such a pause is always checked.
 */

const CHECK_MS = 5;
/** Compared with a pause or a sync of this length, a check costs little. */
const LONG_MS = 1;
const BURST_CHECKS = 64;
/** A gap is a pause if it is this long, or twice as long as usual. */
const PAUSE_MS = 0.1;
/** The weight of the latest gap in the moving average of gaps. */
const GAP_WEIGHT = 1 / 8;

/** A brief check skips the tests that can wait for the next full check. */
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
