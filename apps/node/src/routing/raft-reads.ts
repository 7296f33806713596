/** Gets and scans of Raft keyspaces, at the requested consistency. */

import type { KvLimits } from "../model/kv/limits.js";
import { noMemory } from "../model/memory-budget.js";
import { Deadline } from "../model/request-scope.js";
import { isWrongShard } from "../shard/replica-errors.js";
import { GetBatcher } from "./get-batcher.js";
import { RaftScans, type RaftScansDeps } from "./raft-scans.js";
import { checkAtLeast, freshnessOf } from "./read-levels.js";
import type { Replication } from "./replication.js";

export function raftReads(
  deps: RaftScansDeps,
  kvLimits: KvLimits,
): Pick<Replication, "get" | "scan"> {
  const { table, requests, view, clock } = deps;
  const scans = new RaftScans(deps, kvLimits);
  const gets = new GetBatcher((call, scope) => requests.read(call, scope), { view, clock });
  const get: Replication["get"] = async (keyspace, key, level, scope) => {
    const { layout } = table;
    const shard = layout.shardOf(key);
    const startedMs = clock.monotonicMs();
    try {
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
      // As `replanning` does, which would cost every get another promise.
      if (!isWrongShard(error)) throw error;
      return get(keyspace, key, level, new Deadline(clock, scope, startedMs).scope());
    }
  };
  return {
    get,
    scan: (request, level, scope) => scans.scan(request, level, scope),
  };
}
