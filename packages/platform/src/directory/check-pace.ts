/**
 * Limits how often writes check that their file has not been removed, replaced or truncated. A
 * check costs about half as much as a sync on a fast disk.
 *
 * For example, a program writes in a tight loop. Its first 64 writes are all checked, and then one
 * every 5 ms. If it stops to replace the file, that takes longer than its usual gap between writes,
 * and the write after such a pause is always checked.
 */

const CHECK_MS = 5;
/**
 * After a pause or a sync of at least this length, a check always runs, since its cost is small in
 * comparison.
 */
const LONG_MS = 1;
const BURST_CHECKS = 64;
/** A gap is a pause if it is this long, or twice as long as usual. */
const PAUSE_MS = 0.1;
/** The weight of the latest gap in the moving average of gaps. */
const GAP_WEIGHT = 1 / 8;

/**
 * A brief check skips the tests that can wait for the next full check. A recheck follows a slow
 * write. It also skips the outer directory, whose names do not affect that write, and are covered by
 * the next full check.
 */
export type CheckDepth = "full" | "brief" | "recheck";

export class CheckPace {
  /**
   * Rate-limits full checks. Each one advances this time by `CHECK_MS`, and a busy writer makes
   * none while it is in the future.
   */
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

  /**
   * Returns the check to make after a sync. There is none if the sync is quick and directly follows
   * a write, whose check covers it.
   */
  afterSync(followsWrite: boolean): CheckDepth | undefined {
    const nowMs = performance.now();
    this.#endedAtMs = nowMs;
    if (!followsWrite) return "full";
    return nowMs - this.#beganAtMs < LONG_MS ? undefined : "recheck";
  }

  afterWrite(): void {
    this.#endedAtMs = performance.now();
  }

  /** Whether a sync that begins now belongs to the last write. */
  get hasJustWritten(): boolean {
    return performance.now() - this.#endedAtMs < PAUSE_MS / 10;
  }
}
