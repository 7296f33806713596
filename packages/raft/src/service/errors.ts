/** What a service refuses or reports. Callers test `code`, which is API; messages may change. */
import { isError } from "@titan/platform";
import type { ProposalOutcome } from "../host/errors.js";

export type RaftServiceErrorCode =
  /** `apply` threw, or produced a value that cannot be stored. The state is unchanged. */
  | "RAFT_SERVICE_REJECTED"
  /** The command is larger than `maxCommandBytes`. */
  | "RAFT_SERVICE_TOO_LARGE"
  /** Too many calls are waiting on this member; slow down. */
  | "RAFT_SERVICE_OVERLOADED"
  /** The call timed out; the message says what it was waiting for. */
  | "RAFT_SERVICE_TIMEOUT"
  /** The command's result is no longer available, or cannot be decoded. */
  | "RAFT_SERVICE_RESULT_LOST"
  /** The node cannot join or be removed; the message says why. */
  | "RAFT_SERVICE_MEMBERSHIP_REFUSED"
  /** This member has left or was removed. Its node ID cannot be used again. */
  | "RAFT_SERVICE_REMOVED"
  /** This member has stopped after a failure; see `cause`. */
  | "RAFT_SERVICE_FAILED"
  /** This member has been closed. */
  | "RAFT_SERVICE_CLOSED";

export interface RaftServiceErrorInit {
  readonly code: RaftServiceErrorCode;
  readonly message: string;
  readonly outcome?: ProposalOutcome;
}

export class RaftServiceError extends Error {
  override readonly name: string = "RaftServiceError";
  readonly code: RaftServiceErrorCode;
  /** Whether the call took effect. With `"unknown"` it may have, or may still, at most once. */
  readonly outcome: ProposalOutcome;

  constructor(init: RaftServiceErrorInit, options?: ErrorOptions) {
    super(init.message, options);
    this.code = init.code;
    this.outcome = init.outcome ?? "not-applied";
  }
}

/** Recognises a {@link RaftServiceError} by shape: two copies of the package may be installed. */
export function isRaftServiceError(value: unknown): value is RaftServiceError {
  return isError(value) && value.name === "RaftServiceError" && "code" in value;
}

export function membershipRefused(
  message: string,
  outcome: ProposalOutcome = "not-applied",
): RaftServiceError {
  return new RaftServiceError({ code: "RAFT_SERVICE_MEMBERSHIP_REFUSED", message, outcome });
}
