/** Administers a cluster: its nodes, leaders, balancer and keyspaces. */

import { withTimeLeft } from "@titan/kv-common";
import { checkOptions } from "@titan/platform";
import type { Keyspace } from "@titan/proto";
import type { Caller } from "../../call/caller.js";
import { REPEATABLE_WRITE } from "../../call/retry-policies.js";
import { wholeMs } from "../../model/call-scope.js";
import { notApplied } from "../../model/errors.js";
import { CALL_OPTIONS, checkOptional } from "../../model/options.js";
import { checkCount } from "../../model/quorum-options.js";
import type { CallOptions } from "../../model/requests.js";
import { type NodeStatus, nodeStatus } from "./cluster-status.js";

/**
 * Any node accepts these calls, and those about nodes, leaders and the balancer may be repeated.
 * They resolve once the cluster has recorded the change; `status()` shows its progress. An unknown
 * node causes `CLIENT_NOT_FOUND` or `CLIENT_FAILED_PRECONDITION`.
 */
export interface ClusterAdmin {
  /**
   * Asks an empty node to create a cluster with its `--peers`, as `titan init` does. The client must
   * have that node as its only endpoint. The request counts for about a second, so repeat it until
   * the result has a `clusterId`.
   */
  init(options?: InitOptions): Promise<InitStatus>;
  /**
   * Drains a node, a few replicas at a time, and removes it from the cluster. Its process then ends.
   * Rejects with `CLIENT_FAILED_PRECONDITION` if the node is running, and fewer nodes than the
   * replication factor would remain.
   * @returns how many replicas still have to move
   */
  leave(nodeId: string, options?: LeaveOptions): Promise<{ readonly replicas: number }>;
  /** Cancels {@link ClusterAdmin.leave}, as long as the node has not left. */
  stay(nodeId: string, options?: CallOptions): Promise<void>;
  /** Stops moving replicas and leaders. Moves in progress are finished. */
  pauseBalancer(options?: CallOptions): Promise<void>;
  resumeBalancer(options?: CallOptions): Promise<void>;
  /** Lists all keyspaces in order of name. `default` is always there. */
  listKeyspaces(options?: CallOptions): Promise<readonly KeyspaceInfo[]>;
  /**
   * Creates a keyspace. Its name is 1 to 64 of a-z, 0-9, `-`, `_`, and begins with a letter.
   * Rejects with `CLIENT_FAILED_PRECONDITION` (reason `KEYSPACE_EXISTS`) if it exists. It is not
   * retried after an unknown outcome.
   */
  createKeyspace(name: string, options?: CreateKeyspaceOptions): Promise<void>;
  /** Drops a keyspace with all its keys. Rejects with `CLIENT_NOT_FOUND` if there is none. */
  dropKeyspace(name: string, options?: CallOptions): Promise<void>;
  /** Makes one of a shard's replicas its leader. The balancer may move the leadership again. */
  transferLeader(shard: number, nodeId: string, options?: CallOptions): Promise<void>;
}

export interface InitOptions extends CallOptions {
  /** Only reports the node's state. @default false */
  readonly dryRun?: boolean | undefined;
}

/** The state of a node that was asked for a new cluster. */
export interface InitStatus {
  /** Undefined as long as the node belongs to no cluster. */
  readonly clusterId: string | undefined;
  /** Whether it belongs to a cluster, and knows the leaders of its shards. */
  readonly serving: boolean;
  /**
   * The initial members of the cluster that it would create, each as `ID@ADDRESS`. Empty if it can
   * only join a cluster, or has one.
   */
  readonly founders: readonly string[];
  /** The nodes that it is waiting for. `nodeId` is empty for an address of `--join`. */
  readonly missing: readonly {
    readonly nodeId: string;
    readonly address: string;
    readonly problem: string;
  }[];
}

export interface LeaveOptions extends CallOptions {
  /**
   * Does not wait for the node to hand over the data of quorum keyspaces. Writes that only it has
   * are lost, so use it only for a node that will not return. @default false
   */
  readonly force?: boolean | undefined;
  /** Accepts that too few nodes remain, so that each shard loses a replica. @default false */
  readonly allowFewerReplicas?: boolean | undefined;
}

export interface CreateKeyspaceOptions extends CallOptions {
  /**
   * The time to live of values that are written without one; at least 1. @default they do not
   * expire
   */
  readonly defaultTtlMs?: number | undefined;
  /**
   * Makes a quorum keyspace, which needs no leader but is not linearizable.
   * @default a Raft keyspace
   */
  readonly quorum?: boolean | QuorumSettings | undefined;
}

/** The settings of a quorum keyspace. N is the cluster's replication factor. */
export interface QuorumSettings {
  /** Replicas that must answer a read; 1 to N. @default a majority */
  readonly r?: number | undefined;
  /** Replicas that must make a write durable; 1 to N. @default a majority */
  readonly w?: number | undefined;
  /** Other nodes store hints for unreachable replicas, and count towards W. @default false */
  readonly sloppy?: boolean | undefined;
  /** A node that is cut off uses the access rules that it saved last. @default false */
  readonly savedRules?: boolean | undefined;
}

/** A keyspace is a separate set of keys. */
export interface KeyspaceInfo {
  readonly name: string;
  /** The time to live of values that are written without one; `undefined` if they do not expire. */
  readonly defaultTtlMs: number | undefined;
  /** Absent for a Raft keyspace. */
  readonly quorum?: QuorumSettings;
}

const QUORUM_SETTINGS = { r: true, w: true, sloppy: true, savedRules: true } as const;
const LEAVE_OPTIONS = { ...CALL_OPTIONS, force: true, allowFewerReplicas: true } as const;

/**
 * A node that is down may always leave: the shards already lack its replicas, and its replacement
 * may need its address.
 */
function checkEnoughRemain({ cluster, endpoint }: NodeStatus, leaving: string): void {
  // The order itself would be retried until it reached a member.
  if (cluster === undefined) {
    const message =
      `${endpoint} is not in a cluster yet, so it cannot tell how many nodes would remain: wait ` +
      "until it has joined, connect to a member, or skip the check with allowFewerReplicas";
    throw notApplied("CLIENT_FAILED_PRECONDITION", message, { reason: "CLUSTER_STATE", endpoint });
  }
  const { nodes, replicationFactor } = cluster;
  const active = nodes.filter(({ state }) => state === "active");
  if (!active.some(({ nodeId, reachable }) => nodeId === leaving && reachable)) return;
  const kept = active.length - 1;
  // The cluster itself refuses to remove its last node.
  if (kept >= replicationFactor || kept === 0) return;
  const message =
    `${kept === 1 ? "1 node" : `${kept} nodes`} cannot hold ${replicationFactor} replicas of each ` +
    "shard: add a node first, or accept that with allowFewerReplicas";
  const metadata = { nodes: String(kept), replication_factor: String(replicationFactor) };
  throw notApplied("CLIENT_FAILED_PRECONDITION", message, {
    reason: "CLUSTER_STATE",
    metadata,
    endpoint,
  });
}

export function createClusterAdmin(caller: Caller): ClusterAdmin {
  const leave = async (nodeId: string, cancel: boolean, options: LeaveOptions | undefined) => {
    const request = {
      nodeId: checkNodeId(nodeId),
      cancel,
      ...(options?.force === true && { force: true }),
    };
    const { answer } = await caller.call("leave", request, options, REPEATABLE_WRITE);
    return { replicas: answer.replicas };
  };
  const setBalancer = async (paused: boolean, options: CallOptions | undefined) => {
    await caller.call("setBalancer", { paused }, options, REPEATABLE_WRITE);
  };
  return {
    async init(options) {
      checkOptions(options, { ...CALL_OPTIONS, dryRun: true }, "admin.init()");
      const { dryRun = false } = options ?? {};
      if (typeof dryRun !== "boolean") throw new TypeError("dryRun must be true or false");
      const { answer } = await caller.call("initCluster", { dryRun }, options);
      return { ...answer, clusterId: answer.clusterId || undefined };
    },
    async leave(nodeId, options) {
      checkOptions(options, LEAVE_OPTIONS, "admin.leave()");
      checkNodeId(nodeId);
      const { allowFewerReplicas = false, timeoutMs = caller.options.timeoutMs } = options ?? {};
      if (typeof allowFewerReplicas !== "boolean") {
        throw new TypeError("allowFewerReplicas must be true or false");
      }
      if (allowFewerReplicas) return leave(nodeId, false, options);
      const { clock } = caller.context;
      const startMs = clock.monotonicMs();
      const { endpoint, answer } = await caller.call("getStatus", {}, options);
      checkEnoughRemain(nodeStatus(endpoint, answer), nodeId);
      const leftMs = wholeMs(startMs + timeoutMs - clock.monotonicMs());
      return leave(nodeId, false, withTimeLeft(options, timeoutMs, leftMs));
    },
    stay: async (nodeId, options) => void (await leave(nodeId, true, options)),
    pauseBalancer: (options) => setBalancer(true, options),
    resumeBalancer: (options) => setBalancer(false, options),
    async listKeyspaces(options) {
      const { answer } = await caller.call("listKeyspaces", {}, options);
      return answer.keyspaces.map(({ name, defaultTtlMs, quorum }) => ({
        name,
        defaultTtlMs: defaultTtlMs === 0 ? undefined : defaultTtlMs,
        ...(quorum && {
          quorum: { ...quorum, r: quorum.r || undefined, w: quorum.w || undefined },
        }),
      }));
    },
    async createKeyspace(name, options) {
      const misplaced = Object.keys(options ?? {}).find((option) => option in QUORUM_SETTINGS);
      if (misplaced) throw new TypeError(`${misplaced} belongs in { quorum: { ${misplaced} } }`);
      const keyspace = { name, defaultTtlMs: checkOptional(options?.defaultTtlMs, "ttlMs") };
      if (options?.quorum) return createQuorumKeyspace(caller, keyspace, options);
      await caller.call("createKeyspace", { keyspace }, options);
    },
    async dropKeyspace(name, options) {
      await caller.call("dropKeyspace", { name }, options);
    },
    async transferLeader(shard, nodeId, options) {
      if (!Number.isInteger(shard) || shard < 0 || shard > 0xffff_ffff) {
        throw new RangeError(`a shard number must be 0 or greater, not ${shard}`);
      }
      const request = { shard, nodeId: checkNodeId(nodeId) };
      await caller.call("transferLeader", request, options, REPEATABLE_WRITE);
    },
  };
}

async function createQuorumKeyspace(
  caller: Caller,
  keyspace: Keyspace,
  options: CreateKeyspaceOptions,
): Promise<void> {
  const settings = typeof options.quorum === "boolean" ? {} : options.quorum;
  checkOptions(settings, QUORUM_SETTINGS, "a quorum keyspace");
  const { r, w, sloppy = false, savedRules = false } = settings ?? {};
  if (typeof sloppy !== "boolean" || typeof savedRules !== "boolean") {
    throw new TypeError("sloppy and savedRules must be true or false");
  }
  const quorum = { r: checkCount(r, "r"), w: checkCount(w, "w"), sloppy, savedRules };
  await caller.call("createQuorumKeyspace", { keyspace: { ...keyspace, quorum } }, options);
}

/** An empty id would mean the node that happens to be asked. */
function checkNodeId(nodeId: string): string {
  if (typeof nodeId !== "string" || nodeId === "") throw new TypeError("a node id is missing");
  return nodeId;
}
