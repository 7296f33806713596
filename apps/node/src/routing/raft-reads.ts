/** Gets and scans of Raft keyspaces, at the requested consistency. */

import { KvError } from "../model/kv/kv-error.js";
import type { KvLimits } from "../model/kv/limits.js";
import { noMemory } from "../model/memory-budget.js";
import { Deadline } from "../model/request-scope.js";
import { isWrongShard } from "../shard/replica-errors.js";
import { GetBatcher } from "./get-batcher.js";
import { RaftScans, type RaftScansDeps } from "./raft-scans.js";
import { checkAtLeast, freshnessOf } from "./read-levels.js";
import { LINEARIZABLE, type ReadLevel, type Replication } from "./replication.js";

/**
 * The level of a get that skips the leadership check. Its staleness bound makes it wait for locks, and
 * makes a partitioned leader stop answering soon.
 */
const UNCONFIRMED: ReadLevel = { ...LINEARIZABLE, consistency: "stale", maxStalenessMs: 1_000 };

export function raftReads(
  deps: RaftScansDeps,
  kvLimits: KvLimits,
): Pick<Replication, "get" | "scan"> {
  const { table, requests, view, clock } = deps;
  const scans = new RaftScans(deps, kvLimits);
  const gets = new GetBatcher((call, scope) => requests.read(call, scope), { view, clock });
  /**
   * Whether this node has recently been confirmed as the shard's leader. A follower will not do,
   * because it often lacks the caller's last write, which would make the next write conflict.
   */
  const isRecentLeader = (shard: number): boolean => {
    const replica = view.replica(shard);
    if (replica?.isLeader !== true || view.hasFork?.(shard) === true) return false;
    return (replica.stalenessMs ?? Infinity) < UNCONFIRMED.maxStalenessMs;
  };
  const get: Replication["get"] = async (keyspace, key, level, scope) => {
    const { layout } = table;
    const shard = layout.shardOf(key);
    const startedMs = clock.monotonicMs();
    const isUnconfirmed =
      level.allowUnconfirmed === true &&
      level.consistency === "linearizable" &&
      level.atLeast.size === 0 &&
      isRecentLeader(shard);
    try {
      if (isUnconfirmed)
        return { ...(await get(keyspace, key, UNCONFIRMED, scope)), isUnconfirmed };
      if (level.consistency === "stale") {
        const freshness = freshnessOf(level, shard, layout);
        const call = { shard, keyspace, keys: [key], freshness };
        const [entry] = await requests.read(call, scope);
        if (entry === undefined) throw noMemory();
        return { shard, ...entry };
      }
      const read = await gets.get(shard, keyspace, key, scope, layout.generationOf(shard));
      checkAtLeast(level, shard, read.shardRevision);
      const { entry, nowMs, shardRevision } = read;
      return { entry, nowMs, shardRevision, shard };
    } catch (error) {
      if (isUnconfirmed && error instanceof KvError && error.code === "TOO_STALE")
        return get(keyspace, key, LINEARIZABLE, new Deadline(clock, scope, startedMs).scope());
      // Retry after a split. Using `replanning` for that would cost every get another promise.
      if (!isWrongShard(error)) throw error;
      return get(keyspace, key, level, new Deadline(clock, scope, startedMs).scope());
    }
  };
  return {
    get,
    scan: (request, level, scope) => scans.scan(request, level, scope),
  };
}
