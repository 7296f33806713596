/** Applies the memory plan to a node's replicas and caches. */

import { MIN_INDEX_MEMORY_BYTES, resizeCacheGroup } from "@titan/bitcask/internal";
import type { RaftGroup } from "@titan/raft";
import { type Logger, loggerOf } from "../../model/logger.js";
import { type ClusterMap, presentNodes } from "../../model/map/cluster-map.js";
import type { MapView } from "../../model/map/map-source.js";
import {
  type MemoryPlan,
  replicaPlanOf,
  shareBesideReplicas,
} from "../../model/settings/memory-settings.js";
import type { NodeReports } from "../control/node-reports.js";
import { MemoryGovernor } from "../limits/memory-governor.js";
import type { NodeData } from "./setup.js";

export function createGovernor(
  { memory, shard, ports }: NodeData,
  reports: NodeReports,
  countReplicas: () => number,
  logger: Logger,
): MemoryGovernor {
  const { cacheGroup, indexMemory } = shard.store ?? {};
  return new MemoryGovernor({
    ...ports,
    maxBytes: memory.maxBytes,
    logger: loggerOf(logger, "store"),
    peerWriteRate: () => reports.peerWriteRate(),
    shareBesideReplicas: () => shareBesideReplicas(memory, countReplicas()),
    resizeCaches(share) {
      if (cacheGroup !== undefined) resizeCacheGroup(cacheGroup, share * memory.cacheBytes);
      indexMemory?.resize(Math.max(MIN_INDEX_MEMORY_BYTES, Math.floor(share * memory.indexBytes)));
    },
  });
}

/**
 * Resizes the Raft flow-control windows of the open replicas when the shards, the nodes or the
 * replication factor change.
 */
export function followReplicaPlan(
  memory: MemoryPlan,
  map: MapView,
  replicas: { replicas(): readonly { readonly group: Pick<RaftGroup, "setWindows"> }[] },
): void {
  map.onChange((current) => {
    const windows = windowsOf(memory, current);
    for (const { group } of replicas.replicas()) group.setWindows(windows);
  });
}

/**
 * The size of a replica's write buffer. A larger buffer saves writes to the store, but slows scans
 * that run during writes.
 */
export function writeBufferBytesOf(memory: MemoryPlan, map: ClusterMap): number {
  return Math.min(256 * 1024, Math.floor(windowsOf(memory, map).maxApplyingBytes / 8));
}

/**
 * Computes a Raft group's limits on bytes in flight and bytes being applied, for a node with an
 * average share of the shards.
 */
export function windowsOf(memory: MemoryPlan, map: ClusterMap) {
  const share = Math.min(1, map.replicationFactor / presentNodes(map).length);
  const { windowBytes } = replicaPlanOf(memory, share * map.shards.length);
  return { maxApplyingBytes: windowBytes, maxInflightBytes: windowBytes };
}
