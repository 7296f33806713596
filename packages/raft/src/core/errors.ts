/** The error class of the core. Callers test `code`, which is API; messages may change. */

/** Why something was refused or stopped. */
export type RaftErrorCode =
  /** No leader is known in this term; try again after an election. */
  | "RAFT_NO_LEADER"
  /** This node is not the leader; `leader` identifies the leader, if known. */
  | "RAFT_NOT_LEADER"
  /** This leader has been removed from the configuration and takes no more proposals. */
  | "RAFT_REMOVED"
  /** Leadership is being handed over; try the new leader in at most one election timeout. */
  | "RAFT_TRANSFER_IN_PROGRESS"
  /** Uncommitted entries already fill `maxUncommittedBytes`; slow down. */
  | "RAFT_BACKLOG_FULL"
  /** One proposal is larger than `maxEntryBytes`. */
  | "RAFT_ENTRY_TOO_LARGE"
  /** The number of pending reads has reached `maxPendingReads`. */
  | "RAFT_READ_BACKLOG_FULL"
  /** The configuration change cannot follow the current configuration; `reason` says why. */
  | "RAFT_CONFIG_CHANGE_REFUSED"
  /** Bytes that do not decode to a configuration change. */
  | "RAFT_CONFIG_CHANGE_MALFORMED"
  /** A response from a node that is not in the configuration. */
  | "RAFT_PEER_NOT_FOUND"
  /** A malformed or misaddressed message was dropped. */
  | "RAFT_BAD_MESSAGE"
  /** Forgetting the leader would break lease reads. */
  | "RAFT_LEASE_READS"
  /** The entries asked for have been compacted away; a snapshot covers them. */
  | "RAFT_LOG_COMPACTED"
  /** The entries asked for are beyond the end of the log. */
  | "RAFT_LOG_UNAVAILABLE"
  /** The stored state is inconsistent. This group must stop; others can continue. */
  | "RAFT_INVARIANT";

/** Why a configuration change was refused. */
export type ConfigChangeReason =
  /** An earlier change may not have been applied yet. */
  | "change-pending"
  /** The leader has not yet committed an entry of its own term. */
  | "no-commit-in-term"
  /** A learner to be promoted has not caught up; as a voter it would only hold up commits. */
  | "learner-behind"
  /** The leader's host is not connected to a majority of the resulting voters. */
  | "no-majority"
  /** The configuration is not the one the caller expected. */
  | "config-moved"
  /** The configuration is joint already, and must be left first. */
  | "already-joint"
  /** A simple change cannot be made while joint. */
  | "joint-active"
  /** There is no joint configuration to leave. */
  | "not-joint"
  /** A group without voters cannot enter a joint configuration. */
  | "no-voters"
  /** The change would leave no voter. */
  | "all-voters-removed"
  /** More than one voter differs: that needs a joint configuration. */
  | "multiple-voters"
  /** The stored configuration is inconsistent. */
  | "inconsistent";

/** Which invariant is broken, where a host can say what to do about it. */
export type InvariantReason =
  /** The leader knows of entries that this node acknowledged and does not have. */
  "acknowledged-lost";

export interface RaftErrorInit {
  readonly code: RaftErrorCode;
  readonly message: string;
  readonly reason?: ConfigChangeReason | InvariantReason;
  /** Who leads, as far as this node knows. */
  readonly leader?: number;
}

/** A refusal by the core. A refused call has changed nothing, so its outcome is "not-applied". */
export class RaftError extends Error {
  override readonly name: string = "RaftError";
  readonly code: RaftErrorCode;
  /** Whether the refused write can still take effect. Refusals never do. */
  readonly outcome = "not-applied" as const;
  readonly reason: ConfigChangeReason | InvariantReason | undefined;
  readonly leader: number | undefined;

  constructor(init: RaftErrorInit, options?: ErrorOptions) {
    super(init.message, options);
    this.code = init.code;
    this.reason = init.reason;
    this.leader = init.leader;
  }
}

/** Recognises a {@link RaftError} by shape: two copies of the package may be installed. */
export function isRaftError(value: unknown): value is RaftError {
  const { name, code } = (value ?? {}) as Partial<RaftError>;
  return name === "RaftError" && code !== undefined;
}

/**
 * Throws `RAFT_INVARIANT` unless `holds`. That stops the group, since continuing would spread the
 * damage. The message is built only on failure.
 */
export function invariant(
  holds: boolean,
  describe: () => string,
  reason?: InvariantReason,
): asserts holds {
  if (holds) return;
  const why = reason === undefined ? {} : { reason };
  throw new RaftError({ code: "RAFT_INVARIANT", message: describe(), ...why });
}
