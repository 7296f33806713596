/** Applies the memory plan to a node's replicas and caches. */

import { MIN_INDEX_MEMORY_BYTES, resizeCacheGroup } from "@titan/bitcask";
import { type Logger, loggerOf } from "../model/logger.js";
import { type ClusterMap, presentNodes } from "../model/map/cluster-map.js";
import { replicaPlanOf } from "../model/settings/memory-settings.js";
import type { NodeReports } from "../services/cluster/node-reports.js";
import { MemoryGovernor } from "../services/limits/memory-governor.js";
import { resolveShardOptions } from "../shard/shard-options.js";
import type { NodeData } from "./open-data.js";

export function createGovernor(
  { memory, shard, ports }: NodeData,
  reports: NodeReports,
  logger: Logger,
): MemoryGovernor {
  const { cacheGroup, indexMemory } = shard.store ?? {};
  return new MemoryGovernor({
    ...ports,
    maxBytes: memory.maxBytes,
    logger: loggerOf(logger, "store"),
    peerWriteRate: () => reports.peerWriteRate(),
    resizeCaches(share) {
      if (cacheGroup !== undefined) resizeCacheGroup(cacheGroup, share * memory.cacheBytes);
      indexMemory?.resize(Math.max(MIN_INDEX_MEMORY_BYTES, Math.floor(share * memory.indexBytes)));
    },
  });
}

/** The options of a replica and of its Raft group, on a node with an average share of the shards. */
export function replicaLimits({ memory, shard }: NodeData, map: ClusterMap) {
  const share = Math.min(1, map.replicationFactor / presentNodes(map).length);
  const { historyBytes, windowBytes } = replicaPlanOf(memory, share * map.shards.length);
  const options = resolveShardOptions(shard);
  return {
    options: { ...options, history: { ...options.history, bytes: historyBytes } },
    windows: { maxApplyingBytes: windowBytes, maxInflightBytes: windowBytes },
  };
}
