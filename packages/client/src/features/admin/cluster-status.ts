/** What `status()` returns, and how it is made from the contract's message. */
import type { BalancerActivity, Trouble } from "@titan/platform/status-sentences";
import {
  type CallActivity as CallMessage,
  type GetStatusResponse,
  type NodeStatus as NodeMessage,
  NodeState,
  type ShardStatus as ShardMessage,
  type ClusterStatus as StatusMessage,
} from "@titan/proto";
import { ClientError } from "../../model/errors.js";

/** The state of a node and of its cluster. Sizes are in bytes. */
export interface NodeStatus {
  /** `host:port` of the endpoint that answered. */
  readonly endpoint: string;
  readonly nodeId: string;
  readonly version: string;
  readonly uptimeMs: number;
  readonly requestsInFlight: number;
  /** How the node is protected. */
  readonly access?: {
    readonly mode: string;
    readonly exposed: boolean;
    /** Whether it requires TLS, and so a certificate of every other node. */
    readonly verifiesPeers: boolean;
  };
  /** The node's limits on requests; `undefined` if it does not report them. */
  readonly limits:
    | {
        readonly keyBytes: number;
        readonly valueBytes: number;
        readonly batchBytes: number;
        readonly batchOperations: number;
        readonly concurrentRequests: number;
      }
    | undefined;
  /** The size of the node's data; `undefined` if it does not report it. */
  readonly store:
    | {
        readonly keys: number;
        readonly liveBytes: number;
        readonly deadBytes: number;
        readonly dataFiles: number;
        readonly diskFreeBytes: number;
        /** An estimate of the memory that the keys take. */
        readonly keyMemoryBytes: number;
        /** The memory that the keys may take. */
        readonly maxKeyMemoryBytes: number;
        /** Present with `--index disk`. Keys then take no key memory. */
        readonly index?: DiskIndexStatus | undefined;
      }
    | undefined;
  /** The cluster as the node sees it; `undefined` until it belongs to one. */
  readonly cluster: ClusterStatus | undefined;
  /** Where the cluster's calls contend, if `status()` was asked. */
  readonly contention?: {
    /** The counts by shard and collection, highest first. */
    readonly spots: readonly HotSpot[];
    /** The counts by key, with `contention: "keys"`. Keys are cut off after 1,024 bytes. */
    readonly keys: readonly (HotSpot & { readonly key: Uint8Array })[];
    /** The nodes that did not answer. */
    readonly missingNodes: readonly string[];
  };
  /** The node's load and memory use. */
  readonly activity?: {
    /** Scans and watches are not included. */
    readonly reads: CallActivity;
    readonly writes: CallActivity;
    readonly cacheHits: number;
    readonly cacheMisses: number;
    readonly cacheBytes: number;
    /** The resident memory of the process; 0 if it is unknown. */
    readonly residentBytes: number;
    /** How the node keeps within `--max-memory`. */
    readonly memory?:
      | {
          readonly maxBytes: number;
          /** The percentage of their configured sizes that the caches may use. */
          readonly cachePercent: number;
          /** The write rate that the node allows; 0 if it is unlimited. */
          readonly writeBytesPerSecond: number;
        }
      | undefined;
  };
}

/** A place where calls have contended in about the last minute. The counts are lower bounds. */
export interface HotSpot {
  readonly shard: number;
  /** Empty unless the caller is an administrator. */
  readonly keyspace: string;
  /** Empty for plain keys, and unless the caller is an administrator. */
  readonly collection: string;
  /** Calls that were rejected because a key had changed. */
  readonly conflicts: number;
  /** Calls that waited for a lock or for their turn. */
  readonly waits: number;
}

/** The disk indexes of a node, together. Counts start when a store is opened. */
export interface DiskIndexStatus {
  /** Memtables and cached blocks, and their current budget. */
  readonly memoryBytes: number;
  readonly maxMemoryBytes: number;
  /** The levels of sorted runs, newest first. */
  readonly levels: readonly { readonly runs: number; readonly bytes: number }[];
  readonly compactionBacklogBytes: number;
  /** How often writes waited for a flush or compaction. */
  readonly writeStalls: number;
  readonly cacheHits: number;
  readonly cacheMisses: number;
  /** Reads that a Bloom filter avoided, and those that it failed to avoid. */
  readonly filterNegatives: number;
  readonly filterFalsePositives: number;
}

/** The calls that clients sent to a node. All fields but `total` cover the last minute. */
export interface CallActivity {
  /** Calls since the node started. */
  readonly total: number;
  readonly perSecond: number;
  readonly failed: number;
  readonly meanMs: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/** A cluster, as one of its nodes sees it. Nodes are named by their ids. */
export interface ClusterStatus {
  /** A random id, chosen when the cluster was bootstrapped. */
  readonly clusterId: string;
  /** The version of the cluster map, which grows with every change. */
  readonly epoch: number;
  /** Replicas that each shard should have. */
  readonly replicationFactor: number;
  /** The leader of the meta group, which keeps the cluster map; `undefined` if none is known. */
  readonly metaLeader: string | undefined;
  readonly balancer: BalancerActivity & {
    readonly paused: boolean;
    /** The plan, the stalls and the blocked work, as prose. Empty if its node did not answer. */
    readonly activity: string;
  };
  /** `"load"` or `"even"`; see `--leader-placement`. */
  readonly leaderPlacement?: string;
  /** Whether shards are split automatically. */
  readonly autoSplit?: boolean;
  /**
   * Present while shards are being split. The `reason` is `"requested"`, or the trigger of an
   * automatic growth: `"size"`, `"keys"`, `"nodes"` or `"load"`.
   */
  readonly growth?: { readonly target: number; readonly reason: string };
  /** Present while the cluster is a standby, which refuses writes. */
  readonly standby?: {
    /** `"empty"`, `"loading"`, `"applying"`, `"following"`, `"promoting"` or `"unknown"`. */
    readonly state: string;
    readonly primaryClusterId?: string;
    /** The last moment of the primary that it has applied completely, in ISO 8601. */
    readonly moment?: string;
    /** How long ago that was, or the age of the quorum keyspaces if they are over 10 s older. */
    readonly lagMs?: number;
  };
  /** Present if the cluster was a standby. Times are in ISO 8601. */
  readonly promotion?: {
    readonly at: string;
    readonly moment?: string;
    readonly isPartial: boolean;
  };
  /** The feature level that all nodes have. */
  readonly featureLevel?: number;
  /** Present while a restore is running or interrupted. Its `keyspaces` refuse calls. */
  readonly unfinishedRestore?: {
    /** Dropping this keyspace abandons the restore. */
    readonly progressKeyspace: string;
    readonly keyspaces: readonly string[];
  };
  /** Present once a backup has reported to the cluster. */
  readonly backups?: {
    /** The age of the last backup of all keys. */
    readonly ageMs?: number | undefined;
    readonly continuous: readonly ContinuousBackupStatus[];
  };
  /** How far the cluster's time is ahead of the answering node's clock. */
  readonly clockCorrectionMs: number;
  /** All nodes that have not left, in the order of joining. */
  readonly nodes: readonly ClusterNodeStatus[];
  /** All shards, by number. */
  readonly shards: readonly ShardStatus[];
  /** Replicas whose data differs from the majority of their shard. Empty in a healthy cluster. */
  readonly divergent: readonly { readonly shard: number; readonly nodeId: string }[];
}

/** What the process that writes a continuous backup reports every 30 seconds. */
export interface ContinuousBackupStatus {
  /** Its directory or URL. */
  readonly target: string;
  /** The age of the latest moment that it has saved. */
  readonly lagMs: number;
  /** How many periods in it cannot be restored. */
  readonly gaps: number;
  readonly lastGapAgeMs?: number | undefined;
  /** Set while its latest moment cannot be restored without a new base backup. */
  readonly needsBase?: boolean | undefined;
  /** Why nothing is being saved. */
  readonly problem?: string | undefined;
  /** Whether the backup follower has exited because of that problem. */
  readonly failed?: boolean | undefined;
  /** Identifies the backup. */
  readonly id?: string | undefined;
  /** Another backup that the target had before, as when its volume is not mounted. */
  readonly replacedId?: string | undefined;
  /** Whether that process has stopped reporting. */
  readonly silent?: boolean | undefined;
}

export interface ClusterNodeStatus {
  readonly nodeId: string;
  /** `host:port` for clients. */
  readonly grpcAddr: string;
  /** `host:port` for other nodes. */
  readonly raftAddr: string;
  /** The node's failure domain. Empty if the node is a zone by itself. */
  readonly zone: string;
  /** The node's share of the data, relative to the other nodes. */
  readonly weight: number;
  /** A draining node is being emptied so that it can leave. */
  readonly state: "active" | "draining";
  /** Whether this node has just answered the node that reports. */
  readonly reachable: boolean;
  /** The verdict of the reporting node's failure detector. */
  readonly health?: "alive" | "suspect" | "dead" | undefined;
  /** It grows each time that this node refutes a suspicion. */
  readonly incarnation?: number | undefined;
  /** The time since the last contact; `undefined` if the reporting node has had none. */
  readonly lastSeenAgoMs?: number | undefined;
  /** How far this node's clock is ahead of that of the node that reports. */
  readonly clockOffsetMs: number;
  /** How many shards the node leads. */
  readonly leads: number;
  /** Recent CPU use, as a percentage of what the node's main thread or CPU limit allows. */
  readonly cpuPercent?: number;
  /** How many of the node's replicas are running. */
  readonly replicas: number;
  /** The node's release. Empty if it did not answer. */
  readonly version: string;
  /** What impairs the node, such as a full disk or a damaged replica. */
  readonly troubles: readonly Trouble[];
  /** The directories of replicas that the audit has replaced and the node keeps, as prose. */
  readonly keptReplicas?: string | undefined;
  /** The node's memory limit. Absent if it did not answer. */
  readonly maxMemoryBytes?: number | undefined;
  /** The memory of the node's machine. Absent in the same cases. */
  readonly machineMemoryBytes?: number | undefined;
  /** Whether the node votes on the cluster map. */
  readonly metaVoter?: boolean | undefined;
  /** The round trip from the node that reports, if it is longer than `--heartbeat-interval`. */
  readonly slowRoundTripMs?: number | undefined;
  /** Set if the node's process has not run for most of the last seconds. */
  readonly starved?: boolean | undefined;
  /**
   * Why the balancer gives the node no leader: `"disk"`, `"replica"`, `"cpu"`, `"remote"`, `"bad-link"`
   * or `"recent-link"`. Later releases may add reasons.
   */
  readonly avoidsLeading?: string | undefined;
  /** Describes a recent slow or failed lookup of this node's host by the node that reports. */
  readonly dnsProblem?: string | undefined;
  /** The node's part of all quorum keyspaces, if there are any and it answered. */
  readonly quorum?:
    | {
        readonly storeOpen: boolean;
        readonly keys: number;
        /** Deleted keys that are still stored. */
        readonly tombstones: number;
        readonly hints: number;
        readonly hintBytes: number;
        readonly maxHintBytes: number;
        /** Damaged records that it has discarded since it started. */
        readonly damagedRecords: number;
        /** How long a comparison with all other replicas has been due. */
        readonly comparisonOverdueMs: number;
        /** On the meta leader, how long tombstone collection has been blocked. */
        readonly collectionStalledMs: number;
      }
    | undefined;
  /** Absent if the node did not answer. */
  readonly transactions?: TransactionStatus | undefined;
}

/** A node's part in transactions. Counts start with the node. */
export interface TransactionStatus {
  readonly committed: number;
  /** Commits that were rejected because something that they had read had changed. */
  readonly conflicts: number;
  readonly failed: number;
  /**
   * Parts of cross-shard transactions that the node completed because their coordinator did not.
   */
  readonly recovered: number;
  /** The commits and conflicts of about the last minute. */
  readonly recentCommitted: number;
  readonly recentConflicts: number;
  /** Parts of cross-shard transactions that hold locks on the shards that the node leads. */
  readonly prepared: number;
  /** Calls that are waiting for a lock. */
  readonly waitingCalls: number;
  /** Transactions that have locked keys on `shard` for over 5 s, waiting for `decidingShard`. */
  readonly blocked: readonly {
    readonly shard: number;
    readonly decidingShard: number;
    readonly count: number;
    readonly oldestMs: number;
  }[];
}

/** A shard, as its leader sees it, or else the most up-to-date replica. */
export interface ShardStatus {
  readonly shard: number;
  readonly leader: string | undefined;
  readonly term: number;
  /** Writes up to this revision are committed. */
  readonly commitIndex: number;
  /** Keys with a value, of all keyspaces. */
  readonly keys: number;
  /** Bytes of records that are still needed. */
  readonly liveBytes: number;
  /** The shard's replicas, voters first. */
  readonly replicas: readonly {
    readonly nodeId: string;
    /** Whether the replica votes. One that does not is still catching up. */
    readonly voter: boolean;
    /** How many log entries the replica is behind the leader. */
    readonly lag: number;
    readonly reachable: boolean;
  }[];
  /** The replica that is being moved; `undefined` if there is none. */
  readonly move: { readonly from: string | undefined; readonly to: string | undefined } | undefined;
  /** The split that made this shard, with a `reason` as in {@link ClusterStatus.growth}. */
  readonly origin?: { readonly parent: number; readonly reason: string };
  /** `"splitting"`, then `"trimming"` while each half removes the other's keys. */
  readonly splitPhase?: string;
}

/** @throws ClientError `CLIENT_UNIMPLEMENTED` if a node is too old to report its state as values */
export function nodeStatus(endpoint: string, answer: GetStatusResponse): NodeStatus {
  const { nodeId, version, uptimeMs, requestsInFlight, limits, store, cluster } = answer;
  const { accessMode: mode, exposed = false, verifiesPeers = false, activity, contention } = answer;
  if (cluster !== undefined && lacksValues(cluster)) {
    const message = `${endpoint}: this client needs nodes of 0.9.0 or later; upgrade the cluster`;
    const code = "CLIENT_UNIMPLEMENTED";
    throw new ClientError({ code, outcome: "not-applied", message, endpoint });
  }
  return {
    endpoint,
    nodeId,
    version,
    uptimeMs,
    requestsInFlight,
    ...(mode !== undefined && { access: { mode, exposed, verifiesPeers } }),
    limits: limits === undefined ? undefined : { ...limits },
    store: store === undefined ? undefined : { ...store },
    cluster: cluster === undefined ? undefined : clusterStatus(cluster),
    ...(contention && {
      contention: { ...contention, spots: contention.spots.map(({ key: _key, ...spot }) => spot) },
    }),
    ...(activity?.reads &&
      activity.writes && {
        activity: { ...activity, reads: callsOf(activity.reads), writes: callsOf(activity.writes) },
      }),
  };
}

/** A status with only sentences would pass for that of a cluster without stalls or damaged replicas. */
function lacksValues({ balancer, balancerActivity, nodes }: StatusMessage): boolean {
  if (balancer !== "" && balancerActivity === undefined) return true;
  return nodes.some(({ troubles }) => troubles.some(({ kind }) => kind === undefined));
}

function callsOf(message: CallMessage): CallActivity {
  return {
    total: message.total,
    perSecond: message.calls / Math.max(1, message.windowMs / 1000),
    failed: message.failed,
    meanMs: message.meanMicros / 1000,
    p50Ms: message.medianMicros / 1000,
    p99Ms: message.p99Micros / 1000,
  };
}

function standbyOf({ standby, promotion }: StatusMessage): Partial<ClusterStatus> {
  const { momentMs } = standby ?? promotion ?? {};
  const reached = momentMs !== undefined && { moment: new Date(momentMs).toISOString() };
  if (promotion !== undefined) {
    const at = new Date(promotion.atMs).toISOString();
    return { promotion: { at, ...reached, isPartial: promotion.partial } };
  }
  if (standby === undefined) return {};
  const { state, primaryClusterId, lagMs } = standby;
  const primary = primaryClusterId !== "" && { primaryClusterId };
  return { standby: { state, ...primary, ...reached, ...(lagMs !== undefined && { lagMs }) } };
}

function clusterStatus(message: StatusMessage): ClusterStatus {
  const names = new Map(message.nodes.map(({ node }) => [node?.number, node?.nodeId]));
  const nameOf = (number: number): string => names.get(number) ?? `#${number}`;
  const optionalNameOf = (number: number): string | undefined =>
    number === 0 ? undefined : nameOf(number);
  return {
    clusterId: message.clusterId,
    epoch: message.epoch,
    replicationFactor: message.replicationFactor,
    metaLeader: optionalNameOf(message.metaLeader),
    balancer: balancerOf(message),
    ...(message.leaderPlacement !== undefined && { leaderPlacement: message.leaderPlacement }),
    ...(message.autoSplit !== undefined && { autoSplit: message.autoSplit }),
    ...(message.growth && { growth: { ...message.growth } }),
    ...standbyOf(message),
    ...(message.featureLevel !== undefined && { featureLevel: message.featureLevel }),
    ...(message.unfinishedRestore && { unfinishedRestore: message.unfinishedRestore }),
    ...(message.backups && { backups: message.backups }),
    clockCorrectionMs: message.clockCorrectionMs,
    nodes: message.nodes.map(nodeOf),
    shards: message.shards.map((shard) => shardOf(shard, nameOf, optionalNameOf)),
    divergent: message.divergent.map(({ shard, nodeNumber }) => ({
      shard,
      nodeId: nameOf(nodeNumber),
    })),
  };
}

// The kinds of the contract are strings, and those of a later release are passed on as they are.
function balancerOf(message: StatusMessage): ClusterStatus["balancer"] {
  const { balancerPaused: paused, balancer: activity } = message;
  const values = message.balancerActivity as BalancerActivity | undefined;
  return { paused, activity, stalls: [], blocked: [], ...values };
}

function nodeOf({ node, troubles, health, cpuPercent, ...seen }: NodeMessage): ClusterNodeStatus {
  return {
    nodeId: node?.nodeId ?? "",
    grpcAddr: node?.grpcAddr ?? "",
    raftAddr: node?.raftAddr ?? "",
    zone: node?.zone ?? "",
    weight: (node?.weightPercent ?? 0) / 100,
    state: node?.state === NodeState.DRAINING ? "draining" : "active",
    ...seen,
    ...((health === "alive" || health === "suspect" || health === "dead") && { health }),
    ...(cpuPercent !== undefined && { cpuPercent }),
    troubles: troubles as Trouble[],
  };
}

function shardOf(
  { replicas, leader, movingTo, movingFrom, origin, splitPhase, ...counts }: ShardMessage,
  nameOf: (number: number) => string,
  optionalNameOf: (number: number) => string | undefined,
): ShardStatus {
  const isMoving = movingTo !== 0 || movingFrom !== 0;
  return {
    ...counts,
    ...(origin && { origin: { ...origin } }),
    ...(splitPhase !== undefined && { splitPhase }),
    leader: optionalNameOf(leader),
    replicas: replicas.map(({ nodeNumber, ...seen }) => ({ nodeId: nameOf(nodeNumber), ...seen })),
    move: isMoving ? { from: optionalNameOf(movingFrom), to: optionalNameOf(movingTo) } : undefined,
  };
}
