/**
 * Collects the handlers of all services in Titan's .proto files (the *contract*) for the front ends.
 */

import type { AccessControl } from "../calls/access/access-control.js";
import type { OpenCalls } from "../calls/open-calls.js";
import type { ContractHandlers } from "../calls/rpc/calls.js";
import { type ClusterServiceDeps, createClusterService } from "../calls/rpc/cluster-service.js";
import { KvCalls, type Shards } from "../calls/rpc/kv-calls.js";
import { kvHandlers } from "../calls/rpc/kv-service.js";
import { createQuotaService } from "../calls/rpc/quota-service.js";
import type { Cluster } from "../cluster/admin/cluster.js";
import type { PlacedSettings } from "../model/settings/settings.js";
import { createMonitoringService } from "../monitoring/log-level-service.js";
import { createBackupService } from "../recovery/backup/backup-service.js";
import { createFeedService } from "../recovery/feed/feed-service.js";
import { createQuorumFeedService } from "../recovery/feed/quorum-feed-service.js";
import type { Recovery } from "../recovery/open-recovery.js";
import {
  createSnapshotCalls,
  createSnapshotService,
} from "../recovery/snapshots/snapshot-service.js";
import { createStandbyService } from "../recovery/standby/standby-service.js";
import { toKvLimits } from "../routing/open-routing.js";
import type { PipelineDeps, PipelinedShards } from "./grpc/pipeline.js";
import { createPipelineService } from "./grpc/pipeline-service.js";
import { createWatchService } from "./grpc/watch-service.js";
import type { CallPath } from "./node-extension.js";

export interface HandlerSetup
  extends OpenCalls,
    Omit<ClusterServiceDeps, "cluster" | "openCluster"> {
  readonly settings: PlacedSettings;
  readonly access: AccessControl;
  /** Undefined until the node belongs to a cluster. */
  readonly cluster: () => (Cluster & Shards & Recovery) | undefined;
}

export function createCallPath(setup: HandlerSetup): CallPath & { pipelines: PipelineDeps } {
  const { settings, ports, access, calls, adminCalls, founding } = setup;
  const { requestTimeout } = settings;
  const opened = () => {
    const cluster = setup.cluster();
    if (cluster === undefined) throw founding.refusal();
    return cluster;
  };
  const kvCalls = new KvCalls(opened);
  const snapshotCalls = createSnapshotCalls(opened, settings.maxSnapshotAge, toKvLimits(settings));
  let pipelined: PipelinedShards | undefined;
  const shards = () =>
    (pipelined ??= setup.cluster() && { kvCalls, snapshotCalls, router: opened().router });
  const pipelines: PipelineDeps = {
    current: shards,
    refusal: () => founding.refusal(),
    calls,
    requestTimeoutMs: requestTimeout,
  };
  const handlers: ContractHandlers = {
    ...kvHandlers(opened, kvCalls, calls, settings),
    ...createPipelineService(pipelines),
    ...createWatchService(opened, setup, settings.scanPageBytes),
    ...createBackupService(opened, calls, settings),
    ...createFeedService(opened, calls, requestTimeout),
    ...createQuorumFeedService(opened, calls, requestTimeout),
    ...createSnapshotService(snapshotCalls, calls, requestTimeout),
    ...createClusterService({ ...setup, cluster: opened, openCluster: setup.cluster }, adminCalls),
    ...createStandbyService(opened, access, adminCalls),
    ...createQuotaService(opened, adminCalls),
    ...createMonitoringService(opened, adminCalls),
    ...access.service(adminCalls),
  };
  return { settings, ports, handlers, kvCalls, calls, adminCalls, cluster: opened, pipelines };
}
