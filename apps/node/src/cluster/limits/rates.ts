/** Limits the calls per second of a client and of a keyspace. */
import type { Clock } from "@titan/platform";
import { KvError } from "../../model/kv/kv-error.js";

/** Limits a rate, and allows a burst of one second's worth. It starts full. */
class TokenBucket {
  #tokens = 0;
  #filledMs = -Infinity;

  take(perSecond: number, nowMs: number): boolean {
    const earned = ((nowMs - this.#filledMs) * perSecond) / 1_000;
    this.#tokens = Math.min(Math.max(1, perSecond), this.#tokens + earned);
    this.#filledMs = nowMs;
    if (this.#tokens < 1) return false;
    this.#tokens -= 1;
    return true;
  }

  /** Takes tokens for work that is done. The debt is at most `MAX_DEBT_MS` of the rate. */
  charge(tokens: number, perSecond: number): void {
    this.#tokens = Math.max(this.#tokens - tokens, (-perSecond * MAX_DEBT_MS) / 1_000);
  }
}

/** Bounds how long one costly call can delay the next ones, whose deadlines are a few seconds. */
const MAX_DEBT_MS = 1_000;
/** A bucket that was not used for this long is full, and can be forgotten. */
const REFILL_MS = 1_000 + MAX_DEBT_MS;

/** Enforces `--max-client-rate`. It remembers only the clients of the last few busy seconds. */
export class ClientRates {
  readonly #perSecond: number;
  readonly #clock: Pick<Clock, "monotonicMs">;
  #recent = new Map<string, TokenBucket>();
  #earlier = new Map<string, TokenBucket>();
  #recentSinceMs = -Infinity;

  constructor(perSecond: number, clock: Pick<Clock, "monotonicMs">) {
    this.#perSecond = perSecond;
    this.#clock = clock;
  }

  /** @throws KvError `RATE_LIMITED` */
  admit(client: string): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#recentSinceMs >= REFILL_MS) {
      this.#earlier = this.#recent;
      this.#recent = new Map();
      this.#recentSinceMs = nowMs;
    }
    const bucket = this.#recent.get(client) ?? this.#earlier.get(client) ?? new TokenBucket();
    this.#recent.set(client, bucket);
    if (bucket.take(this.#perSecond, nowMs)) return;
    const limit = String(this.#perSecond);
    throw new KvError({
      code: "RATE_LIMITED",
      message: `a client may make ${limit} calls per second (--max-client-rate): slow down`,
      metadata: { limit },
    });
  }

  /** Counts further calls for one that was admitted. */
  charge(client: string, calls: number): void {
    (this.#recent.get(client) ?? this.#earlier.get(client))?.charge(calls, this.#perSecond);
  }
}

/**
 * Enforces this node's share of a keyspace's rate limit. The nodes divide the limit according to
 * how many calls each receives.
 */
export class KeyspaceRate {
  /** Calls per second that arrived here in the last round, including refused ones. */
  demand = 0;
  readonly #bucket = new TokenBucket();
  #otherDemands: readonly number[] = [];
  #calls = 0;

  /** @param maxRate calls per second of the whole cluster; 0 only counts the call */
  admit(maxRate: number, nowMs: number): boolean {
    this.#calls += 1;
    return maxRate === 0 || this.#bucket.take(this.#shareOf(maxRate), nowMs);
  }

  /** Counts further calls for one that was admitted. */
  charge(maxRate: number, calls: number): void {
    this.#calls += calls;
    if (maxRate > 0) this.#bucket.charge(calls, this.#shareOf(maxRate));
  }

  endRound(elapsedMs: number, otherDemands: readonly number[]): void {
    this.demand = (this.#calls * 1_000) / Math.max(1, elapsedMs);
    this.#calls = 0;
    this.#otherDemands = [...otherDemands].sort((a, b) => a - b);
  }

  /** Max-min fairness: nodes that need less than an equal share leave the rest to the others. */
  #shareOf(maxRate: number): number {
    let left = maxRate;
    let nodes = this.#otherDemands.length + 1;
    for (const demand of this.#otherDemands) {
      left -= Math.min(demand, left / nodes);
      nodes -= 1;
    }
    return left;
  }
}
