/** The gRPC side of a node: the server, and the handlers of all its services. */

import { hostname } from "node:os";
import { randomHex } from "@titan/platform";
import { GetStatusResponse, type HelloRequest } from "@titan/proto";
import type { AccessControl } from "../calls/access/access-control.js";
import { Admission } from "../calls/rpc/admission.js";
import type { CallMonitor } from "../calls/rpc/call-monitor.js";
import { Calls, type ContractHandlers } from "../calls/rpc/calls.js";
import {
  toCacheActivity,
  toClusterStatus,
  toMemoryStatus,
  toStoreStatus,
} from "../calls/rpc/cluster-codec.js";
import { createClusterService } from "../calls/rpc/cluster-service.js";
import { KvCalls, type Shards } from "../calls/rpc/kv-calls.js";
import { kvHandlers } from "../calls/rpc/kv-service.js";
import { createQuotaService } from "../calls/rpc/quota-service.js";
import { RecentCalls } from "../calls/rpc/recent-calls.js";
import { RpcErrors } from "../calls/rpc/rpc-error.js";
import type { Cluster } from "../cluster/admin/cluster.js";
import { raiseFeatureLevel, whileFounding } from "../cluster/admin/raise-feature-level.js";
import { serveTransfers } from "../cluster/balancer/replica-change.js";
import type { StoreFailure } from "../cluster/control/store-failure.js";
import { answerHello, type ClusterDialer } from "../cluster/join/cluster-dialer.js";
import type { NodeIdentity } from "../cluster/join/node-identity.js";
import type { ReservedPort } from "../cluster/join/reserved-port.js";
import { ClientRates } from "../cluster/limits/rates.js";
import { type CallBudgets, createBudgets } from "../cluster/open/node-memory.js";
import type { ClusterFoundation } from "../cluster/open/open-cluster.js";
import type { WebConsole } from "../frontends/console/web-console.js";
import { type GrpcServer, listenGrpc } from "../frontends/grpc/grpc-server.js";
import { HealthState } from "../frontends/grpc/health-service.js";
import { createPipelineService, type PipelinedShards } from "../frontends/grpc/pipeline-service.js";
import { SERVED_NAMES } from "../frontends/grpc/reflection-service.js";
import { createWatchService } from "../frontends/grpc/watch-service.js";
import type { ApiPort } from "../frontends/http/api-port.js";
import type { CallPath, NodeExtension } from "../frontends/node-extension.js";
import { encodeJson } from "../model/json.js";
import { KvError, started } from "../model/kv/kv-error.js";
import type { KvLimits } from "../model/kv/limits.js";
import { type Logger, loggerOf } from "../model/logger.js";
import type { Self } from "../model/map/genesis.js";
import type { RequestScope } from "../model/request-scope.js";
import { advertisedAddress } from "../model/settings/addresses.js";
import { callPlanOf, memoryPlanOf } from "../model/settings/memory-settings.js";
import type { PlacedSettings, Settings } from "../model/settings/settings.js";
import type { StorePorts } from "../model/store-ports.js";
import { VERSION } from "../model/version.js";
import { sharedController } from "../model/waiting.js";
import { createMonitoringService } from "../monitoring/log-level-service.js";
import { BackupCuts } from "../recovery/backup/backup-cuts.js";
import { createBackupService } from "../recovery/backup/backup-service.js";
import { ClusterPins, type PageReader, servePins } from "../recovery/backup/cluster-pins.js";
import { LocalPins } from "../recovery/backup/local-pins.js";
import { readQuorumPage } from "../recovery/backup/quorum-entries.js";
import { RescuePins } from "../recovery/backup/rescue/rescue-pins.js";
import { Cuts } from "../recovery/cuts/cuts.js";
import { ClusterChanges } from "../recovery/feed/cluster-changes.js";
import { createFeedService } from "../recovery/feed/feed-service.js";
import { openSnapshots, type SnapshotParts } from "../recovery/open-recovery.js";
import { createSnapshotService } from "../recovery/snapshots/snapshot-service.js";
import { guardingStandby } from "../recovery/standby/standby-caller.js";
import { standbyStatus } from "../recovery/standby/standby-progress.js";
import { createStandbyService } from "../recovery/standby/standby-service.js";
import { Router } from "../routing/router.js";
import { ShardAccess, servePeers } from "../routing/shard-access.js";
import { ShardRoutes } from "../routing/shard-routes.js";
import type { NodeTls } from "../security/tls/node-tls.js";

interface GrpcFrontEndDeps {
  readonly access: AccessControl;
  readonly ports: StorePorts;
  readonly logger: Logger;
  readonly failure: StoreFailure;
  readonly monitor: CallMonitor | undefined;
  readonly identity: NodeIdentity;
  readonly dialer: ClusterDialer;
  readonly tls: NodeTls | undefined;
  readonly raftPort: ReservedPort;
  readonly extension?: NodeExtension | undefined;
}

interface Routing extends SnapshotParts {
  readonly localPins: LocalPins;
  readonly router: Router;
  readonly pins: ClusterPins;
  readonly rescue: RescuePins;
  readonly cuts: Cuts;
  readonly changes: ClusterChanges;
}

const MAX_HEALTH_WATCHERS = 1024;
/** Administrative calls are admitted apart from those on keys, so neither starves the other. */
const CLUSTER_LIMITS = { concurrentRequests: 1024, concurrentScans: 1, requestBytes: 16_777_216 };
const MIN_PEER_BYTES = 32 * 1024 * 1024;
const INCIDENT_DIGITS = 16;
/** The latencies in the console's charts cover the last 5 to 10 s. */
const CHART_SLOTS = 2;

/** It listens from the start, and refuses calls on keys until {@link GrpcFrontEnd.open}. */
export class GrpcFrontEnd {
  readonly health: HealthState;
  /** Whether Hello offers to create a cluster with the nodes of `--peers`. */
  isFounding: boolean;
  /** Is told of each Hello before it is answered. */
  onHello: ((request: HelloRequest) => void) | undefined;
  webConsole: WebConsole | undefined;
  api: ApiPort | undefined;
  readonly #settings: PlacedSettings;
  readonly #deps: GrpcFrontEndDeps;
  readonly #budgets: CallBudgets;
  readonly #admission: Admission;
  readonly #adminAdmission = new Admission(CLUSTER_LIMITS);
  readonly #stopping = sharedController();
  readonly #startedMs: number;
  readonly #recent: Record<"read" | "write", RecentCalls>;
  #listening: { server: GrpcServer; self: Self; path: CallPath } | undefined;
  #routing: Routing | undefined;
  #open: (Cluster & Shards & Routing) | undefined;

  constructor(settings: PlacedSettings, deps: GrpcFrontEndDeps) {
    this.#settings = settings;
    this.#deps = deps;
    const names = [...SERVED_NAMES, ...(deps.extension?.schema.serviceNames ?? [])];
    this.health = new HealthState(names, MAX_HEALTH_WATCHERS);
    this.isFounding = !settings.autoJoin;
    this.#budgets = createBudgets(memoryPlanOf(settings), deps.ports.clock);
    this.#admission = admissionOf(settings, deps.ports, this.#budgets);
    const { clock } = deps.ports;
    this.#startedMs = clock.monotonicMs();
    this.#recent = { read: new RecentCalls(clock), write: new RecentCalls(clock) };
    deps.failure.guard(this.health, [this.#admission, this.#adminAdmission]);
  }

  get server(): GrpcServer {
    return started(this.#listening).server;
  }

  /** This node, as others should know it. */
  get self(): Self {
    return started(this.#listening).self;
  }

  get router(): Router {
    return started(this.#routing).router;
  }

  get leases(): SnapshotParts["leases"] {
    return started(this.#routing).leases;
  }

  get localPins(): LocalPins {
    return started(this.#routing).localPins;
  }

  get cuts(): Cuts {
    return started(this.#routing).cuts;
  }

  /** @throws NodeError `NODE_ADDRESS` */
  async listen(): Promise<void> {
    const settings = this.#settings;
    const { identity, raftPort, tls, extension } = this.#deps;
    const path = this.#callPath();
    const { handlers } = path;
    const deps = { uploads: this.#budgets.uploads, tls };
    const extra = extension && { schema: extension.schema, methods: extension.methods(path) };
    const server = await listenGrpc(settings.grpcAddr, handlers, this.health, settings, {
      ...deps,
      extra,
    });
    const self = selfOf(settings, identity, { grpc: server.address, raft: raftPort.address });
    this.#listening = { server, self, path };
  }

  /** Does nothing without `--console-addr`. @throws NodeError */
  async openConsole(): Promise<void> {
    const settings = this.#settings;
    if (settings.consoleAddr === undefined) return;
    const { self, path } = started(this.#listening);
    const { WebConsole } = await import("../frontends/console/web-console.js");
    this.webConsole = await WebConsole.open(settings.consoleAddr, {
      ...this.#deps,
      settings,
      handlers: path.handlers,
      clock: this.#deps.ports.clock,
      nodeId: self.id,
      grpcAddr: self.grpcAddr,
      cluster: () => started(this.#open),
      status: () => this.status(),
    });
  }

  /** Does nothing without `--api-addr`. @throws NodeError `NODE_ADDRESS` */
  async openApi(): Promise<void> {
    const { apiAddr } = this.#settings;
    if (apiAddr === undefined) return;
    const { self, path } = started(this.#listening);
    const { openApi } = await import("../frontends/open-api.js");
    const { tls, logger } = this.#deps;
    const parts = { tls, logger, uploads: this.#budgets.uploads, health: this.health };
    this.api = await openApi(apiAddr, path, { ...parts, grpcAddr: self.grpcAddr });
  }

  /** Closes the ports for clients. @returns whether all calls ended within `timeoutMs` */
  async close(timeoutMs: number): Promise<boolean> {
    const results = await Promise.all([this.server.close(timeoutMs), this.api?.close(timeoutMs)]);
    return !results.includes(false);
  }

  /** Serves the calls of peers. It must be called once, before their transport starts. */
  servePeers(parts: ClusterFoundation): void {
    const { access, identity, ports } = this.#deps;
    const { clock, random } = ports;
    const raise = async () => raiseFeatureLevel(started(this.#open));
    const view = {
      nodeNumber: parts.self,
      electionMs: this.#settings.electionTimeout,
      concurrentRequests: this.#settings.maxConcurrentRequests,
      get map() {
        return parts.map.current;
      },
      replica: (shard: number) => parts.replicas.replica(shard),
      peers: parts.calls,
      isKeyspacePending: (name: string) => name === this.#deps.extension?.pendingKeyspace,
      raiseFeatureLevel: identity.member ? raise : whileFounding(raise, parts.map, clock),
      onMapChange: (listener: () => void) => parts.map.onChange(listener),
      fetchMap: (peer: number, limits: RequestScope) => parts.quorum.epochs.fetchMap(peer, limits),
      syncMap: async (limits: RequestScope) => {
        await started(this.#open).meta.refresh(limits);
      },
    };
    const localPins = new LocalPins({
      self: parts.self,
      clock,
      replica: view.replica,
      map: () => view.map,
    });
    this.#admission.stopping.addEventListener("abort", () => localPins.releaseAll(), {
      once: true,
    });
    access.servePeers(parts);
    parts.calls.serve("activity", () => this.#activity());
    serveTransfers(parts);
    const plan = memoryPlanOf(this.#settings);
    // A peer may forward all its writes at once, beside its reads.
    parts.calls.limitMemory(
      this.#budgets.peerAnswers,
      Math.max(MIN_PEER_BYTES, 1.5 * plan.requestBytes),
    );
    servePeers(parts.calls, view, this.#settings.maxValueBytes);
    const router = new Router(
      { view, clock, random },
      toKvLimits(this.#settings),
      parts.quorum.parts,
    );
    const read: PageReader = (request, scope) =>
      request.quorum === undefined
        ? localPins.read(request)
        : readQuorumPage({ view, router, clock, localPins }, request, scope);
    servePins(parts.calls, localPins, read);
    const routing = { routes: new ShardRoutes(view), access: new ShardAccess(view) };
    const backupCuts = new BackupCuts({ view, clock, random, ...routing });
    const pins = new ClusterPins({ view, local: localPins, read, cuts: backupCuts, clock });
    const rescue = new RescuePins({ view, clock, local: localPins }, parts.calls);
    const cuts = new Cuts({ view, clock, random, ...routing, replica: view.replica });
    cuts.serve(parts.calls);
    const { stopping } = this.#admission;
    const snapshots = openSnapshots(this.#settings, {
      view,
      cuts,
      peers: parts.calls,
      ports,
      stopping,
    });
    const changes = new ClusterChanges({ view, clock, random, ...routing }, snapshots);
    changes.serve(parts.calls);
    this.#routing = { router, pins, localPins, rescue, cuts, changes, ...snapshots };
  }

  open(cluster: Cluster): void {
    const { access, raftPort } = this.#deps;
    const listeners = [this.server, raftPort, this.webConsole, this.api];
    const addresses = listeners.flatMap((listener) => listener?.address ?? []);
    access.open(cluster, addresses);
    this.#admission.quotas = cluster.quotas;
    this.#admission.memory = cluster.memory;
    cluster.memory.govern(Object.values(this.#budgets));
    this.#open = { ...cluster, ...started(this.#routing) };
    cluster.keyMemory.govern(this.leases, this.localPins, cluster.memory);
    this.router.recovery.start(loggerOf(this.#deps.logger, "cluster"));
    this.webConsole?.start();
  }

  /** Takes no new calls. */
  stop(): void {
    this.#deps.access.stop();
    this.#routing?.router.recovery.stop();
    this.#stopping.abort();
    const refusal = new KvError({ code: "NOT_SERVING", message: "the node is stopping" });
    this.#admission.stop(refusal);
    this.#adminAdmission.stop(refusal);
  }

  async status(): Promise<GetStatusResponse> {
    const cluster = this.#open;
    const own = await this.#ownStatus();
    if (cluster === undefined) return own;
    const [status, standby] = await Promise.all([toClusterStatus(cluster), standbyStatus(cluster)]);
    return { ...own, cluster: { ...status, ...standby } };
  }

  /** What the node has served since it started. */
  totals(): Record<"uptimeMs" | "reads" | "writes" | "connections", number> {
    return {
      uptimeMs: Math.floor(this.#deps.ports.clock.monotonicMs() - this.#startedMs),
      reads: this.#recent.read.summary().total,
      writes: this.#recent.write.summary().total,
      connections: this.server.connections.accepted,
    };
  }

  /** What the console of any node shows about this one. */
  async #activity(): Promise<Uint8Array> {
    const status = GetStatusResponse.encode(await this.#ownStatus()).finish();
    return encodeJson({
      status: Buffer.from(status).toString("base64"),
      minFreeBytes: this.#settings.minFreeBytes,
      compresses: this.#settings.compression !== "none",
      reads: this.#recent.read.summary(CHART_SLOTS),
      writes: this.#recent.write.summary(CHART_SLOTS),
      transactions: this.#routing?.router.transactionStats,
      slowCalls: this.#deps.monitor?.deps.slowLog?.recent ?? [],
    });
  }

  async #ownStatus(): Promise<GetStatusResponse> {
    const { identity, access, ports } = this.#deps;
    const settings = this.#settings;
    const cluster = this.#open;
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
      requestsInFlight: this.#admission.requests,
      limits: { keyBytes, valueBytes, batchBytes, batchOperations, concurrentRequests },
      store: {
        ...toStoreStatus(cluster),
        // A disk in memory has infinite room, which the contract cannot carry.
        diskFreeBytes: Math.min(diskFree, Number.MAX_SAFE_INTEGER),
        maxKeyMemoryBytes: cluster?.keyMemory.maxBytes ?? memoryPlanOf(settings).keyBytes,
      },
      activity: {
        reads: this.#recent.read.summary(),
        writes: this.#recent.write.summary(),
        ...toCacheActivity(cluster),
        residentBytes: ports.residentBytes?.() ?? 0,
        memory: cluster && toMemoryStatus(cluster),
      },
      cluster: undefined,
    };
  }

  #callPath(): CallPath {
    const { access, dialer, identity, logger, monitor, ports } = this.#deps;
    const { requestTimeout, peers } = this.#settings;
    const errors = new RpcErrors({
      logger: loggerOf(logger, "grpc"),
      nextIncident: () => randomHex(ports.random, INCIDENT_DIGITS),
    });
    const callerOf = guardingStandby(access.callerOf, () => this.#open);
    const calls = new Calls(this.#admission, errors, callerOf, monitor, this.#recent);
    const adminCalls = new Calls(this.#adminAdmission, errors, callerOf, monitor);
    const opened = () => started(this.#open);
    const kvCalls = new KvCalls(opened);
    let pipelined: PipelinedShards | undefined;
    const shards = () => (pipelined ??= this.#open && { kvCalls, router: this.router });
    const founders = identity.member === undefined && peers.length > 1 ? peers : [];
    const hello = (request: HelloRequest) => {
      this.onHello?.(request);
      const offered = this.isFounding ? founders : [];
      return answerHello(
        request,
        this.self,
        offered,
        this.#open?.map.current,
        this.#open?.map.isForked,
      );
    };
    const watches = { admission: this.#admission, calls, errors, monitor };
    const own = { hello, status: () => this.status(), stopping: this.#stopping.signal };
    const handlers: ContractHandlers = {
      ...kvHandlers(opened, kvCalls, calls, this.#settings),
      ...createPipelineService(shards, calls, requestTimeout),
      ...createWatchService(opened, watches, this.#settings.scanPageBytes),
      ...createBackupService(opened, calls, this.#settings),
      ...createFeedService(opened, calls, requestTimeout),
      ...createSnapshotService(opened, calls, this.#settings, toKvLimits(this.#settings)),
      ...createClusterService({ ...own, cluster: opened, dialer }, adminCalls),
      ...createStandbyService(opened, access, adminCalls),
      ...createQuotaService(opened, adminCalls),
      ...createMonitoringService(opened, adminCalls),
      ...access.service(adminCalls),
    };
    const settings = this.#settings;
    return { settings, ports, handlers, kvCalls, calls, adminCalls, cluster: opened };
  }
}

function selfOf(
  settings: Settings,
  { nodeId, joinToken }: NodeIdentity,
  bound: { readonly grpc: string; readonly raft: string },
): Self {
  // The other founders dial the addresses in `--peers`, so those are the ones to advertise.
  const listed = settings.peers.find(({ id }) => id === nodeId);
  const given = {
    grpc: settings.advertiseGrpcAddr ?? listed?.grpcAddr,
    raft: settings.advertiseRaftAddr ?? listed?.raftAddr,
  };
  return {
    id: nodeId,
    joinToken,
    grpcAddr: advertisedAddress(bound.grpc, given.grpc, hostname()),
    raftAddr: advertisedAddress(bound.raft, given.raft, hostname()),
    zone: settings.zone,
    weight: settings.weight,
  };
}

function admissionOf(settings: Settings, { clock }: StorePorts, budgets: CallBudgets): Admission {
  const { maxClientRate } = settings;
  return new Admission({
    concurrentRequests: settings.maxConcurrentRequests,
    concurrentScans: settings.maxConcurrentScans,
    concurrentWatches: callPlanOf(memoryPlanOf(settings)).watches,
    requestBytes: memoryPlanOf(settings).requestBytes,
    clientRequests: settings.maxClientRequests,
    clientWatches: settings.maxClientWatches,
    clientRates: maxClientRate > 0 ? new ClientRates(maxClientRate, clock) : undefined,
    answers: { ...toKvLimits(settings), budget: budgets.answers },
  });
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
    // Each scan holds two pages of a shard.
    scanBytes: callPlanOf(memoryPlanOf(settings)).scanBytes / settings.maxConcurrentScans / 2,
  };
}
