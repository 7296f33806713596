/** Reports a node's own status to clients, web consoles and its log. */

import { type GetStatusRequest, GetStatusResponse } from "@titan/proto";
import type { AccessControl } from "../calls/access/access-control.js";
import type { OpenCalls } from "../calls/open-calls.js";
import { ADMIN_CALL } from "../calls/rpc/call-definition.js";
import type { RequestContext } from "../calls/rpc/calls.js";
import {
  toCacheActivity,
  toClusterStatus,
  toMemoryStatus,
  toStoreStatus,
} from "../calls/rpc/cluster-codec.js";
import type { Shards } from "../calls/rpc/kv-calls.js";
import type { Cluster } from "../cluster/admin/cluster.js";
import type { NodeActivity } from "../cluster/control/report-calls.js";
import type { NodeIdentity } from "../cluster/join/node-identity.js";
import { started } from "../model/kv/kv-error.js";
import { loggerOf } from "../model/logger.js";
import { memoryPlanOf } from "../model/settings/memory-settings.js";
import { VERSION } from "../model/version.js";
import { standbyStatus } from "../recovery/standby/standby-progress.js";
import { toKvLimits } from "../routing/open-routing.js";
import type { Router } from "../routing/router.js";
import { CollectionNames } from "./collection-names.js";
import { ContentionReports } from "./contention-reports.js";

interface StatusDeps extends OpenCalls {
  readonly identity: NodeIdentity;
  readonly access: AccessControl;
  /** Returns undefined until the node belongs to a cluster. */
  readonly cluster: () => (Cluster & Shards) | undefined;
}

/** The latencies in the console's charts cover the last 5 to 10 s. */
const CHART_SLOTS = 2;

export class NodeStatus {
  readonly #deps: StatusDeps;
  readonly #startedMs: number;
  #contention: ContentionReports | undefined;

  constructor(deps: StatusDeps) {
    this.#deps = deps;
    this.#startedMs = deps.ports.clock.monotonicMs();
  }

  get contention(): ContentionReports {
    return started(this.#contention);
  }

  /** Starts the contention reports. It must be called before the transport starts. */
  open(router: Router, { map, calls: peers }: Pick<Cluster, "map" | "calls">): void {
    const { ports, monitor } = this.#deps;
    const { contention } = router;
    const names = new CollectionNames(router, ports.clock);
    const logger = loggerOf(this.#deps.logger, "slow");
    this.#contention = new ContentionReports({ contention, names, map, peers, logger });
    const slowLog = monitor?.deps.slowLog;
    if (slowLog !== undefined) slowLog.names = names;
  }

  /**
   * Serves a status request. Any user may ask, but only administrators see collection names and
   * keys.
   */
  async serve(
    request: GetStatusRequest = {},
    context?: RequestContext,
  ): Promise<GetStatusResponse> {
    const { contention = false, hotKeys = false } = request;
    if (context === undefined || !(contention || hotKeys)) return this.read();
    const caller = this.#deps.access.callerOf(context);
    if (hotKeys) await caller.authorize("getStatus", ADMIN_CALL, request);
    const status = await this.read();
    if (status.cluster === undefined) return status;
    const nodes = status.cluster.nodes.flatMap(({ node, reachable }) =>
      reachable && node !== undefined ? [node.number] : [],
    );
    const withoutKeys = caller.mayAdminister ? "collections" : "shards";
    const detail = hotKeys ? "keys" : withoutKeys;
    return { ...status, contention: await this.contention.ofCluster(detail, nodes) };
  }

  async read(): Promise<GetStatusResponse> {
    const cluster = this.#deps.cluster();
    const own = await this.#ownStatus();
    if (cluster === undefined) return own;
    const [status, standby] = await Promise.all([
      toClusterStatus(cluster, this.#deps.settings.heartbeatInterval),
      standbyStatus(cluster),
    ]);
    return { ...own, cluster: { ...status, ...standby } };
  }

  /** What the node has served since it started. */
  totals(): Record<"uptimeMs" | "reads" | "writes", number> {
    return {
      uptimeMs: Math.floor(this.#deps.ports.clock.monotonicMs() - this.#startedMs),
      reads: this.#deps.recent.read.summary().total,
      writes: this.#deps.recent.write.summary().total,
    };
  }

  /** Returns the figures that the web console on any node shows about this node. */
  async activity(router: Router): Promise<NodeActivity> {
    const status = GetStatusResponse.encode(await this.#ownStatus()).finish();
    return {
      status: Buffer.from(status).toString("base64"),
      minFreeBytes: this.#deps.settings.minFreeBytes,
      compresses: this.#deps.settings.compression !== "none",
      reads: this.#deps.recent.read.summary(CHART_SLOTS),
      writes: this.#deps.recent.write.summary(CHART_SLOTS),
      // Copy the statistics, since they keep changing while this node's console holds the result.
      transactions: Object.assign({}, router.transactionStats),
      slowCalls: [...(this.#deps.monitor?.deps.slowLog?.recent ?? [])] as NodeActivity["slowCalls"],
    };
  }

  async #ownStatus(): Promise<GetStatusResponse> {
    const { settings, identity, access, ports } = this.#deps;
    const cluster = this.#deps.cluster();
    const diskFree = await ports.fileSystem.freeBytes(settings.dataDir);
    const { keyBytes, valueBytes, batchBytes, batchOperations } = toKvLimits(settings);
    const concurrentRequests = settings.maxConcurrentRequests;
    return {
      nodeId: identity.nodeId,
      ...access.status(),
      encrypted: settings.encryptionKeyFile !== undefined,
      requiresClientCertificates:
        access.status().verifiesPeers && settings.tlsClientAuth === "RequireAndVerifyClientCert",
      version: VERSION,
      uptimeMs: Math.floor(ports.clock.monotonicMs() - this.#startedMs),
      requestsInFlight: this.#deps.admission.requests,
      limits: { keyBytes, valueBytes, batchBytes, batchOperations, concurrentRequests },
      store: {
        ...toStoreStatus(cluster),
        // An in-memory disk reports infinite free space, which the protobuf field cannot represent.
        diskFreeBytes: Math.min(diskFree, Number.MAX_SAFE_INTEGER),
        maxKeyMemoryBytes: cluster?.keyMemory.maxBytes ?? memoryPlanOf(settings).keyBytes,
      },
      activity: {
        reads: this.#deps.recent.read.summary(),
        writes: this.#deps.recent.write.summary(),
        ...toCacheActivity(cluster),
        residentBytes: ports.residentBytes?.() ?? 0,
        memory: cluster && toMemoryStatus(cluster),
      },
      cluster: undefined,
    };
  }
}
