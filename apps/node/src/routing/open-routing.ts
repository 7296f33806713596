/** Creates a node's router from its settings, and registers the handlers for its peers' calls. */
import type { KvLimits } from "../model/kv/limits.js";
import { callPlanOf, memoryPlanOf } from "../model/settings/memory-settings.js";
import type { Settings } from "../model/settings/settings.js";
import type { StorePorts } from "../model/store-ports.js";
import type { PeerNetwork } from "../peer/peer-network.js";
import type { QuorumKeyspaces } from "./quorum-keyspaces.js";
import { Router } from "./router.js";
import { servePeers } from "./shard-access.js";
import type { ClusterView } from "./shard-routes.js";
import { serveShardProbes } from "./transactions/selections.js";

export interface RoutingSetup {
  readonly settings: Settings;
  readonly ports: StorePorts;
  readonly view: ClusterView;
  readonly peers: PeerNetwork;
  readonly quorum: QuorumKeyspaces;
}

/** Serves the requests that peers forward. It must be called once, before the transport starts. */
export function openRouting({ settings, ports, view, peers, quorum }: RoutingSetup): Router {
  const { clock, random } = ports;
  servePeers(peers, view, settings.maxValueBytes);
  serveShardProbes(peers, view, clock);
  const router = new Router({ view, clock, random }, toKvLimits(settings), quorum);
  router.turns.servePeers(peers);
  return router;
}

export function toKvLimits(settings: Settings): KvLimits {
  return {
    keyBytes: settings.maxKeyBytes,
    valueBytes: settings.maxValueBytes,
    batchBytes: settings.maxBatchBytes,
    batchOperations: settings.maxBatchOperations,
    responseBytes: settings.maxResponseBytes,
    scanPageBytes: settings.scanPageBytes,
    scanPageKeys: settings.scanPageKeys,
    // Each scan holds two pages of a shard.
    scanBytes: callPlanOf(memoryPlanOf(settings)).scanBytes / settings.maxConcurrentScans / 2,
  };
}
