/** The way from clients and peers to the shards. */
import type {
  BackupServiceImplementation,
  KvExtensionServiceImplementation,
  KvServiceImplementation,
} from "@titan/proto";
import { type BackupServiceDeps, createBackupService } from "./backup/backup-service.js";
import type { ClusterFoundation } from "./cluster/open-cluster.js";
import type { Settings } from "./config/settings.js";
import type { KvLimits } from "./kv/limits.js";
import { Router } from "./routing/router.js";
import { servePeers } from "./routing/shard-access.js";
import type { ClusterView } from "./routing/shard-routes.js";
import type { Calls } from "./services/calls.js";
import { createKvCalls, type KvCalls } from "./services/kv-calls.js";
import { createKvExtensionService } from "./services/kv-extension-service.js";
import { createKvService } from "./services/kv-service.js";
import type { StorePorts } from "./store-ports.js";

export interface ServedShards {
  readonly kv: KvServiceImplementation;
  readonly backup: BackupServiceImplementation;
  readonly kvExtension: KvExtensionServiceImplementation;
  /** What `kv` and pipelines serve. */
  readonly kvCalls: KvCalls;
  readonly router: Router;
}

interface ServeShardsDeps {
  readonly ports: StorePorts;
  readonly calls: Calls;
  readonly refreshMap: BackupServiceDeps["refreshMap"];
  readonly raiseLevel: () => Promise<void>;
}

/** Serves peers at once, and clients by what it returns. To be called once, before the transport starts. */
export function serveShards(
  parts: ClusterFoundation,
  settings: Settings,
  { ports, calls, refreshMap, raiseLevel }: ServeShardsDeps,
): ServedShards {
  const { clock, random } = ports;
  const view: ClusterView = {
    nodeNumber: parts.self,
    electionMs: settings.electionTimeout,
    get map() {
      return parts.map.current;
    },
    replica: (shard) => parts.replicas.replica(shard),
    peers: parts.calls,
    raiseFeatureLevel: raiseLevel,
  };
  servePeers(parts.calls, view);
  const router = new Router({ view, clock, random }, toKvLimits(settings));
  const clusterNowMs = (): number => parts.clusterClock.nowMs();
  const kvCalls = createKvCalls(router, clusterNowMs);
  const options = {
    requestTimeoutMs: settings.requestTimeout,
    watchFrameBytes: settings.scanPageBytes,
    clusterNowMs,
  };
  const kv = createKvService({ router, kvCalls }, calls, options);
  const kvExtension = createKvExtensionService({ router, kvCalls }, calls, options);
  const backupDeps = { parts, view, router, calls, clock, refreshMap };
  const backup = createBackupService(backupDeps, settings.requestTimeout);
  return { kv, backup, kvExtension, kvCalls, router };
}

function toKvLimits(settings: Settings): KvLimits {
  return {
    keyBytes: settings.maxKeyBytes,
    valueBytes: settings.maxValueBytes,
    batchBytes: settings.maxBatchBytes,
    batchOperations: settings.maxBatchOperations,
    responseBytes: settings.maxResponseBytes,
    scanPageBytes: settings.scanPageBytes,
    scanPageKeys: settings.scanPageKeys,
  };
}
