/**
 * Opens what makes a node part of its cluster: the Raft host over the shared log and the transport, the meta group
 * with the map, and the replicas that the map gives the node.
 */

import {
  type GroupLogs,
  latestCommands,
  nodeHostPorts,
  RaftHost,
  type RaftHostOptions,
} from "@titan/raft";
import { isRaftTransportError, TcpTransport, type Transport } from "@titan/raft/transport";
import { BALANCER_DEFAULTS, type Balancer } from "../balancer/balancer.js";
import { clusterBalancer, describeBalancer } from "../balancer/cluster-balancer.js";
import { serveReplicaChanges } from "../balancer/replica-change.js";
import { askTimeoutOf, linkTimeoutsOf } from "../config/timing-settings.js";
import type { DataKeys } from "../encryption/data-keys.js";
import { Auditor, serveAudits } from "../integrity/auditor.js";
import { Mender } from "../integrity/mender.js";
import { KvError } from "../kv/kv-error.js";
import { Quotas } from "../limits/quotas.js";
import type { Logger } from "../logger.js";
import { loggerOf, loggingAs } from "../monitoring/log-levels.js";
import type { Monitoring } from "../monitoring/monitoring.js";
import { isDiskError } from "../open-failure.js";
import { PeerNetwork } from "../peer/peer-network.js";
import { type OpenShardReplica, openShardReplica } from "../shard/open-shard-replica.js";
import { RecentValues } from "../shard/recent-values.js";
import type { ShardOptions } from "../shard/shard-options.js";
import type { StoreFailure } from "../store-failure.js";
import type { StorePorts } from "../store-ports.js";
import type { NodeTls } from "../tls/node-tls.js";
import { VERSION } from "../version.js";
import { Cluster } from "./cluster.js";
import { campaignEarly, leadWhenPreferred } from "./first-leader.js";
import { AddressReconciler } from "./join/address-reconciler.js";
import type { ClusterDialer } from "./join/cluster-dialer.js";
import type { Self } from "./join/introduction.js";
import type { Membership, NodeDirectory } from "./join/node-identity.js";
import { PeerAddresses } from "./join/peer-addresses.js";
import { PeerFinder } from "./join/peer-finder.js";
import { cannotListen, type ReservedPort } from "./join/reserved-port.js";
import { KeyMemory } from "./key-memory.js";
import {
  type ClusterMap,
  groupOfShard,
  META_GROUP,
  nodeOf,
  shardOfGroup,
} from "./map/cluster-map.js";
import { FEATURE_LEVELS, featureLevelOf } from "./map/feature-level.js";
import { MapSource } from "./map/map-source.js";
import { DroppedKeyspaces } from "./meta/dropped-keyspaces.js";
import { MetaGroup } from "./meta/meta-group.js";
import { MetaMachine } from "./meta/meta-machine.js";
import { metaFounders } from "./meta/meta-members.js";
import { MetaReconciler } from "./meta/meta-reconciler.js";
import { NodeReports } from "./node-reports.js";
import { hostObserver, transportObserver } from "./raft-observers.js";
import { ReplicaReconciler } from "./replica-reconciler.js";
import type { ClockReading } from "./time/clock-file.js";
import { ClusterClock } from "./time/cluster-clock.js";
import { WallClocks } from "./time/wall-clocks.js";
import { troublesOf } from "./troubles.js";

export interface OpenClusterInit {
  readonly self: Self;
  readonly member: Membership;
  /** The newest map that is known. */
  readonly map: ClusterMap;
  readonly directory: NodeDirectory;
  /** gRPC addresses of other nodes that the command line names. */
  readonly seeds: readonly string[];
  /** What the node has kept of the cluster's time. */
  readonly clockReading: ClockReading | undefined;
  /** Of all groups; stays the caller's. */
  readonly log: GroupLogs;
  /** Makes the log durable, whatever `--sync` says. */
  readonly syncLog: () => Promise<void>;
  /** Where to listen for other nodes. */
  readonly listen: ReservedPort;
  /** Largest command, encoded. */
  readonly maxEntryBytes: number;
  readonly host?: RaftHostOptions;
  readonly shard?: ShardOptions;
  readonly keys: DataKeys | undefined;
  readonly electionMs: number;
  /** Milliseconds after which a node that does not answer is replaced. 0: never. */
  readonly replaceAfterMs: number;
  /** Milliseconds between two audits of shards that this node leads. 0: never. */
  readonly auditEveryMs: number;
  /** Bytes of memory that keys may take. */
  readonly maxKeyMemory: number;
  /** Milliseconds that a call of a client may take at most. */
  readonly longestCallMs: number;
}

/** What is there before the host starts. */
export type ClusterFoundation = Pick<
  Cluster,
  "calls" | "replicas" | "map" | "self" | "clusterClock"
>;

export interface OpenClusterDeps {
  readonly ports: StorePorts;
  readonly logger: Logger;
  readonly dialer: ClusterDialer;
  readonly tls?: NodeTls | undefined;
  /** @default over TCP */
  readonly transport?: (nodeNumber: number) => Transport;
  readonly monitoring?: Monitoring | undefined;
  /** To serve calls of peers beside those of the cluster itself; called before the first can come. */
  readonly onParts?: (parts: ClusterFoundation) => void;
  readonly failure: StoreFailure;
  /** The node has left the cluster for good. */
  readonly onLeft: () => void;
}

const MIB = 1024 * 1024;
const LEAST_FRAME_BYTES = 32 * MIB;
/** What a frame may hold beside the largest entry. */
const FRAME_ROOM_BYTES = MIB;
const MESSAGE_DELAYS = {
  /** How much later a follower that nobody reads from or watches may apply a write. */
  commitNoticeDelayMs: 50,
  /** How much longer a read takes when the follower that was quickest so far stalls. */
  readProbeDelayMs: 10,
};

/** What comes into being one after the other, while others hold on to it already. */
interface Late {
  host: RaftHost | undefined;
  meta: MetaGroup | undefined;
  balancer: Balancer | undefined;
  auditor: Auditor | undefined;
}

type Foundation = ReturnType<typeof layFoundation>;

/** @throws NodeError `NODE_ADDRESS`; what the transport, the log and the store throw */
export async function openCluster(init: OpenClusterInit, deps: OpenClusterDeps): Promise<Cluster> {
  const late: Late = {
    host: undefined,
    meta: undefined,
    balancer: undefined,
    auditor: undefined,
  };
  const foundation = layFoundation(init, deps, late);
  const { network, replicas, map, self } = foundation;
  network.serve("meta", (_from, body, limits) => started(late.meta).serve(body, limits));
  serveReplicaChanges(network, replicas);
  serveAudits(network, replicas, (shard) => late.auditor?.request(shard));
  deps.onParts?.({ calls: network, replicas, map, self, clusterClock: foundation.clusterClock });
  // The host starts last, as calls come in from then on.
  const host = await startHost(init, deps, foundation);
  late.host = host;
  try {
    return await startWork(init, deps, foundation, host, late);
  } catch (error) {
    await host.close();
    throw error;
  }
}

/** All that needs no host yet. */
function layFoundation(init: OpenClusterInit, deps: OpenClusterDeps, late: Late) {
  const { ports, logger, dialer } = deps;
  const { clock, random } = ports;
  const self = init.member.number;
  const map = new MapSource(init.map);
  const network = peerNetwork(init, deps, map);
  const addresses = new PeerAddresses(self, network.transport, logger);
  addresses.take(map.current);
  map.onChange((next) => addresses.take(next));
  const search = { self: init.self, number: self, seeds: init.seeds };
  const finder = new PeerFinder({ ...search, map, addresses, dialer, clock, logger });
  const clusterClock = openClock(init, deps);
  const wallClocks = new WallClocks(logger);
  const recentValues = new RecentValues();
  const replicas: ReplicaReconciler = new ReplicaReconciler({
    self,
    map,
    clock,
    random,
    logger: loggerOf(logger, "store"),
    open: (shard, founders) =>
      openShardReplica(started(late.host), {
        shard,
        ports,
        ...(founders && { founders }),
        directory: ports.fileSystem.join(init.directory.shardsPath, String(shard)),
        time: clusterClock,
        droppedKeyspaces: () => map.current.droppedKeyspaces,
        isAlone: () => map.current.shards[shard]?.replicas.every((node) => node === self) ?? true,
        syncLog: init.syncLog,
        committed: () => committedIn(init.log, groupOfShard(shard)),
        commands: (through) => latestCommands(init.log.storage(groupOfShard(shard)), through),
        isMemoryFull: () => keyMemory.isFull || reports.hasFullPeer(shard),
        refusalOf: (bytes) => reports.diskRefusalOf(shard, bytes) ?? quotas.refusalOf(shard, bytes),
        group: { ...MESSAGE_DELAYS, maxEntryBytes: init.maxEntryBytes },
        options: { recentValues, ...init.shard },
        onStalled: (error) => logger.error({ error, shard }, "a full disk holds up a replica"),
      }),
    isExpelled: (shard) => isExpelled(reports, map.current, shard, self),
    onOpened: (replica) => leadWhenPreferred(replica, { self, map, calls: network, clock }),
  });
  const keyMemory: KeyMemory = new KeyMemory(clock, () => replicas.replicas(), init.maxKeyMemory);
  const askMs = askTimeoutOf(init.electionMs);
  const quotas: Quotas = new Quotas({ self, map, calls: network, replicas, clock, askMs });
  const reports: NodeReports = new NodeReports({
    self,
    version: VERSION,
    calls: network,
    map,
    clock,
    clusterClock,
    wallClocks,
    shards: () => replicas.replicas().map((replica) => replica.status()),
    isMemoryFull: () => keyMemory.isFull,
    isDiskLow: () => late.host?.status().isShortOfSpace ?? false,
    keys: init.keys,
    askMs,
    findings: () => findingsOf(late, map, replicas, keyMemory),
    onLeft: deps.onLeft,
    onSilence: () => finder.look(),
  });
  const clocks = { clusterClock, wallClocks };
  return { self, map, network, addresses, finder, ...clocks, replicas, reports, keyMemory, quotas };
}

function peerNetwork(init: OpenClusterInit, deps: OpenClusterDeps, map: MapSource): PeerNetwork {
  const { clock, random } = deps.ports;
  const self = init.member.number;
  return new PeerNetwork({
    nodeNumber: self,
    clock,
    random,
    logger: loggerOf(deps.logger, "peer"),
    monitor: deps.monitoring?.calls,
    mayTrace: () => featureLevelOf(map.current) >= FEATURE_LEVELS.operations,
    transport: deps.transport?.(self) ?? tcpTransport(init, deps),
  });
}

/** What this node tells the others of its own state. */
function findingsOf(late: Late, map: MapSource, replicas: ReplicaReconciler, keyMemory: KeyMemory) {
  return {
    balancer: late.balancer === undefined ? "" : describeBalancer(late.balancer.status()),
    troubles: troublesOf(late.host?.status(), replicas, keyMemory),
    isFit: (late.host?.status().isFit ?? true) && replicas.canAllLead,
    divergent: late.auditor?.divergent ?? [],
    fullKeyspaces: map.current.droppedKeyspaces.filter((keyspace) =>
      replicas.replicas().some((replica) => replica.isLeader && mayHold(replica, keyspace)),
    ),
  };
}

function openClock(
  { directory, clockReading, electionMs }: OpenClusterInit,
  { ports, logger }: OpenClusterDeps,
): ClusterClock {
  const { clock, machineTime } = ports;
  return new ClusterClock({
    clock,
    machine: machineTime,
    kept: clockReading,
    maxRoundTripMs: askTimeoutOf(electionMs),
    keep: (reading) => {
      directory.writeClock(reading).catch((error: unknown) => {
        // Only how long a stop of this machine takes rests on it, and other nodes know that, too.
        logger.warn({ error }, "the cluster's time could not be saved beside the data");
      });
    },
  });
}

async function startHost(
  { member, log, directory, listen, host }: OpenClusterInit,
  deps: OpenClusterDeps,
  { network: { transport }, replicas }: Foundation,
): Promise<RaftHost> {
  const { fileSystem } = deps.ports;
  const { failure } = deps;
  const told = {
    onLogFailed: (error: unknown) => failure.fail(error),
    onGroupFailed: (group: number, error: unknown) => {
      failure.failBy(error);
      if (failure.hasFailed || !isDiskError(error)) return;
      // Everything holds on to the meta group, so only a new process can open it again.
      if (group === META_GROUP) failure.fail(error);
      else replicas.reopen(shardOfGroup(group));
    },
  };
  await listen.release();
  try {
    return await RaftHost.start(
      {
        nodeId: member.number,
        log,
        transport,
        ports: nodeHostPorts(),
        freeBytes: () => fileSystem.freeBytes(directory.path),
        snapshots: { fileSystem, directory: directory.snapshotPath },
      },
      {
        ...host,
        observer: hostObserver(loggerOf(deps.logger, "raft"), told, deps.monitoring?.raft),
      },
    );
  } catch (error) {
    await transport.close();
    const isTaken = isRaftTransportError(error) && error.code === "RAFT_TRANSPORT_LISTEN_FAILED";
    throw isTaken ? cannotListen(listen.address, error.cause ?? error) : error;
  }
}

/** Opens the meta group, and starts all that works by itself. */
async function startWork(
  init: OpenClusterInit,
  deps: OpenClusterDeps,
  { self, map, network, replicas, reports, finder, ...parts }: Foundation,
  host: RaftHost,
  late: Late,
): Promise<Cluster> {
  const { directory, log, member } = init;
  const { ports, logger } = deps;
  const { clock, random } = ports;
  const machine = new MetaMachine((next) => map.offer(next));
  const group = await host.openGroup({
    group: META_GROUP,
    stateMachine: machine,
    // With a later map there is a group already, which knows this node as a member or soon will.
    ...(init.map.epoch === 1 && { founders: metaFounders(init.map) }),
    options: { compaction: { everyEntries: 10_000, keepEntries: 1_000 } },
  });
  const meta = new MetaGroup({ group, machine, map, calls: network, self, clock, random });
  late.meta = meta;
  campaignEarly(group, () => group.status().config.voters, { self, calls: network, clock });
  const keeper = new MetaReconciler({ group, machine, meta, map, clock, logger });
  replicas.start(presentShards(log, map.current));
  reports.start();
  parts.quotas.start();
  const announcer = new AddressReconciler({
    self: init.self,
    number: self,
    clusterId: member.clusterId,
    map,
    meta,
    finder,
    dialer: deps.dialer,
    clock,
    logger,
  });
  finder.start();
  map.onChange((next) => {
    if (nodeOf(next, self)?.state === "left") deps.onLeft();
    directory.writeMap(next).catch((error: unknown) => {
      // Only where to look for the others at the next start rests on it.
      logger.warn({ error }, "the cluster map could not be saved beside the data");
    });
  });
  const workings = { self, map, meta, reports, replicas, calls: network, clock, logger };
  const balancer = clusterBalancer(loggingAs("balancer", workings), {
    ...BALANCER_DEFAULTS,
    replaceAfterMs: init.replaceAfterMs === 0 ? Number.POSITIVE_INFINITY : init.replaceAfterMs,
  });
  late.balancer = balancer;
  balancer.start();
  map.onChange(() => balancer.nudge());
  const integrity = loggingAs("integrity", workings);
  const auditor = new Auditor(integrity, { everyMs: init.auditEveryMs });
  late.auditor = auditor;
  auditor.start();
  const mender = new Mender({ ...integrity, request: (shard) => auditor.request(shard) });
  mender.start();
  const { longestCallMs } = init;
  const dropped = new DroppedKeyspaces({ ...workings, longestCallMs });
  dropped.start();
  return new Cluster(
    { ...parts, self, map, meta, replicas, reports, calls: network, host, balancer, auditor },
    [finder, announcer, reports, keeper, balancer, auditor, mender, dropped, parts.quotas],
    logger,
  );
}

function tcpTransport(
  { member, listen, maxEntryBytes, electionMs }: OpenClusterInit,
  { ports, logger, tls }: OpenClusterDeps,
): Transport {
  const { clock, random } = ports;
  const { clusterId: cluster, number: nodeId } = member;
  return new TcpTransport(
    { nodeId, cluster, listen: listen.address, ports: { clock, random } },
    {
      security: tls?.raftSecurity(),
      ...linkTimeoutsOf(electionMs),
      observer: transportObserver(loggerOf(logger, "peer"), clock),
      maxFrameBytes: Math.max(LEAST_FRAME_BYTES, maxEntryBytes + FRAME_ROOM_BYTES),
      maxQueuedBytes: 2 * Math.max(LEAST_FRAME_BYTES, maxEntryBytes + FRAME_ROOM_BYTES),
    },
  );
}

/** @throws KvError `NOT_SERVING` while the node is starting */
function started<Part>(part: Part | undefined): Part {
  if (part !== undefined) return part;
  throw new KvError({ code: "NOT_SERVING", message: "the node is starting" });
}

/** Shards whose group has left something in the log: of one that was removed only its vote stays. */
function presentShards(log: GroupLogs, map: ClusterMap): readonly number[] {
  const groups = new Set(log.groupIds());
  return map.shards
    .map(({ shard }) => shard)
    .filter((shard) => groups.has(groupOfShard(shard)))
    .filter((shard) => {
      const storage = log.storage(groupOfShard(shard));
      return storage.lastIndex() > 0 || storage.snapshot() !== undefined;
    });
}

/** What a group's log knows to be committed, though writes of that are lazy. */
function committedIn(log: GroupLogs, group: number): number {
  const storage = log.storage(group);
  const { commit } = storage.initialState().hardState;
  return Math.max(commit, storage.snapshot()?.meta.index ?? 0);
}

/** Whether the leader of a shard says that this node is no member of its group. */
async function isExpelled(
  reports: NodeReports,
  map: ClusterMap,
  shard: number,
  self: number,
): Promise<boolean> {
  for (const node of map.shards[shard]?.replicas ?? []) {
    const report = await reports.ask(node, "all");
    const seen = report?.shards.find((one) => one.shard === shard);
    if (seen?.role !== "leader") continue;
    return ![...seen.voters, ...seen.votersOutgoing, ...seen.learners].includes(self);
  }
  return false;
}

/** Where the store cannot be asked, there may be keys. */
function mayHold(replica: OpenShardReplica, keyspace: number): boolean {
  try {
    return replica.holdsKeyspace(keyspace);
  } catch {
    return true;
  }
}
