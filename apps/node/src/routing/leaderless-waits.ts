/**
 * Keeps requests that wait for a failed shard from taking all of a node's capacity. During an
 * election any number may wait, since they are about to succeed.
 */

const SHARE_OF_REQUESTS = 0.25;
const MIN_ELECTION_MS = 1_000;
/** A shard counts as failed after this many election timeouts. */
const ELECTIONS = 3;

interface Limits {
  readonly electionMs?: number;
  readonly concurrentRequests?: number;
}

export class LeaderlessWaits {
  readonly #limits: Limits;
  /**
   * For each shard, the number of waiting calls, and the time since which that number has been
   * above zero.
   */
  readonly #shards = new Map<number, { calls: number; readonly sinceMs: number }>();
  #calls = 0;

  constructor(limits: Limits) {
    this.#limits = limits;
  }

  /**
   * Registers `calls` as waiting for a shard's leader.
   * @returns a function that ends the wait
   */
  begin(shard: number, calls: number, nowMs: number): () => void {
    const waiting = this.#shards.getOrInsert(shard, { calls: 0, sinceMs: nowMs });
    waiting.calls += calls;
    this.#calls += calls;
    return () => {
      waiting.calls -= calls;
      this.#calls -= calls;
      if (waiting.calls === 0) this.#shards.delete(shard);
    };
  }

  /**
   * Whether a request that waits for this shard should give up now.
   * @param blocksOthers whether other calls wait for the request's memory
   */
  isExcessive(shard: number, nowMs: number, blocksOthers: boolean): boolean {
    const { electionMs = 0, concurrentRequests = Infinity } = this.#limits;
    const waitedMs = nowMs - (this.#shards.get(shard)?.sinceMs ?? nowMs);
    const hasFailed = waitedMs > ELECTIONS * Math.max(MIN_ELECTION_MS, electionMs);
    const isCrowded = this.#calls > Math.max(1, SHARE_OF_REQUESTS * concurrentRequests);
    return hasFailed && (isCrowded || blocksOthers);
  }
}
