/** What `status()` returns, and how it is made from the contract's message. */
import {
  type GetStatusResponse,
  type NodeStatus as NodeMessage,
  NodeState,
  type ShardStatus as ShardMessage,
  type ClusterStatus as StatusMessage,
} from "@titan/proto";

/** How a node is, and its cluster. Sizes in bytes. */
export interface NodeStatus {
  /** `host:port` of the endpoint that answered. */
  readonly endpoint: string;
  readonly nodeId: string;
  readonly version: string;
  readonly uptimeMs: number;
  readonly requestsInFlight: number;
  /** How the node is protected; absent for releases without access control. */
  readonly access?: {
    /** `"off"`, `"permissive"` or `"on"`. */
    readonly mode: string;
    /** Whether it listens beyond loopback. */
    readonly exposed: boolean;
    /** Whether it requires TLS, and so a certificate of every other node. */
    readonly verifiesPeers: boolean;
  };
  /** Bounds that the node puts on requests; `undefined` when it does not say. */
  readonly limits:
    | {
        readonly keyBytes: number;
        readonly valueBytes: number;
        readonly batchBytes: number;
        readonly batchOperations: number;
        readonly concurrentRequests: number;
      }
    | undefined;
  /** The node's store; `undefined` when it does not say. */
  readonly store:
    | {
        readonly keys: number;
        readonly liveBytes: number;
        readonly deadBytes: number;
        readonly dataFiles: number;
        readonly diskFreeBytes: number;
        /** Memory that the keys take, about; 0 from a node that does not say. */
        readonly keyMemoryBytes?: number;
        /** Memory that they may take; 0 from a node that does not say. */
        readonly maxKeyMemoryBytes?: number;
      }
    | undefined;
  /** The cluster as the node sees it; `undefined` until it belongs to one. */
  readonly cluster: ClusterStatus | undefined;
}

/** A cluster, as one of its nodes sees it. Nodes go by their ids, as people know them. */
export interface ClusterStatus {
  /** Drawn when the cluster was founded. */
  readonly clusterId: string;
  /** Of the cluster map; grows with every change of it. */
  readonly epoch: number;
  /** Replicas that each shard should have. */
  readonly replicationFactor: number;
  /** The node that leads the group which keeps the map; `undefined` when none is known. */
  readonly metaLeader: string | undefined;
  readonly balancer: {
    readonly paused: boolean;
    /** What it does or waits for, for people; empty when the node in charge did not answer. */
    readonly activity: string;
  };
  /** How far the cluster's time is ahead of the answering node's clock. */
  readonly clockCorrectionMs: number;
  /** All nodes that have not left, in the order of joining. */
  readonly nodes: readonly ClusterNodeStatus[];
  /** All shards, by number. */
  readonly shards: readonly ShardStatus[];
  /** Replicas that hold other data than the majority of their shard and were not replaced since. None is as it should be. */
  readonly divergent: readonly { readonly shard: number; readonly nodeId: string }[];
}

export interface ClusterNodeStatus {
  readonly nodeId: string;
  /** `host:port` for clients. */
  readonly grpcAddr: string;
  /** `host:port` for other nodes. */
  readonly raftAddr: string;
  /** What it fails together with; empty when it is a zone by itself. */
  readonly zone: string;
  /** Its share of the data, compared with the others'. */
  readonly weight: number;
  /** `"draining"`: it is being emptied, to leave. */
  readonly state: "active" | "draining";
  /** Whether the answering node had an answer from it just now. */
  readonly reachable: boolean;
  /** How far its clock is ahead of the answering node's. */
  readonly clockOffsetMs: number;
  /** Shards that it leads. */
  readonly leads: number;
  /** Its replicas, as far as they run. */
  readonly replicas: number;
  /** Empty when it did not answer. */
  readonly version: string;
  /** What keeps it from doing all that it should, such as a full disk or a damaged replica, for people. */
  readonly troubles?: readonly string[];
}

/** A shard, as its leader sees it, or else the replica that knows most. */
export interface ShardStatus {
  readonly shard: number;
  /** The node that leads it; `undefined` when none is known. */
  readonly leader: string | undefined;
  readonly term: number;
  /** Writes up to this revision are committed. */
  readonly commitIndex: number;
  /** Keys with a value, of all keyspaces. */
  readonly keys: number;
  /** Bytes of records that are still needed. */
  readonly liveBytes: number;
  /** Voters first. */
  readonly replicas: readonly {
    readonly nodeId: string;
    /** Whether its vote counts; if not it is being brought up to date. */
    readonly voter: boolean;
    /** Log entries that it is behind the leader. */
    readonly lag: number;
    readonly reachable: boolean;
  }[];
  /** The replica that moves at present; `undefined` when none does. */
  readonly move: { readonly from: string | undefined; readonly to: string | undefined } | undefined;
}

export function nodeStatus(endpoint: string, answer: GetStatusResponse): NodeStatus {
  const { nodeId, version, uptimeMs, requestsInFlight, limits, store, cluster } = answer;
  const { accessMode: mode, exposed = false, verifiesPeers = false } = answer;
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
  };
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
    balancer: { paused: message.balancerPaused, activity: message.balancer },
    clockCorrectionMs: message.clockCorrectionMs,
    nodes: message.nodes.map(nodeOf),
    shards: message.shards.map((shard) => shardOf(shard, nameOf, optionalNameOf)),
    divergent: message.divergent.map(({ shard, nodeNumber }) => ({
      shard,
      nodeId: nameOf(nodeNumber),
    })),
  };
}

function nodeOf({ node, troubles, ...seen }: NodeMessage): ClusterNodeStatus {
  return {
    nodeId: node?.nodeId ?? "",
    grpcAddr: node?.grpcAddr ?? "",
    raftAddr: node?.raftAddr ?? "",
    zone: node?.zone ?? "",
    weight: (node?.weightPercent ?? 0) / 100,
    state: node?.state === NodeState.DRAINING ? "draining" : "active",
    ...seen,
    troubles: troubles.map(({ meaning }) => meaning),
  };
}

function shardOf(
  { replicas, leader, movingTo, movingFrom, ...counts }: ShardMessage,
  nameOf: (number: number) => string,
  optionalNameOf: (number: number) => string | undefined,
): ShardStatus {
  const isMoving = movingTo !== 0 || movingFrom !== 0;
  return {
    ...counts,
    leader: optionalNameOf(leader),
    replicas: replicas.map(({ nodeNumber, ...seen }) => ({ nodeId: nameOf(nodeNumber), ...seen })),
    move: isMoving ? { from: optionalNameOf(movingFrom), to: optionalNameOf(movingTo) } : undefined,
  };
}
