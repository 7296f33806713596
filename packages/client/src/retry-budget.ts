/** Keeps retries a fraction of the traffic, so that they cannot bury a sick server. */
import type { Clock } from "./ports.js";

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
