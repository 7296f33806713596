/** Gets and scans of Raft keyspaces, at the requested consistency. */

import type { KvLimits } from "../model/kv/limits.js";
import { noMemory } from "../model/memory-budget.js";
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
  return {
    async get(keyspace, key, level, limits) {
      const shard = table.shardOf(key);
      if (level.consistency === "stale") {
        const freshness = freshnessOf(level, shard);
        const call = { shard, keyspace, keys: [key], freshness };
        const [entry] = await requests.read(call, limits);
        if (entry === undefined) throw noMemory();
        return { shard, ...entry };
      }
      const read = await gets.get(shard, keyspace, key, limits);
      checkAtLeast(level, shard, read.shardRevision);
      const { entry, nowMs, shardRevision } = read;
      return { entry, nowMs, shardRevision, shard };
    },

    scan: (request, level, limits) => scans.scan(request, level, limits),
  };
}
