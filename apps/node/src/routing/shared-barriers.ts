/**
 * Lets the reads that arrive together share one linearizable read barrier on each replica.
 *
 * A *read barrier* waits until the replica has applied everything that was committed when it began.
 */

import type { Meanwhile } from "../shard/early-read.js";
import type { Freshness, RowSource } from "../shard/shard-replica.js";

const LINEARIZABLE: Freshness = { type: "linearizable" };
const RESOLVED = Promise.resolve();

/** Read barriers that have not begun yet, so that more reads may join. */
interface Gathering {
  readonly replicas: readonly RowSource[];
  /** The shortest timeout of the reads that have joined. */
  timeoutMs: number;
  /** Set as long as only one read waits for them. */
  meanwhile: Meanwhile | undefined;
  readonly revisions: Promise<number[]>;
}

export class SharedBarriers {
  readonly #gathering: Gathering[] = [];

  /**
   * Joins or schedules read barriers on `replicas`. They begin only after all their reads have
   * arrived, so they are valid for each of them.
   * @param meanwhile for a read of one replica, in case it turns out to be alone
   */
  join(
    replicas: readonly RowSource[],
    timeoutMs: number,
    meanwhile?: Meanwhile,
  ): Promise<number[]> {
    for (const shared of this.#gathering) {
      // Reads share barriers only if their timeouts are within the same power of two.
      if (Math.clz32(shared.timeoutMs) !== Math.clz32(timeoutMs)) continue;
      if (shared.replicas.length !== replicas.length) continue;
      if (!replicas.every((rows, at) => rows === shared.replicas[at])) continue;
      shared.timeoutMs = Math.min(shared.timeoutMs, timeoutMs);
      shared.meanwhile = undefined;
      return shared.revisions;
    }
    const revisions = RESOLVED.then(() => {
      this.#gathering.splice(this.#gathering.indexOf(shared), 1);
      const scope = { timeoutMs: shared.timeoutMs };
      return Promise.all(
        replicas.map((rows) => rows.confirm(LINEARIZABLE, scope, shared.meanwhile)),
      );
    });
    const shared: Gathering = { replicas, timeoutMs, meanwhile, revisions };
    this.#gathering.push(shared);
    return revisions;
  }
}
