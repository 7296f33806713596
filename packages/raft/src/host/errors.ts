/** What a host refuses or reports. Callers test `code`, which is API; messages may change. */
import { isError, reasonOf } from "@titan/platform";
import { isRaftError } from "../core/errors.js";
import { isRaftWalError, type RaftWalErrorCode } from "../wal/errors.js";

export type RaftHostErrorCode =
  /** The host, or the group, has been closed or removed. */
  | "RAFT_HOST_CLOSED"
  /** No such group on this host. */
  | "RAFT_HOST_UNKNOWN_GROUP"
  /** The group is open already. */
  | "RAFT_HOST_GROUP_OPEN"
  /** The group has stopped on this host; see `cause`. Other groups continue. */
  | "RAFT_HOST_GROUP_FAILED"
  /** The shared log failed and all groups have stopped. Restart the process. */
  | "RAFT_HOST_LOG_FAILED"
  /** Too many proposals or reads are waiting, or the log lacks index room or a file descriptor. */
  | "RAFT_HOST_OVERLOADED"
  /** The log's disk is short of space. Reads still work. */
  | "RAFT_HOST_NO_SPACE"
  /** The call timed out. */
  | "RAFT_HOST_TIMEOUT"
  /** Another leader's entry was committed in the place of the proposed one. */
  | "RAFT_HOST_SUPERSEDED"
  /** A snapshot replaced the log around the proposal, so its outcome is unknown here. */
  | "RAFT_HOST_LOST_SIGHT"
  /** The session has ended. An earlier attempt at the request may have been applied. */
  | "RAFT_HOST_SESSION_EXPIRED"
  /** The session has too many unacknowledged results. */
  | "RAFT_HOST_SESSION_FULL"
  /** The client has acknowledged this request's result, so it was discarded. */
  | "RAFT_HOST_ALREADY_ANSWERED"
  /** The request was already applied, but its result is no longer available. */
  | "RAFT_HOST_ANSWER_LOST"
  /**
   * State machine and log do not match: the files of one were lost, or belong to another member.
   * Remove this member from the group and add a new one, with a node id never used before.
   */
  | "RAFT_HOST_STATE_MISMATCH"
  /**
   * This member has less than it acknowledged: its disk was lost, or restored from an older copy.
   * Remove it from the group and add a new one, with a node id never used before.
   */
  | "RAFT_HOST_STATE_LOST"
  /** This member and its peers belong to separately founded groups, or have committed
   *  different entries, so it has stopped. */
  | "RAFT_HOST_OTHER_HISTORY"
  /** Two settings contradict each other; the message names both and their values. */
  | "RAFT_HOST_SETTINGS_CONFLICT"
  /** The snapshot that the log names is missing or damaged. */
  | "RAFT_HOST_SNAPSHOT_DAMAGED"
  /** The files of snapshots could not be listed, read or written; `cause` says why. */
  | "RAFT_HOST_FILES_FAILED"
  /** The state machine failed, or this release cannot read a committed entry. */
  | "RAFT_HOST_APPLY_FAILED";

/**
 * The outcome of a proposal. With `"unknown"` it may have been applied, or may still be, so only an
 * idempotent proposal may be retried.
 */
export type ProposalOutcome = "applied" | "not-applied" | "unknown";

export interface RaftHostErrorInit {
  readonly code: RaftHostErrorCode;
  readonly message: string;
  readonly outcome?: ProposalOutcome;
}

export class RaftHostError extends Error {
  override readonly name: string = "RaftHostError";
  readonly code: RaftHostErrorCode;
  readonly outcome: ProposalOutcome;
  /** Only a `RaftError` names a leader. Declared so that `error.leader` compiles for both. */
  declare readonly leader?: undefined;

  constructor(init: RaftHostErrorInit, options?: ErrorOptions) {
    super(init.message, options);
    this.code = init.code;
    this.outcome = init.outcome ?? "not-applied";
  }
}

/** Recognises a {@link RaftHostError} by shape: two copies of the package may be installed. */
export function isRaftHostError(value: unknown): value is RaftHostError {
  return isError(value) && value.name === "RaftHostError" && "code" in value;
}

/** Maps the log's temporary failures to the host's error codes. */
const SHORTAGES: ReadonlyMap<RaftWalErrorCode, RaftHostErrorCode> = new Map([
  ["RAFT_WAL_DISK_FULL", "RAFT_HOST_NO_SPACE"],
  ["RAFT_WAL_TOO_MANY_FILES", "RAFT_HOST_OVERLOADED"],
  ["RAFT_WAL_INDEX_FULL", "RAFT_HOST_OVERLOADED"],
  ["RAFT_WAL_BACKLOG_FULL", "RAFT_HOST_OVERLOADED"],
] as const);

/** Waits for `work` on the log, and turns its failure into a `RaftHostError`. */
export function onLog<Result>(work: Promise<Result>): Promise<Result> {
  return work.catch((error: unknown) => {
    if (isTyped(error)) throw error;
    const isOfWal = isRaftWalError(error);
    const code = (isOfWal ? SHORTAGES.get(error.code) : undefined) ?? "RAFT_HOST_LOG_FAILED";
    const outcome = isOfWal ? error.outcome : "unknown";
    const message = `log operation failed: ${reasonOf(error)}`;
    throw new RaftHostError({ code, outcome, message }, { cause: error });
  });
}

/** Waits for `work` on snapshot files, and turns its failure into a `RaftHostError`. */
export function onFiles<Result>(work: Promise<Result>): Promise<Result> {
  return work.catch((error: unknown) => {
    if (isTyped(error)) throw error;
    const message = `snapshot file operation failed: ${reasonOf(error)}`;
    throw new RaftHostError({ code: "RAFT_HOST_FILES_FAILED", message }, { cause: error });
  });
}

/** Waits for `work` of a state machine, and turns its failure into a `RaftHostError`. */
export async function onMachine<Result>(work: () => Promise<Result>): Promise<Result> {
  try {
    return await work();
  } catch (error) {
    if (isTyped(error)) throw error;
    throw applyFailed(`state machine failed: ${reasonOf(error)}`, { cause: error });
  }
}

export function applyFailed(message: string, options?: ErrorOptions): RaftHostError {
  return new RaftHostError(
    { code: "RAFT_HOST_APPLY_FAILED", outcome: "unknown", message },
    options,
  );
}

export function snapshotDamaged(message: string, options?: ErrorOptions): RaftHostError {
  return new RaftHostError({ code: "RAFT_HOST_SNAPSHOT_DAMAGED", message }, options);
}

function isTyped(error: unknown): boolean {
  return isRaftHostError(error) || isRaftError(error);
}

const REPLACE =
  "remove this node from the group and add a new one, with a node id never used before" +
  " (@titan/raft/docs/raft/operations.md)";

/** Causes of a group's failure whose code callers get instead of `RAFT_HOST_GROUP_FAILED`. */
const KEPT_CODES: ReadonlySet<RaftHostErrorCode> = new Set([
  "RAFT_HOST_LOG_FAILED",
  "RAFT_HOST_OTHER_HISTORY",
] as const);

export function toGroupFailure(group: number, cause: unknown): RaftHostError {
  const stopped = `group ${group} has stopped: ${reasonOf(cause)}`;
  if (isRaftError(cause) && cause.reason === "acknowledged-lost") {
    const message = `${stopped}; ${REPLACE}`;
    return new RaftHostError({ code: "RAFT_HOST_STATE_LOST", message }, { cause });
  }
  const isKept = isRaftHostError(cause) && KEPT_CODES.has(cause.code);
  const code = isKept ? cause.code : "RAFT_HOST_GROUP_FAILED";
  return new RaftHostError({ code, message: stopped }, { cause });
}
