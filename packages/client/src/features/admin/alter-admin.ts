/** Changes the replication factor and shard count of a cluster, and the settings of its keyspaces. */

import { checkOptions } from "@titan/platform";
import type { Caller } from "../../call/caller.js";
import { checkOptional } from "../../model/options.js";
import { checkCount } from "../../model/quorum-options.js";
import type { CallOptions } from "../../model/requests.js";

/**
 * All calls may be repeated. They reject with `CLIENT_FAILED_PRECONDITION` if the change is unsafe.
 */
export interface AlterAdmin {
  /** Changes a keyspace for all clients. Stored values keep their time to live. */
  keyspace(name: string, changes: KeyspaceChanges, options?: AlterOptions): Promise<void>;
  /**
   * Sets the number of replicas of each shard, from 1 to 9. It resolves once the cluster has
   * recorded that; `status()` shows how many replicas the shards have so far.
   */
  replicationFactor(factor: number, options?: AlterOptions): Promise<void>;
  /**
   * Splits shards until there are `count`, at most 1,024. It resolves once the cluster has recorded
   * that; `status()` shows the progress. It rejects if the cluster has more shards already, or if a
   * replica is unhealthy or lacks disk space or memory.
   */
  growShards(count: number, options?: CallOptions): Promise<void>;
  /** Turns splits by size, node count and load on or off. */
  autoSplit(enabled: boolean, options?: CallOptions): Promise<void>;
  /** Ends any growth, and turns automatic splits off. A split that has begun is completed. */
  stopSplits(options?: CallOptions): Promise<void>;
  /**
   * Removes what backups have reported, which ends the alerts for those that no longer run.
   * @param target that of one continuous backup, as `status()` shows it; by default all backups
   */
  forgetBackups(target?: string, options?: CallOptions): Promise<void>;
}

/** A setting that is left out stays as it is. */
export interface KeyspaceChanges {
  /** The time to live of values that are written without one; with `null` they do not expire. */
  readonly defaultTtlMs?: number | null | undefined;
  /** Replicas that must answer a read of a quorum keyspace; 1 to N. */
  readonly r?: number | "majority" | undefined;
  /** Replicas that must make a write durable in a quorum keyspace; 1 to N. */
  readonly w?: number | "majority" | undefined;
}

export interface AlterOptions extends CallOptions {
  /**
   * Accepts a lower replication factor or R, or another change after which reads can miss
   * acknowledged writes. @default false
   */
  readonly force?: boolean | undefined;
}

const CHANGES = { defaultTtlMs: true, r: true, w: true } as const;
const MAX_FACTOR = 9;
const MAX_SHARDS = 1024;

export function createAlterAdmin(caller: Caller): AlterAdmin {
  const setAutoSplit = async (enabled: boolean, stopGrowth: boolean, options?: CallOptions) => {
    await caller.call("setAutoSplit", { enabled, stopGrowth }, options);
  };
  return {
    async keyspace(name, changes, options) {
      if (typeof name !== "string" || name === "") {
        throw new TypeError("a keyspace name is required");
      }
      checkOptions(changes, CHANGES, "alter.keyspace()");
      const { defaultTtlMs: ttlMs, r, w } = changes ?? {};
      if (ttlMs === undefined && r === undefined && w === undefined) {
        throw new TypeError("alter.keyspace() needs defaultTtlMs, r or w");
      }
      const request = {
        name,
        defaultTtlMs:
          ttlMs === undefined ? undefined : checkOptional(ttlMs ?? undefined, "defaultTtlMs"),
        r: toCount(r, "r"),
        w: toCount(w, "w"),
        force: options?.force === true,
      };
      await caller.call("alterKeyspace", request, options);
    },
    async replicationFactor(factor, options) {
      if (factor === undefined) throw new TypeError("a replication factor is required");
      const replicationFactor = checkOptional(factor, "the replication factor", MAX_FACTOR);
      await caller.call(
        "setReplicationFactor",
        { replicationFactor, force: options?.force === true },
        options,
      );
    },
    async growShards(count, options) {
      if (count === undefined) throw new TypeError("a number of shards is required");
      const request = { count: checkOptional(count, "the number of shards", MAX_SHARDS) };
      await caller.call("growShards", request, options);
    },
    async autoSplit(enabled, options) {
      if (typeof enabled !== "boolean")
        throw new TypeError("alter.autoSplit() needs true or false");
      await setAutoSplit(enabled, false, options);
    },
    stopSplits: (options) => setAutoSplit(false, true, options),
    async forgetBackups(target, options) {
      if (target !== undefined && (typeof target !== "string" || target === ""))
        throw new TypeError("alter.forgetBackups() takes the target of a continuous backup");
      await caller.call("forgetBackups", { target: target ?? "" }, options);
    },
  };
}

function toCount(level: KeyspaceChanges["r"], name: "r" | "w"): number | undefined {
  if (level === undefined) return undefined;
  return level === "majority" ? 0 : checkCount(level, name);
}
