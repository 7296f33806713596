/** What a node shows to clients and to nodes that are not yet of its cluster: the gRPC server and what it serves. */

import { hostname } from "node:os";
import {
  BackupServiceDefinition,
  type GetStatusResponse,
  KvExtensionServiceDefinition,
  KvServiceDefinition,
} from "@titan/proto";
import type { AccessControl } from "./access/access-control.js";
import type { CallLimits } from "./call-limits.js";
import type { Cluster } from "./cluster/cluster.js";
import { ClusterAdmin, serveTransfers } from "./cluster/cluster-admin.js";
import type { ClusterDialer } from "./cluster/join/cluster-dialer.js";
import { digestOfPeers, Introduction, type Self } from "./cluster/join/introduction.js";
import type { NodeIdentity } from "./cluster/join/node-identity.js";
import { type ReservedPort, reservePort } from "./cluster/join/reserved-port.js";
import type { ClusterFoundation } from "./cluster/open-cluster.js";
import { raiseFeatureLevel, whileFounding } from "./cluster/raise-feature-level.js";
import { randomHex } from "./cluster/random-hex.js";
import { advertisedAddress, raftListenAddress } from "./config/cluster-addresses.js";
import type { PlacedSettings, Settings } from "./config/settings.js";
import { type GrpcLimits, type GrpcServer, listenGrpc, type Services } from "./grpc-server.js";
import { KvError } from "./kv/kv-error.js";
import { ClientRates } from "./limits/client-rates.js";
import { createQuotaService } from "./limits/quota-service.js";
import type { Logger } from "./logger.js";
import { maxMessageBytes } from "./message-sizes.js";
import type { CallMonitor } from "./monitoring/call-monitor.js";
import { createMonitoringService } from "./monitoring/log-level-service.js";
import { loggerOf } from "./monitoring/log-levels.js";
import { statusOf } from "./node-status.js";
import type { Router } from "./routing/router.js";
import { type ServedShards, serveShards } from "./serve-shards.js";
import { Admission } from "./services/admission.js";
import { Calls } from "./services/calls.js";
import { createClusterService } from "./services/cluster-service.js";
import { HealthState } from "./services/health-service.js";
import { lateService, starting } from "./services/late-service.js";
import { createPipelineService } from "./services/pipeline-service.js";
import { SERVED_NAMES } from "./services/reflection-service.js";
import { RpcErrors } from "./services/rpc-error.js";
import type { StoreFailure } from "./store-failure.js";
import type { StorePorts } from "./store-ports.js";
import type { NodeTls } from "./tls/node-tls.js";

export interface GrpcFrontEndDeps {
  readonly access: AccessControl;
  readonly ports: StorePorts;
  readonly logger: Logger;
  readonly failure: StoreFailure;
  readonly monitor: CallMonitor | undefined;
  readonly identity: NodeIdentity;
  readonly dialer: ClusterDialer;
  readonly tls: NodeTls | undefined;
}

/** Listens, though it serves nothing on keys before {@link GrpcFrontEnd.open}. */
export interface GrpcFrontEnd {
  readonly server: GrpcServer;
  /** Where to listen for other nodes. */
  readonly raftPort: ReservedPort;
  /** This node, as others should know it. */
  readonly self: Self;
  readonly health: HealthState;
  readonly status: () => Promise<GetStatusResponse>;
  /** Resolves when the node has left its cluster for good. */
  readonly left: Promise<"left">;
  leave(): void;
  /** The way to the shards for this process itself. @throws KvError `NOT_SERVING` before {@link GrpcFrontEnd.open} */
  router(): Router;
  /** Serves calls of peers from these parts, and clients once it is open. */
  serveParts(parts: ClusterFoundation): void;
  open(cluster: Cluster): void;
  /** Takes no new calls. */
  stop(): void;
}

const MAX_HEALTH_WATCHERS = 1024;
/** Calls of ClusterService, apart from those on keys, so that neither starves the other. */
const CLUSTER_LIMITS = { concurrentRequests: 1024, concurrentScans: 1, requestBytes: 16_777_216 };
const INCIDENT_DIGITS = 16;

/** @throws NodeError `NODE_ADDRESS` */
export async function openGrpcFrontEnd(
  settings: PlacedSettings,
  deps: GrpcFrontEndDeps,
): Promise<GrpcFrontEnd> {
  const { ports, failure, identity, dialer, access } = deps;
  const health = new HealthState(SERVED_NAMES, MAX_HEALTH_WATCHERS);
  const admission = admissionOf(settings, ports);
  const clusterAdmission = new Admission(CLUSTER_LIMITS);
  failure.guard(health, [admission, clusterAdmission]);
  const errors = rpcErrorsOf(deps);
  const calls = new Calls(admission, errors, access.callerOf, deps.monitor);
  const adminCalls = new Calls(clusterAdmission, errors, access.callerOf, deps.monitor);

  const late: LateParts = {};
  const stopping = new AbortController();
  const status = statusOf({
    nodeId: identity.nodeId,
    settings,
    admission,
    ports,
    access,
    cluster: () => late.cluster,
  });
  const raftPort = await reservePort(raftListenAddress(settings));
  const server = await listenGrpc(
    settings.grpcAddr,
    servicesOf(late, { calls, adminCalls, access, status, health, settings }),
    grpcLimitsOf(settings),
    deps.tls,
  ).catch(async (error: unknown) => {
    await raftPort.release();
    throw error;
  });
  const self = selfOf(settings, identity, { grpc: server.address, raft: raftPort.address });
  late.introduction = introductionOf(self, identity, settings, () => late.cluster?.map.current);
  let leave: () => void = () => undefined;
  const left = new Promise<"left">((resolve) => {
    leave = () => resolve("left");
  });
  return {
    server,
    raftPort,
    self,
    health,
    status,
    left,
    leave,
    router: () => there(late.shards).router,
    serveParts: (parts) => {
      access.servePeers(parts);
      serveTransfers(parts);
      const refreshMap = async (limits: CallLimits) => there(late.cluster).meta.refresh(limits);
      const raise = async () => raiseFeatureLevel(there(late.cluster));
      const raiseLevel = identity.member ? raise : whileFounding(raise, parts.map, ports.clock);
      late.shards = serveShards(parts, settings, { ports, calls, refreshMap, raiseLevel });
    },
    open: (joined) => {
      access.open(joined, [server.address, raftPort.address]);
      late.cluster = joined;
      admission.quotas = joined.quotas;
      late.admin = new ClusterAdmin(joined, stopping.signal, dialer);
    },
    stop: () => {
      access.stop();
      stopping.abort();
      const refusal = new KvError({ code: "NOT_SERVING", message: "the node is stopping" });
      admission.stop(refusal);
      clusterAdmission.stop(refusal);
    },
  };
}

/** What comes into being after the server has begun to listen. */
interface LateParts {
  cluster?: Cluster;
  admin?: ClusterAdmin;
  introduction?: Introduction;
  shards?: ServedShards;
}

interface ServiceDeps extends Pick<GrpcFrontEnd, "status" | "health"> {
  readonly calls: Calls;
  readonly adminCalls: Calls;
  readonly access: AccessControl;
  readonly settings: Settings;
}

function servicesOf(late: LateParts, deps: ServiceDeps): Services {
  const { calls, adminCalls, access, status, health, settings } = deps;
  // Clients are served once the node is part of a cluster.
  const opened = (): ServedShards | undefined => late.cluster && late.shards;
  return {
    kv: lateService(KvServiceDefinition, () => opened()?.kv, calls),
    backup: lateService(BackupServiceDefinition, () => opened()?.backup, calls),
    kvExtension: lateService(KvExtensionServiceDefinition, () => opened()?.kvExtension, calls),
    quota: createQuotaService(() => there(late.cluster), adminCalls),
    pipeline: createPipelineService(opened, calls, settings.requestTimeout),
    access: access.service(adminCalls),
    cluster: createClusterService(
      { status, introduction: () => there(late.introduction), admin: () => there(late.admin) },
      adminCalls,
    ),
    monitoring: createMonitoringService(() => there(late.cluster), adminCalls),
    health,
  };
}

/** @throws KvError `NOT_SERVING` */
function there<Part>(part: Part | undefined): Part {
  if (part === undefined) throw starting();
  return part;
}

/** The join token opens the cluster map, so only a founder that has yet to found tells it. */
function introductionOf(
  self: Self,
  { member }: NodeIdentity,
  { peers }: Settings,
  map: () => Cluster["map"]["current"] | undefined,
): Introduction {
  return member === undefined && peers.length > 1
    ? new Introduction(self, digestOfPeers(peers), map)
    : new Introduction({ ...self, joinToken: "" }, "", map);
}

function selfOf(
  settings: Settings,
  { nodeId, joinToken }: NodeIdentity,
  bound: { readonly grpc: string; readonly raft: string },
): Self {
  // What all founders were told about this one is where they look for it.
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

function grpcLimitsOf(settings: Settings): GrpcLimits {
  return {
    messageBytes: maxMessageBytes(settings),
    halfReceivedBytes: Math.max(maxMessageBytes(settings), settings.maxRequestBytes / 2),
    streamsPerConnection: settings.maxStreamsPerConnection,
  };
}

function admissionOf(settings: Settings, { clock }: StorePorts): Admission {
  const { maxClientRate } = settings;
  return new Admission({
    concurrentRequests: settings.maxConcurrentRequests,
    concurrentScans: settings.maxConcurrentScans,
    requestBytes: settings.maxRequestBytes,
    clientRequests: settings.maxClientRequests,
    clientWatches: settings.maxClientWatches,
    clientRates: maxClientRate > 0 ? new ClientRates(maxClientRate, clock) : undefined,
  });
}

function rpcErrorsOf({ logger, ports }: GrpcFrontEndDeps): RpcErrors {
  return new RpcErrors({
    logger: loggerOf(logger, "grpc"),
    nextIncident: () => randomHex(ports.random, INCIDENT_DIGITS),
    // A disk of this node that fails says so itself; the word of another node says nothing of ours.
    onStoreFailed: () => undefined,
  });
}
