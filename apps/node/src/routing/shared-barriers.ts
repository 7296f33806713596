/**
 * Lets the reads that arrive together share one linearizable read barrier on each replica.
 *
 * A *read barrier* waits until the replica has applied everything that was committed when it began.
 */

import type { Freshness, RowSource } from "../shard/shard-replica.js";

const LINEARIZABLE: Freshness = { type: "linearizable" };

/** Read barriers that have not begun yet, so that more reads may join. */
interface Gathering {
  readonly replicas: readonly RowSource[];
  /** The shortest timeout of the reads that have joined. */
  timeoutMs: number;
  readonly revisions: Promise<number[]>;
}

export class SharedBarriers {
  #gathering: Gathering[] = [];

  /**
   * Joins or schedules read barriers on `replicas`. They begin only after all their reads have
   * arrived, so they are valid for each of them.
   */
  join(replicas: readonly RowSource[], timeoutMs: number): Promise<number[]> {
    for (const shared of this.#gathering) {
      // Reads share barriers only if their timeouts are within the same power of two.
      if (Math.clz32(shared.timeoutMs) !== Math.clz32(timeoutMs)) continue;
      if (shared.replicas.length !== replicas.length) continue;
      if (!replicas.every((rows, at) => rows === shared.replicas[at])) continue;
      shared.timeoutMs = Math.min(shared.timeoutMs, timeoutMs);
      return shared.revisions;
    }
    const revisions = new Promise<number[]>((resolve) => {
      process.nextTick(() => {
        this.#gathering = this.#gathering.filter((other) => other !== shared);
        const scope = { timeoutMs: shared.timeoutMs };
        resolve(Promise.all(replicas.map((rows) => rows.confirm(LINEARIZABLE, scope))));
      });
    });
    const shared: Gathering = { replicas, timeoutMs, revisions };
    this.#gathering.push(shared);
    return revisions;
  }
}
