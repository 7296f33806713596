/** Limits retries: how long each one waits, and how many there may be. */
import type { Clock, Random } from "../ports.js";

/** Bounds of a series of waits, in milliseconds. Invariant: `1 <= baseMs <= maxMs`. */
export interface BackoffBounds {
  readonly baseMs: number;
  readonly maxMs: number;
}

/** Largest wait after `failures` (>= 1) failures in a row: doubles each time, up to `maxMs`. */
function ceilingMs(failures: number, { baseMs, maxMs }: BackoffBounds): number {
  // 2^30 times anything is past every maximum; without the bound the power would end in Infinity.
  return Math.min(maxMs, baseMs * 2 ** Math.min(failures - 1, 30));
}

/** A wait in `[0, ceiling]`, uniformly: spreads the retries of many callers best. */
export function fullJitterMs(random: Random, failures: number, bounds: BackoffBounds): number {
  return random.nextInt(Math.floor(ceilingMs(failures, bounds)) + 1);
}

/** A wait in `[ceiling / 2, ceiling]`, uniformly: for one caller that must not spin. */
export function equalJitterMs(random: Random, failures: number, bounds: BackoffBounds): number {
  const half = Math.ceil(ceilingMs(failures, bounds) / 2);
  return half + random.nextInt(half + 1);
}

/** What each call that succeeds puts back: one retry for every ten successes in the long run. */
const REFILL_PER_SUCCESS = 0.1;

/** Tokens that come back by themselves. */
export interface BudgetRenewal {
  /** 0: none do. */
  readonly perSecond: number;
  readonly clock: Pick<Clock, "monotonicMs">;
}

const NO_RENEWAL: BudgetRenewal = { perSecond: 0, clock: { monotonicMs: () => 0 } };

/** A bucket of tokens. Invariant: `0 <= tokens <= capacity`. */
export class RetryBudget {
  readonly #capacity: number;
  readonly #renewal: BudgetRenewal;
  #tokens: number;
  #renewedAtMs: number;

  /** @param capacity retries that may be taken in one burst; 0: none ever */
  constructor(capacity: number, renewal = NO_RENEWAL) {
    this.#capacity = capacity;
    this.#renewal = renewal;
    this.#tokens = capacity;
    this.#renewedAtMs = renewal.clock.monotonicMs();
  }

  /** Whether there will be a token again although no call succeeds. */
  get isRenewed(): boolean {
    return this.#renewal.perSecond > 0;
  }

  /** Takes the right to one retry; `false` when there is none left. */
  take(): boolean {
    this.#renew();
    if (this.#tokens < 1) return false;
    this.#tokens -= 1;
    return true;
  }

  /** A call succeeded. */
  refill(): void {
    this.#tokens = Math.min(this.#capacity, this.#tokens + REFILL_PER_SUCCESS);
  }

  #renew(): void {
    const { clock, perSecond } = this.#renewal;
    const nowMs = clock.monotonicMs();
    const renewed = ((nowMs - this.#renewedAtMs) / 1_000) * perSecond;
    this.#tokens = Math.min(this.#capacity, this.#tokens + renewed);
    this.#renewedAtMs = nowMs;
  }
}
