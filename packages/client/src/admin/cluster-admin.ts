/** Administration of a cluster: who takes part, who leads, and whether the balancer works. */

import type { CallOptions } from "../api.js";
import { type Caller, REPEATABLE_WRITE } from "../call/caller.js";
import { checkOptional } from "../options.js";

/**
 * Orders to a cluster. Any node takes them. Each may be given again: what is so already stays so.
 * They settle once the order is known to the cluster, not once it is carried out; `status()` shows how far it is.
 * All reject with {@link ClientError}; an unknown node is `CLIENT_NOT_FOUND` or `CLIENT_FAILED_PRECONDITION`.
 */
export interface ClusterAdmin {
  /**
   * Empties a node, one replica at a time, and takes it out of the cluster; then its process ends.
   * @returns how many replicas have to move away yet
   */
  leave(nodeId: string, options?: CallOptions): Promise<{ readonly replicas: number }>;
  /** Takes {@link ClusterAdmin.leave} back, as long as the node has not left. */
  stay(nodeId: string, options?: CallOptions): Promise<void>;
  /** Stops the moving of replicas and leaders. What is under way is finished. */
  pauseBalancer(options?: CallOptions): Promise<void>;
  resumeBalancer(options?: CallOptions): Promise<void>;
  /** All keyspaces, by name; `default` is always there. */
  listKeyspaces(options?: CallOptions): Promise<readonly KeyspaceInfo[]>;
  /**
   * Makes a keyspace, for {@link TitanClient.keyspace}. Its name: 1 to 64 of a-z, 0-9, `-`, `_`, beginning with a letter.
   * Rejects with `CLIENT_FAILED_PRECONDITION` (reason `KEYSPACE_EXISTS`) for one that there is. Not retried when it is not known whether it happened.
   */
  createKeyspace(name: string, options?: CreateKeyspaceOptions): Promise<void>;
  /** Drops a keyspace with all its keys, for good. Rejects with `CLIENT_NOT_FOUND` for one that there is not. */
  dropKeyspace(name: string, options?: CallOptions): Promise<void>;
  /** Hands a shard's leadership over to one of its replicas. The balancer may even leaders out again later. */
  transferLeader(shard: number, nodeId: string, options?: CallOptions): Promise<void>;
}

export interface CreateKeyspaceOptions extends CallOptions {
  /** Milliseconds that values without a time to live of their own live; at least 1. @default they do not expire */
  readonly defaultTtlMs?: number | undefined;
}

/** A set of keys by itself. */
export interface KeyspaceInfo {
  readonly name: string;
  /** Milliseconds that values without a time to live of their own live; `undefined`: they do not expire. */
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
        throw new RangeError(`a shard has a number of 0 or more, not ${shard}`);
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
