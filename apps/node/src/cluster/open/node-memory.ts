/** Applies the memory plan to a node's replicas and caches. */

import { MIN_INDEX_MEMORY_BYTES, resizeCacheGroup } from "@titan/bitcask";
import type { RaftGroup } from "@titan/raft";
import { type Logger, loggerOf } from "../../model/logger.js";
import { type ClusterMap, presentNodes } from "../../model/map/cluster-map.js";
import type { MapView } from "../../model/map/map-source.js";
import { MemoryBudget } from "../../model/memory-budget.js";
import {
  callPlanOf,
  type MemoryPlan,
  replicaPlanOf,
} from "../../model/settings/memory-settings.js";
import type { Timers } from "../../model/waiting.js";
import type { NodeData } from "../../wiring/open-data.js";
import type { NodeReports } from "../control/node-reports.js";
import { MemoryGovernor } from "../limits/memory-governor.js";

/** Below `--max-request-bytes`, so that large requests queue before admission would refuse them. */
const UPLOAD_SHARE = 0.75;

export type CallBudgets = Readonly<Record<"uploads" | "answers" | "peerAnswers", MemoryBudget>>;

/** Peers have their own budget, so that nodes which forward to each other cannot deadlock. */
export function createBudgets(plan: MemoryPlan, clock: Timers): CallBudgets {
  const { answerBytes, peerAnswerBytes } = callPlanOf(plan);
  return {
    uploads: new MemoryBudget(UPLOAD_SHARE * plan.requestBytes, clock),
    answers: new MemoryBudget(answerBytes, clock),
    peerAnswers: new MemoryBudget(peerAnswerBytes, clock),
  };
}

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

/** Resizes the windows of the open replicas when shards, nodes or the replication factor change. */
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

/** The windows of a Raft group, on a node with an average share of the shards. */
export function windowsOf(memory: MemoryPlan, map: ClusterMap) {
  const share = Math.min(1, map.replicationFactor / presentNodes(map).length);
  const { windowBytes } = replicaPlanOf(memory, share * map.shards.length);
  return { maxApplyingBytes: windowBytes, maxInflightBytes: windowBytes };
}
