/** One node's part of a keyspace's rate, which all nodes share by how many calls each one gets. */
import { TokenBucket } from "./token-bucket.js";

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
