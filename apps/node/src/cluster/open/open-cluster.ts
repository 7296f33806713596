/** Wires up a node's part in its cluster: Raft host, meta group, replicas and workers. */

import { type GroupLogs, nodeHostPorts, RaftHost } from "@titan/raft";
import { TcpTransport, type Transport } from "@titan/raft/transport";
import { started } from "../../model/kv/kv-error.js";
import { type Logger, loggerOf, loggingAs } from "../../model/logger.js";
import { type ClusterMap, META_GROUP, nodeOf, shardOfGroup } from "../../model/map/cluster-map.js";
import { FEATURE_LEVELS, featureLevelOf } from "../../model/map/feature-level.js";
import type { Self } from "../../model/map/genesis.js";
import { forkedMap, MapSource, type MapView } from "../../model/map/map-source.js";
import { isDiskError } from "../../model/node-error.js";
import { maxEntryBytes, type Settings } from "../../model/settings/settings.js";
import {
  askTimeoutOf,
  linkTimeoutsOf,
  probeTimingOf,
  raftTicksOf,
} from "../../model/settings/timing-settings.js";
import { ClusterClock } from "../../model/time/cluster-clock.js";
import { WallClocks } from "../../model/time/wall-clocks.js";
import type { Monitoring } from "../../monitoring/monitoring.js";
import { PeerNetwork } from "../../peer/peer-network.js";
import { openQuorum, quorumReportOf } from "../../quorum/open-quorum.js";
import { QuorumRepair } from "../../quorum/repair/quorum-repair.js";
import type { NodeTls } from "../../security/tls/node-tls.js";
import type { OpenShardReplica } from "../../shard/open-shard-replica.js";
import type { NodeData } from "../../wiring/open-data.js";
import { type Cluster, runningCluster, Workers } from "../admin/cluster.js";
import { BALANCER_DEFAULTS, Balancer } from "../balancer/balancer.js";
import { ClusterPort, describeBalancer } from "../balancer/cluster-balancer.js";
import { serveReplicaChanges } from "../balancer/replica-change.js";
import { DroppedKeyspaces } from "../control/dropped-keyspaces.js";
import { campaignEarly } from "../control/first-leader.js";
import { FailureDetector } from "../control/gossip/failure-detector.js";
import { KeyMemory } from "../control/key-memory.js";
import { restPolicy } from "../control/large-cluster.js";
import { LeaderReporter } from "../control/leader-report.js";
import { MetaGroup, MetaMachine } from "../control/meta-group.js";
import { MetaReconciler, metaFounders } from "../control/meta-reconciler.js";
import { roomOf, troublesOf } from "../control/node-report.js";
import { NodeReports } from "../control/node-reports.js";
import type { ReplicaReconciler } from "../control/replica-reconciler.js";
import type { StoreFailure } from "../control/store-failure.js";
import { TransactionReporter } from "../control/transaction-report.js";
import type { WorkerDeps } from "../control/worker-deps.js";
import { Auditor, serveAudits } from "../integrity/auditor.js";
import { Forks } from "../integrity/forks.js";
import { ReplicaRepairer } from "../integrity/replica-repairer.js";
import { AddressReconciler } from "../join/address-reconciler.js";
import type { ClusterDialer } from "../join/cluster-dialer.js";
import type { Membership } from "../join/node-identity.js";
import { PeerAddresses } from "../join/peer-addresses.js";
import { PeerFinder } from "../join/peer-finder.js";
import type { ReservedPort } from "../join/reserved-port.js";
import { quorumLimits } from "../limits/quorum-limits.js";
import { QuorumUsage } from "../limits/quorum-usage.js";
import { Quotas } from "../limits/quotas.js";
import { SplitDriver, serveClones } from "../split/split-driver.js";
import { createGovernor } from "./node-memory.js";
import { divergenceMarker, layReplicas, presentShards } from "./open-replicas.js";
import { hostObserver, transportObserver } from "./raft-observers.js";

interface ClusterSetup {
  readonly settings: Settings;
  readonly self: Self;
  readonly member: Membership;
  readonly map: ClusterMap;
  readonly data: NodeData;
  /** The log of all groups, synced as `--sync` says. The caller closes it. */
  readonly log: GroupLogs;
  readonly raftPort: ReservedPort;
  readonly logger: Logger;
  readonly dialer: ClusterDialer;
  readonly tls: NodeTls | undefined;
  readonly monitoring: Monitoring | undefined;
  readonly failure: StoreFailure;
  /** Registers further calls of peers, before the first one can come. */
  readonly servePeers: (parts: ClusterFoundation) => void;
  readonly transactionStats: TransactionReporter["stats"];
  /** Called when the node has left the cluster for good. */
  readonly onLeft: () => void;
  /** Called when a node of another cluster dials this one. */
  readonly onForeignCaller: () => void;
}

/** What is there before the host starts. */
export type ClusterFoundation = Pick<Cluster, "calls" | "replicas" | "map" | "self" | "quorum">;

const MIB = 1024 * 1024;
const MIN_FRAME_BYTES = 32 * MIB;
/** What a frame may hold beside the largest entry. */
const FRAME_ROOM_BYTES = MIB;
const META_STOPPED = "a disk error stopped the group that stores the cluster map";
/** How much later a follower outside the fastest majority may receive a write. */
const MINORITY_APPEND_DELAY_MS = 20;

/** The parts that are made after others which already refer to them. */
type Late = {
  -readonly [Name in "host" | "meta" | "balancer" | "auditor" | "repair"]?: Cluster[Name];
} & {
  /** The host's latest measurement. */
  freeBytes?: number;
  splits?: SplitDriver;
};

type Shared = Pick<
  Cluster,
  "self" | "calls" | "clock" | "clusterClock" | "wallClocks" | "detector"
> & {
  readonly map: MapSource;
  readonly forks: Forks;
  readonly placement: Settings["leaderPlacement"];
};

type Foundation = ReturnType<typeof layFoundation>;

/** @throws NodeError `NODE_ADDRESS`; what the transport, the log and the store throw */
export async function openCluster(setup: ClusterSetup): Promise<Cluster> {
  const late: Late = {};
  const foundation = layFoundation(setup, await openClock(setup), late);
  const { self, map, calls, clock, clusterClock, replicas, quorum, forks } = foundation;
  await forks.load();
  calls.serve("meta", (_from, body, limits) => started(late.meta).serve(body, limits));
  serveReplicaChanges(calls, replicas);
  serveClones(calls, replicas);
  serveAudits(calls, replicas, (shard) => late.auditor?.request(shard), divergenceMarker(setup));
  const repair = new QuorumRepair({
    self,
    map,
    clock,
    clusterClock,
    quorum,
    meta: () => started(late.meta),
    isReachable: (node) => calls.isReachable(node),
    random: setup.data.ports.random,
    logger: loggerOf(setup.logger, "integrity"),
    intervalMs: setup.settings.repairInterval,
    maxMarkedBytes: setup.data.memory.bufferBytes,
  });
  late.repair = repair;
  setup.servePeers(foundation);
  // The host starts last, as calls come in from then on.
  const host = await startHost(setup, foundation, late);
  late.host = host;
  if (forks.has(META_GROUP)) quarantine(setup, map, host);
  try {
    return await startWork(setup, { ...foundation, repair }, host, late);
  } catch (error) {
    await Promise.all([host.close(), quorum.close()]);
    throw error;
  }
}

/** With a forked map, the node could confuse keyspaces, shards and users with the cluster's. */
function quarantine(
  { failure }: Pick<ClusterSetup, "failure">,
  map: MapSource,
  host: RaftHost,
): void {
  map.isForked = true;
  failure.quarantine(forkedMap());
  void host.resign(0);
}

/** Makes everything that needs no host yet. */
function layFoundation(setup: ClusterSetup, clusterClock: ClusterClock, late: Late) {
  const { settings, data, logger, dialer } = setup;
  const { clock, random } = data.ports;
  const self = setup.member.number;
  const map = new MapSource(setup.map);
  const groups = () => late.host?.groups() ?? [];
  const restMs = restPolicy({ map, groups, isAwaiting: (peer) => calls.isAwaiting(peer) });
  const calls: PeerNetwork = new PeerNetwork({
    nodeNumber: self,
    clock,
    random,
    logger: loggerOf(logger, "peer"),
    monitor: setup.monitoring?.calls,
    mayTrace: () => featureLevelOf(map.current) >= FEATURE_LEVELS.operations,
    transport: tcpTransport(setup, restMs, (dialled) =>
      dialled === undefined ? setup.onForeignCaller() : finder.contest(dialled),
    ),
  });
  const addresses = new PeerAddresses(self, calls.transport, logger);
  addresses.take(map.current);
  map.onChange((next) => addresses.take(next));
  const seeds = [...settings.join, ...settings.peers.map(({ grpcAddr }) => grpcAddr)];
  const search = { self: setup.self, number: self, seeds };
  const hasLeader = (): boolean => late.meta?.leader !== undefined;
  const finder: PeerFinder = new PeerFinder({
    ...search,
    hasLeader,
    map,
    addresses,
    dialer,
    clock,
    logger,
  });
  const wallClocks = new WallClocks(logger);
  const probing = loggingAs("peer", { self, map, calls, clock, random, logger });
  const detector = new FailureDetector(probing, probeTimingOf(settings));
  const placement = settings.leaderPlacement;
  const forks = new Forks(data.directory, loggerOf(logger, "integrity"));
  const shared = { self, placement, map, forks, calls, clock, clusterClock, wallClocks, detector };
  return { ...shared, addresses, finder, ...layStorage(setup, shared, late, finder) };
}

/** Makes the replicas, the quorum store, their limits, and the reports about them. */
function layStorage(setup: ClusterSetup, shared: Shared, late: Late, finder: PeerFinder) {
  const { settings, data, logger, onLeft } = setup;
  const { map } = shared;
  const { clock } = data.ports;
  const isMemoryFull = (shard: number): boolean => keyMemory.isFull || reports.hasFullPeer(shard);
  const isDiskLow = (): boolean => late.host?.status().isShortOfSpace ?? false;
  const limits = quorumLimits({
    clock,
    quotas: () => quotas,
    isMemoryFull: (storeKey) => isMemoryFull(quorum.placement.of(storeKey).shard),
    isDiskLow,
  });
  const onRequest = (shard: number): void => countRequest(replicas.replica(shard));
  const quorum: Cluster["quorum"] = openQuorum(setup, { ...shared, ...limits, onRequest });
  const { replicas, clones } = layReplicas(setup, shared, {
    host: () => started(late.host),
    reports: () => reports,
    quotas: () => quotas,
    isMemoryFull,
    onSealed: () => late.splits?.nudge(),
  });
  const stores = () =>
    data.shard.store?.index === "disk"
      ? []
      : [...replicas.replicas().map(({ split }) => split.memoryUse()), quorum.store.stats()];
  const keyMemory: KeyMemory = new KeyMemory(clock, stores, data.memory.keyBytes);
  const askMs = askTimeoutOf(settings.electionTimeout);
  const quorumUsage = new QuorumUsage(quorum);
  const quotas: Quotas = new Quotas({ ...shared, replicas, quorumUsage, askMs });
  const leaders = new LeaderReporter({ ...shared, replicas, cpuUsage: data.ports.cpuUsage });
  const transactions = new TransactionReporter({ clock, replicas, stats: setup.transactionStats });
  const reports: NodeReports = new NodeReports({
    ...shared,
    leaders,
    shards: () => replicas.replicas().map((replica) => replica.status()),
    isMemoryFull: () => keyMemory.isFull,
    isDiskLow,
    writeRate: () => memory.writeRate,
    keys: data.keys,
    askMs,
    findings: () => ({
      ...findingsOf(late, map, replicas, keyMemory),
      quorum: late.repair && quorumReportOf(quorum, late.repair),
      transactions: transactions.report(),
      room: roomOf(
        late.freeBytes,
        settings,
        data.shard.store?.index === "disk" ? undefined : keyMemory,
      ),
    }),
    onLeft,
    onSilence: () => finder.look(),
  });
  const memory: Cluster["memory"] = createGovernor(data, reports, logger);
  return { quorum, replicas, clones, reports, leaders, keyMemory, memory, quotas, transactions };
}

function countRequest(replica: OpenShardReplica | undefined): void {
  if (replica !== undefined) replica.requests += 1;
}

/** What this node tells the others of its own state. */
function findingsOf(late: Late, map: MapView, replicas: ReplicaReconciler, keyMemory: KeyMemory) {
  return {
    balancer: late.balancer === undefined ? "" : describeBalancer(late.balancer.status()),
    troubles: troublesOf(late.host?.status(), replicas, keyMemory, map.isForked),
    isFit: (late.host?.status().isFit ?? true) && replicas.canAllLead,
    divergent: late.auditor?.divergent ?? [],
    fullKeyspaces: map.current.droppedKeyspaces.filter((keyspace) =>
      replicas.replicas().some((replica) => replica.isLeader && mayHold(replica, keyspace)),
    ),
  };
}

async function openClock({ settings, data, logger }: ClusterSetup): Promise<ClusterClock> {
  const { directory, ports } = data;
  return new ClusterClock({
    clock: ports.clock,
    machine: ports.machineTime,
    kept: await directory.readClock(),
    maxRoundTripMs: askTimeoutOf(settings.electionTimeout),
    trustsWallClock: settings.trustClock,
    keep: (reading) =>
      directory.writeClock(reading).catch((error: unknown) => {
        // The file only tells how long a stop of this machine took, which other nodes know too.
        logger.warn({ error }, "the cluster's time could not be saved in the data directory");
      }),
  });
}

async function startHost(
  { settings, member, data, log, logger, monitoring, failure }: ClusterSetup,
  { calls: { transport }, replicas, forks, map }: Foundation,
  late: Late,
): Promise<RaftHost> {
  const { directory } = data;
  const { fileSystem } = data.ports;
  const told = {
    onLogFailed: (error: unknown) => failure.fail(error),
    onGroupFailed: (group: number, error: unknown) => {
      const isNewFork = forks.noteFailure(group, error);
      if (isNewFork && group === META_GROUP) quarantine({ failure }, map, started(late.host));
      failure.failBy(error);
      if (failure.hasFailed || !isDiskError(error)) return;
      // Everything holds on to the meta group, so only a new process can open it again.
      if (group === META_GROUP) failure.fail(error, META_STOPPED);
      else replicas.reopen(shardOfGroup(group));
    },
  };
  try {
    return await RaftHost.start(
      {
        nodeId: member.number,
        log,
        transport,
        ports: nodeHostPorts(),
        freeBytes: async () => (late.freeBytes = await fileSystem.freeBytes(directory.path)),
        snapshots: { fileSystem, directory: directory.snapshotPath },
      },
      {
        ...raftTicksOf(settings),
        minorityAppendDelayMs: MINORITY_APPEND_DELAY_MS,
        leaderLease: settings.leaderLease,
        minFreeBytes: settings.minFreeBytes,
        observer: hostObserver(loggerOf(logger, "raft"), told, monitoring?.raft),
      },
    );
  } catch (error) {
    await transport.close();
    throw error;
  }
}

/** Opens the meta group, and starts the background workers. */
async function startWork(
  setup: ClusterSetup,
  parts: Foundation & Pick<Cluster, "repair">,
  host: RaftHost,
  late: Late,
): Promise<Cluster> {
  const { settings, data, log, dialer, logger } = setup;
  const { self, map, clock, calls, replicas, reports, finder, repair } = parts;
  const machine = new MetaMachine((next) => map.offer(next));
  const group = await host.openGroup({
    group: META_GROUP,
    stateMachine: machine,
    // With a later map there is a group already, which knows this node as a member or soon will.
    ...(setup.map.epoch === 1 && { founders: metaFounders(setup.map) }),
    options: { compaction: { everyEntries: 10_000, keepEntries: 1_000 } },
  });
  const { random } = data.ports;
  const meta = new MetaGroup({ self, map, calls, clock, group, machine, random });
  late.meta = meta;
  map.catchUp = (patienceMs) => meta.catchUp(patienceMs);
  campaignEarly(group, () => group.status().config.voters, { self, calls, clock });
  const deps: WorkerDeps = { self, clock, map, meta, replicas, reports, calls, logger };
  const workers = new Workers();
  workers.start(new MetaReconciler({ ...deps, group, machine }));
  // The replicas and the quorum store serve until the cluster closes, so they are not workers.
  workers.start(parts.clones);
  late.splits = workers.start(new SplitDriver(loggingAs("balancer", deps)));
  replicas.start(presentShards(log, map.current));
  for (const worker of [parts.detector, reports, parts.quotas]) workers.start(worker);
  parts.quorum.start();
  for (const worker of [repair, parts.memory, parts.transactions]) workers.start(worker);
  const address = { self: setup.self, number: self, map, meta, dialer, finder, clock, logger };
  workers.start(new AddressReconciler(address));
  workers.start(finder);
  map.onChange((next) => {
    if (nodeOf(next, self)?.state === "left") setup.onLeft();
    data.directory.writeMap(next).catch((error: unknown) => {
      // The saved map only tells the next start where to look for the others.
      logger.warn({ error }, "the cluster map could not be saved in the data directory");
    });
  });
  const balancer = new Balancer(new ClusterPort(loggingAs("balancer", { ...deps, repair })), {
    ...BALANCER_DEFAULTS,
    replaceAfterMs: settings.replaceAfter === 0 ? Infinity : settings.replaceAfter,
  });
  late.balancer = workers.start(balancer);
  map.onChange(() => balancer.nudge());
  const integrity = loggingAs("integrity", { ...deps, markDivergent: divergenceMarker(setup) });
  const auditor = new Auditor(integrity, { everyMs: settings.auditInterval });
  late.auditor = workers.start(auditor);
  workers.start(new ReplicaRepairer({ ...integrity, request: (shard) => auditor.request(shard) }));
  workers.start(new DroppedKeyspaces({ ...deps, longestCallMs: settings.requestTimeout }));
  return runningCluster({ ...parts, meta, host, balancer, auditor }, workers, logger);
}

function tcpTransport(
  { settings, member, data, raftPort, logger, tls }: ClusterSetup,
  restMs: ReturnType<typeof restPolicy>,
  onOtherCluster: (dialled: number | undefined) => void,
): Transport {
  const { clock, random } = data.ports;
  const maxFrameBytes = Math.max(MIN_FRAME_BYTES, maxEntryBytes(settings) + FRAME_ROOM_BYTES);
  const { clusterId: cluster, number: nodeId } = member;
  return new TcpTransport(
    { nodeId, cluster, listen: raftPort.address, ports: { clock, random } },
    {
      listener: raftPort,
      restMs,
      security: tls?.raftSecurity(),
      ...linkTimeoutsOf(settings.electionTimeout),
      observer: transportObserver(loggerOf(logger, "peer"), clock, onOtherCluster),
      maxFrameBytes,
      maxQueuedBytes: 2 * maxFrameBytes,
    },
  );
}

/** A store that cannot be asked may hold keys. */
function mayHold(replica: OpenShardReplica, keyspace: number): boolean {
  try {
    return replica.holdsKeyspace(keyspace);
  } catch {
    return true;
  }
}
