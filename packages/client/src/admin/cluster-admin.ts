/** Administers a cluster: its nodes, leaders, balancer and keyspaces. */

import { type Caller, REPEATABLE_WRITE } from "../call/caller.js";
import { checkOptional } from "../options.js";
import type { CallOptions } from "../requests.js";

/**
 * Any node takes these orders, and those on nodes, leaders and the balancer may be repeated. They
 * resolve once the cluster has recorded them; `status()` shows how far they are carried out. An
 * unknown node is `CLIENT_NOT_FOUND` or `CLIENT_FAILED_PRECONDITION`.
 */
export interface ClusterAdmin {
  /**
   * Drains a node, one replica at a time, and removes it from the cluster. Its process then ends.
   * @returns how many replicas still have to move
   */
  leave(nodeId: string, options?: CallOptions): Promise<{ readonly replicas: number }>;
  /** Cancels {@link ClusterAdmin.leave}, as long as the node has not left. */
  stay(nodeId: string, options?: CallOptions): Promise<void>;
  /** Stops moving replicas and leaders. Moves that are under way are finished. */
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

export interface CreateKeyspaceOptions extends CallOptions {
  /** The time to live of values that name none; at least 1. @default they do not expire */
  readonly defaultTtlMs?: number | undefined;
}

/** A keyspace is a separate set of keys. */
export interface KeyspaceInfo {
  readonly name: string;
  /** The time to live of values that name none; `undefined` if they do not expire. */
  readonly defaultTtlMs: number | undefined;
}

export function createClusterAdmin(caller: Caller): ClusterAdmin {
  const leave = async (nodeId: string, cancel: boolean, options: CallOptions | undefined) => {
    const request = { nodeId: checkNodeId(nodeId), cancel };
    const { answer } = await caller.call("leave", request, options, REPEATABLE_WRITE);
    return { replicas: answer.replicas };
  };
  const setBalancer = async (paused: boolean, options: CallOptions | undefined) => {
    await caller.call("setBalancer", { paused }, options, REPEATABLE_WRITE);
  };
  return {
    leave: (nodeId, options) => leave(nodeId, false, options),
    stay: async (nodeId, options) => void (await leave(nodeId, true, options)),
    pauseBalancer: (options) => setBalancer(true, options),
    resumeBalancer: (options) => setBalancer(false, options),
    async listKeyspaces(options) {
      const { answer } = await caller.call("listKeyspaces", {}, options);
      return answer.keyspaces.map(({ name, defaultTtlMs }) => ({
        name,
        defaultTtlMs: defaultTtlMs === 0 ? undefined : defaultTtlMs,
      }));
    },
    async createKeyspace(name, options) {
      const keyspace = { name, defaultTtlMs: checkOptional(options?.defaultTtlMs, "ttlMs") };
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

/** An empty id would mean the node that happens to be asked. */
function checkNodeId(nodeId: string): string {
  if (typeof nodeId !== "string" || nodeId === "") throw new TypeError("a node id is missing");
  return nodeId;
}
