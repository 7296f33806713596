/** A shard's replica on this node, for those who route to it. */

import type { NodeStatus } from "@titan/raft";
import type { CallLimits } from "../model/call-limits.js";
import type { Entry, Revision, ScanEntry } from "../model/kv/requests.js";
import type { ShardMachine } from "./shard-machine.js";

export type Freshness =
  | { readonly type: "linearizable" }
  | {
      readonly type: "stale";
      /** The state must be provably no older than this. 0 means any age. */
      readonly maxStalenessMs: number;
      /** The state has to include this revision. 0: none in particular. */
      readonly atLeast: number;
    };

/** Keys of one keyspace in byte order. `afterFrom` excludes `from` itself. */
export interface ShardRange {
  readonly keyspace: number;
  readonly from: Uint8Array;
  readonly afterFrom: boolean;
  /** It is not included. Empty means the end of the keyspace. */
  readonly to: Uint8Array;
  readonly reverse: boolean;
}

export interface PageSize {
  readonly maxKeys: number;
  readonly maxBytes: number;
  readonly keysOnly: boolean;
  /** Leaves out the keys that a take holds. Needs feature level 2. */
  readonly freeOnly?: boolean;
}

export interface ShardPage {
  readonly entries: readonly ScanEntry[];
  /** Whether the range holds more behind the last entry. */
  readonly isMore: boolean;
  readonly nowMs: number;
  readonly shardRevision: Revision;
}

/** One change of one key, in the order of the shard's log. */
export interface ShardChange {
  readonly kind: "put" | "delete" | "expire";
  readonly keyspace: number;
  readonly key: Uint8Array;
  /** It is empty unless the change is a put. */
  readonly value: Uint8Array;
  readonly revision: Revision;
  readonly expiresAtMs: number | undefined;
  /** Set for a put whose large value has been overwritten and is not remembered. */
  readonly isValueGone?: true;
}

/** Changes with revisions above the one asked for, up to `progress` and none after. */
export type ShardHistory =
  | {
      readonly type: "changes";
      readonly changes: readonly ShardChange[];
      readonly progress: number;
    }
  /** Changes after `from` are not known any more; a watch can start from `oldest`. */
  | { readonly type: "compacted"; readonly oldest: number };

/** Figures for status, balancing and metrics. */
export interface ShardStatus {
  readonly shard: number;
  readonly role: "leader" | "follower" | "candidate" | "learner";
  readonly leader: number | undefined;
  readonly term: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly keys: number;
  readonly liveBytes: number;
  readonly deadBytes: number;
  readonly dataFiles: number;
  /** Node numbers, by the configuration that this replica has applied. */
  readonly voters: readonly number[];
  readonly votersOutgoing: readonly number[];
  readonly learners: readonly number[];
  /** How many entries each member is behind; only the leader knows. */
  readonly lag: ReadonlyMap<number, number>;
}

/**
 * All errors are `KvError`s with an outcome. `NOT_LEADER` has the leader's number, or "", in the
 * metadata `leader`.
 */
export interface ShardReplica {
  readonly shard: number;
  readonly isLeader: boolean;
  /** Number of the node that leads, as far as this replica knows. */
  readonly leader: number | undefined;
  /**
   * Replicates an encoded command at the leader, which stamps its time into `command`.
   * @returns the encoded result, whose refusals `decodeResult` throws
   */
  propose(command: Uint8Array, limits: CallLimits): Promise<Uint8Array>;
  /** Any replica can serve this; a follower asks the leader for the index to wait for. */
  read(
    keyspace: number,
    keys: readonly Uint8Array[],
    freshness: Freshness,
    limits: CallLimits,
  ): Promise<readonly ReadEntry[]>;
  /** Reads a page from one state of the shard. */
  scan(
    range: ShardRange,
    page: PageSize,
    freshness: Freshness,
    limits: CallLimits,
  ): Promise<ShardPage>;
  /**
   * Changes behind `from`, of all keyspaces; waits up to `waitMs` for one.
   * @param from a revision, all of whose changes the caller has; "now" for the state of the call
   */
  changes(from: number | "now", waitMs: number, limits: CallLimits): Promise<ShardHistory>;
  status(): ShardStatus;
}

/** A key with what it holds, as seen in one shard at `nowMs` of the shard's clock. */
export interface ReadEntry {
  readonly entry: Entry | undefined;
  readonly nowMs: number;
  /** The shard's revision up to which the answer is current. */
  readonly shardRevision: Revision;
}

export function shardStatus(
  shard: number,
  status: NodeStatus,
  machine: Pick<ShardMachine, "stats" | "ownRecords">,
): ShardStatus {
  // A failed store has no figures, but its replica still reports a status.
  const store = machine.stats();
  const { voters, votersOutgoing, learners } = status.config;
  return {
    shard,
    role: roleOf(status),
    leader: status.leader,
    term: status.term,
    commitIndex: status.commitIndex,
    appliedIndex: status.appliedIndex,
    keys: Math.max(0, (store?.keys ?? 0) - machine.ownRecords),
    liveBytes: store?.liveBytes ?? 0,
    deadBytes: store?.deadBytes ?? 0,
    dataFiles: store?.files.length ?? 0,
    voters,
    votersOutgoing,
    learners,
    lag: new Map(
      status.members.map(({ id, match }) => [id, Math.max(0, status.lastIndex - match)]),
    ),
  };
}

function roleOf({ id, role, config }: NodeStatus): ShardStatus["role"] {
  if (role === "leader") return "leader";
  if (config.learners.includes(id)) return "learner";
  return role === "follower" ? "follower" : "candidate";
}
