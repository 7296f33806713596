/** A shard's replica on this node, for those who route to it. */

import type { NodeStatus } from "@titan/raft";
import type { CallLimits } from "../call-limits.js";
import type { Entry, Revision, ScanEntry } from "../kv/requests.js";
import type { ShardMachine } from "./shard-machine.js";

/** How fresh a read has to be. */
export type Freshness =
  | { readonly type: "linearizable" }
  | {
      readonly type: "stale";
      /** 0: any age. Otherwise the state must be provably no older than this, or the read is refused. */
      readonly maxStalenessMs: number;
      /** The state has to include this revision. 0: none in particular. */
      readonly atLeast: number;
    };

/** Keys of one keyspace in byte order; see `EngineRange`. */
export interface ShardRange {
  readonly keyspace: number;
  readonly from: Uint8Array;
  readonly afterFrom: boolean;
  /** Not included. Empty: to the end of the keyspace. */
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
  /** Of a put; empty otherwise. */
  readonly value: Uint8Array;
  readonly revision: Revision;
  readonly expiresAtMs: number | undefined;
  /** Of a put with a large value that has been overwritten since, and is not remembered. */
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
  /** Node numbers; as applied on this replica. */
  readonly voters: readonly number[];
  readonly votersOutgoing: readonly number[];
  readonly learners: readonly number[];
  /** At the leader: entries that each member is behind. */
  readonly lag: ReadonlyMap<number, number>;
}

/**
 * Errors are `KvError`s with an outcome. `NOT_LEADER` (metadata `leader`: the leader's node number, or "") when
 * the call has to be made elsewhere; `NO_LEADER`, `TIMED_OUT`, `OVERLOADED`, `TOO_STALE`, `DISK_FULL`, …
 */
export interface ShardReplica {
  readonly shard: number;
  readonly isLeader: boolean;
  /** Number of the node that leads, as far as this replica knows. */
  readonly leader: number | undefined;
  /**
   * Replicates a command, encoded by `encodeCommand`; the leader stamps its time. To be called at the leader.
   * @param command this call's from now on
   * @returns the encoded `ShardResult`; `decodeResult` throws its refusals
   */
  propose(command: Uint8Array, limits: CallLimits): Promise<Uint8Array>;
  /** Any replica serves; a follower asks the leader how far it has to be. */
  read(
    keyspace: number,
    keys: readonly Uint8Array[],
    freshness: Freshness,
    limits: CallLimits,
  ): Promise<readonly ReadEntry[]>;
  /** A page of at most `maxKeys` entries, ended when `maxBytes` are reached. From one state of the shard. */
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

/** What there is to see of a shard's replica. */
export function shardStatus(
  shard: number,
  status: NodeStatus,
  machine: Pick<ShardMachine, "stats" | "ownRecords">,
): ShardStatus {
  // A replica that has failed still says so.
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
