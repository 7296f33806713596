/** Limits how many retries there may be. */
import type { Clock } from "../model/ports.js";

/** In the long run this allows one retry for every ten calls that succeed. */
const REFILL_PER_SUCCESS = 0.1;
/** Calls that wait for a quota leave this share of the default budget to the retries of other calls. */
const RESERVED_SHARE = 0.25;

/** How many tokens come back with time alone, which may be 0. */
export interface BudgetRenewal {
  readonly perSecond: number;
  readonly clock: Pick<Clock, "monotonicMs">;
}

const NO_RENEWAL: BudgetRenewal = { perSecond: 0, clock: { monotonicMs: () => 0 } };

/** A token bucket that keeps retries from overloading an unhealthy server. */
export class RetryBudget {
  readonly #capacity: number;
  readonly #renewal: BudgetRenewal;
  #tokens: number;
  #renewedAtMs: number;

  /** @param capacity how many retries may be made in one burst */
  constructor(capacity: number, renewal = NO_RENEWAL) {
    this.#capacity = capacity;
    this.#renewal = renewal;
    this.#tokens = capacity;
    this.#renewedAtMs = renewal.clock.monotonicMs();
  }

  /** Whether tokens come back even if no call succeeds. */
  get isRenewed(): boolean {
    return this.#renewal.perSecond > 0;
  }

  /**
   * Takes the token for one retry.
   * @param isThrottled whether a rate quota has refused the call
   * @returns false if there is none
   */
  take(isThrottled = false): boolean {
    this.#renew();
    const reserve = isThrottled && this.isRenewed ? RESERVED_SHARE * this.#capacity : 0;
    if (this.#tokens < 1 + reserve) return false;
    this.#tokens -= 1;
    return true;
  }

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
