/** Decides when the next cut may begin, and for how long it may freeze writes. */

/**
 * The more cuts are open, the further apart new ones begin. Slow readers then share cuts, and stay
 * within their limit.
 */
const SPACING = { perOpenCutMs: 10, maxMs: 100 };
/**
 * A cut without a freeze is only a log entry, so a few open ones do not count. The least spacing bounds
 * the views that replicas keep for late claims.
 */
const UNFROZEN = { freeCuts: 4, minMs: 2 };
/** After a cut has delayed writes, the next cut waits for this multiple of the delay. */
const REST_PER_DELAY = 3;
/**
 * A long rest ends if the slow link that caused it is no longer in the way. A link counts as the cause
 * if the delay was at most `delayPerProbe` times as long as the probes. They are then repeated at this
 * interval, until they are `speedUp` times as quick.
 */
const RECOVERY = { delayPerProbe: 8, intervalMs: 1_000, speedUp: 4 };
/**
 * A rate limit that keeps cuts from delaying writes for more than a tenth of the time. Each cut is
 * charged ten times its delay. Once the charges exceed the elapsed time by `creditMs`, the next cut
 * waits, but for at most `maxPauseMs`.
 */
const SUSTAINED = { chargePerDelay: 10, creditMs: 5_000, maxPauseMs: 1_000 };
const BACKOFF = { firstMs: 100, maxMs: 1_000 };
const MIN_FREEZE_MS = 250;
/** The time limit of the next freeze, as a multiple of the last freeze's duration. */
const FREEZE_MARGIN = { afterCut: 4, afterFailure: 2 };

export interface EndedAttempt {
  /** A reused cut has frozen nothing, so it causes no rest. */
  readonly outcome: "taken" | "reused" | "failed";
  readonly startedMs: number;
  readonly frozenMs: number | undefined;
  readonly delayMs: number;
  readonly probeMs: number;
  /** The number of earlier cuts that readers still hold. */
  readonly openCuts: number;
}

export class CutPacing {
  /** The time limit of the next freeze. */
  freezeMs = MIN_FREEZE_MS;
  #nextStartMs = -Infinity;
  #paidUntilMs = -Infinity;
  /** How long the probes of the last attempt took, if that explains its delay, and otherwise 0. */
  #probeMs = 0;
  #failures = 0;

  /** How long the next attempt has to wait, if that is above 0. */
  restMs(nowMs: number): number {
    return Math.ceil(this.#nextStartMs - nowMs);
  }

  /** If probes may end the rest early: when to send them, and how quick they have to be. */
  nextProbe(nowMs: number): { readonly afterMs: number; readonly withinMs: number } | undefined {
    if (this.#probeMs <= 0 || this.restMs(nowMs) <= RECOVERY.intervalMs) return undefined;
    return { afterMs: RECOVERY.intervalMs, withinMs: this.#probeMs / RECOVERY.speedUp };
  }

  note(attempt: EndedAttempt, nowMs: number): void {
    const { outcome, startedMs, frozenMs, delayMs, probeMs } = attempt;
    this.#probeMs = delayMs <= RECOVERY.delayPerProbe * probeMs ? probeMs : 0;
    this.#failures = outcome === "failed" ? this.#failures + 1 : 0;
    if (outcome === "reused") return;
    if (frozenMs !== undefined) {
      const margin = outcome === "failed" ? FREEZE_MARGIN.afterFailure : FREEZE_MARGIN.afterCut;
      this.freezeMs = Math.max(MIN_FREEZE_MS, margin * frozenMs);
    }
    const restedMs = nowMs + REST_PER_DELAY * delayMs;
    this.#nextStartMs = Math.max(startedMs + this.#spacingMs(attempt), restedMs);
    if (outcome === "taken") this.#charge(delayMs, nowMs);
  }

  #spacingMs({ openCuts, frozenMs }: EndedAttempt): number {
    if (this.#failures > 0)
      return Math.min(BACKOFF.maxMs, BACKOFF.firstMs * 2 ** (this.#failures - 1));
    const counted = frozenMs === undefined ? openCuts - UNFROZEN.freeCuts : openCuts + 1;
    return Math.min(SPACING.maxMs, Math.max(UNFROZEN.minMs, SPACING.perOpenCutMs * counted));
  }

  #charge(delayMs: number, nowMs: number): void {
    const { chargePerDelay, creditMs, maxPauseMs } = SUSTAINED;
    const paidUntilMs = Math.max(this.#paidUntilMs, nowMs) + chargePerDelay * delayMs;
    this.#paidUntilMs = Math.min(paidUntilMs, nowMs + creditMs + maxPauseMs);
    this.#nextStartMs = Math.max(this.#nextStartMs, this.#paidUntilMs - creditMs);
  }
}
