/**
 * Translates the errors of Raft and of the store into `KvError`s, and builds a replica's own errors.
 */

import { posixCode, reasonOf } from "@titan/platform";
import { isRaftError, isRaftHostError, type ProposalOutcome, type RaftGroup } from "@titan/raft";
import { type Meaning, OUT_OF_DESCRIPTORS, toKvError } from "../model/kv/engine-failure.js";
import { fromStoreKey } from "../model/kv/keyspace.js";
import { KvError, type KvErrorCode, type Outcome } from "../model/kv/kv-error.js";
import { NodeError } from "../model/node-error.js";

const NOT_LEADER: Meaning = ["NOT_LEADER", "another node is, or is becoming, the shard's leader"];
const NO_LEADER: Meaning = ["NO_LEADER", "the shard has no leader at the moment"];
const OVERLOADED: Meaning = ["OVERLOADED", "the shard is overloaded; the request was not applied"];
const FAILED: Meaning = ["STORE_FAILED", "the shard has stopped on this node; see the node's log"];
const CLOSED: Meaning = ["NOT_SERVING", "the shard's replica on this node is closed"];
const LOST_SIGHT: Meaning = ["NOT_LEADER", "the node lost leadership before the outcome was known"];

const MEANINGS: Readonly<Record<string, Meaning>> = {
  RAFT_NOT_LEADER: NOT_LEADER,
  RAFT_NO_LEADER: NO_LEADER,
  RAFT_TRANSFER_IN_PROGRESS: NOT_LEADER,
  RAFT_REMOVED: NOT_LEADER,
  RAFT_BACKLOG_FULL: OVERLOADED,
  RAFT_READ_BACKLOG_FULL: OVERLOADED,
  RAFT_ENTRY_TOO_LARGE: ["BATCH_TOO_LARGE", "the write exceeds the maximum size of a log entry"],
  RAFT_HOST_OVERLOADED: OVERLOADED,
  RAFT_HOST_NO_SPACE: [
    "DISK_FULL",
    "no space is left on the node's disk: free disk space; reads that need no new snapshot still work",
  ],
  RAFT_HOST_SUPERSEDED: NOT_LEADER,
  RAFT_HOST_LOST_SIGHT: LOST_SIGHT,
  RAFT_HOST_TIMEOUT: ["TIMED_OUT", "the shard did not respond before the deadline"],
  RAFT_HOST_GROUP_FAILED: FAILED,
  RAFT_HOST_LOG_FAILED: FAILED,
  RAFT_HOST_OTHER_HISTORY: FAILED,
  RAFT_HOST_STATE_LOST: FAILED,
  RAFT_HOST_CLOSED: CLOSED,
  RAFT_HOST_UNKNOWN_GROUP: CLOSED,
};

/**
 * Translates the errors of Raft and the store, and returns others as they are.
 * @param leader who leads, as far as this node knows now
 */
export function toShardError(error: unknown, leader: number | undefined): unknown {
  if (!isRaftError(error) && !isRaftHostError(error)) return toKvError(error) ?? error;
  const lacksDescriptors =
    error.code === "RAFT_HOST_OVERLOADED" && posixCode(error.cause) === "RAFT_WAL_TOO_MANY_FILES";
  const meaning = lacksDescriptors ? OUT_OF_DESCRIPTORS : MEANINGS[error.code];
  if (meaning === undefined) return error;
  const [code, message] = meaning;
  const named = (isRaftError(error) ? error.leader : undefined) ?? leader;
  const metadata =
    code === "NOT_LEADER" ? { leader: named === undefined ? "" : String(named) } : {};
  return new KvError(
    { code, message, metadata, outcome: toOutcome(error.outcome) },
    { cause: error },
  );
}

export function notLeader(leader: number | undefined): KvError {
  if (leader === undefined) return new KvError({ code: "NO_LEADER", message: NO_LEADER[1] });
  const metadata = { leader: String(leader) };
  return new KvError({ code: "NOT_LEADER", message: NOT_LEADER[1], metadata });
}

function toOutcome(outcome: ProposalOutcome): Outcome {
  return outcome === "not-applied" ? "not-applied" : "unknown";
}

export function memoryFull(): KvError {
  const message =
    "a node that hosts this shard has reached its key memory limit (--max-key-memory): " +
    "delete keys, add nodes or use --index disk; existing keys can still be written";
  return new KvError({ code: "INDEX_FULL", message });
}

/** @param home the shard that decides the transaction, if it is known */
export function lockTimeout(home?: number): KvError {
  const advice = home === undefined ? "" : `shard ${home}, which decides it, may lack a majority: `;
  const message =
    "a transaction kept a key locked until the deadline; " +
    `if this persists, ${advice}run titan doctor`;
  return new KvError({ code: "TIMED_OUT", message, metadata: { locked: "true" } });
}

export function isLockTimeout(error: unknown): boolean {
  return error instanceof KvError && error.metadata["locked"] === "true";
}

/**
 * The error for a request that was routed by another shard layout, or that arrived during a split.
 * @param generation the version of this replica's layout, which may equal the request's during a split
 */
export function wrongShard(generation: number): KvError {
  const message = "the shard is being split, or the request was routed by another cluster map";
  const metadata = { generation: String(generation) };
  return new KvError({ code: "WRONG_SHARD", message, metadata });
}

export function isWrongShard(error: unknown): error is KvError & { readonly code: "WRONG_SHARD" } {
  return error instanceof KvError && error.code === "WRONG_SHARD";
}

export function tooShort(): KvError {
  return new KvError({ code: "FIELD_INVALID", message: "command: shorter than its header" });
}

export function unreadable({ message }: Error): KvError {
  return new KvError({ code: "FIELD_INVALID", message: `command: cannot be read: ${message}` });
}

export function forkedReplica(): KvError {
  const message = "the shard has a forked history on this node; run titan doctor";
  return new KvError({ code: "STORE_FAILED", message });
}

export function damageOf(group: RaftGroup): KvError | undefined {
  if (group.state !== "failed") return undefined;
  const cause = group.failure?.cause;
  const isUnknownCommand = cause instanceof NodeError && cause.code === "NODE_DATA_NEWER";
  const message = isUnknownCommand ? `the shard has stopped, because ${cause.message}` : FAILED[1];
  return new KvError({ code: FAILED[0], message });
}

/**
 * Throws if the replica has stopped or lost its state, so that the router can ask others at once.
 */
export function assertRunning(group: RaftGroup, loss: KvError | undefined): void {
  const reason = loss ?? damageOf(group);
  if (reason !== undefined) throw reason;
}

export function lostAnswer(cause: unknown): KvError {
  const message = "the node lost the shard's state before it could respond";
  return new KvError({ code: "STORE_FAILED", message, outcome: "unknown" }, { cause });
}

/** These codes concern one replica's disk, so another replica may still answer. */
const DAMAGE: ReadonlySet<KvErrorCode> = new Set(["CORRUPT", "READ_FAILED"]);
const MAX_SHOWN_KEY_LENGTH = 64;

/** The error for every read of a replica whose store has lost data that its commands need. */
export function lostStore(cause: unknown): KvError {
  const words = reasonOf(cause);
  const message = `this replica cannot recover from its data on disk and will be replaced: ${words}`;
  return new KvError({ code: "CORRUPT", message }, { cause });
}

/** Whether the error concerns only this replica's disk, so that another replica may succeed. */
export function isDamage(error: unknown): error is KvError {
  return error instanceof KvError && DAMAGE.has(error.code);
}

/** Adds the key to an error about damage, and returns other errors as they are. */
export function namingKey(error: unknown, storeKey: Uint8Array): unknown {
  const damage = toKvError(error);
  if (!isDamage(damage)) return error;
  const key = Buffer.from(fromStoreKey(storeKey));
  const text = JSON.stringify(key.toString("utf8").slice(0, MAX_SHOWN_KEY_LENGTH));
  const { code, outcome, metadata } = damage;
  return new KvError(
    {
      code,
      outcome,
      message: `the value of the key ${text} cannot be read: ${damage.message}`,
      metadata: { ...metadata, key: key.toString("base64") },
    },
    { cause: error },
  );
}
