/**
 * Maps a failed attempt to its error code, its outcome, and whether a retry is safe and may help.
 *
 * A bare gRPC status may come from the server, from gRPC's library, or from a proxy that has passed
 * the request on. So a write counts as not applied only if the server says so in its ErrorInfo
 * (error.proto), or the transport knows that no server began it (`neverSent`).
 */

import { COUNTER_ADVICE } from "@titan/kv-common";
import type { ErrorReason, QuorumReason } from "@titan/proto";
import { Status } from "nice-grpc-common";
import { ClientError, type ClientErrorCode, type Outcome } from "../model/errors.js";
import { RpcFailure } from "../model/ports.js";
import { ANSWER_TOO_LARGE, BODY_TOO_LARGE, STREAM_RESET } from "./grpc-internals.js";

/** gRPC's status codes as plain numbers, which is how {@link RpcFailure} has them. */
export const STATUS: Readonly<Record<keyof typeof Status, number>> = Status;

/** The status with which a server sends each reason (error.proto). */
export const STATUS_OF_REASON: Readonly<Record<ErrorReason | QuorumReason, number>> = {
  KEY_EMPTY: STATUS.INVALID_ARGUMENT,
  KEY_TOO_LARGE: STATUS.INVALID_ARGUMENT,
  VALUE_TOO_LARGE: STATUS.INVALID_ARGUMENT,
  BATCH_TOO_LARGE: STATUS.INVALID_ARGUMENT,
  REQUEST_TOO_LARGE: STATUS.INVALID_ARGUMENT,
  FIELD_INVALID: STATUS.INVALID_ARGUMENT,
  KEYSPACE_UNKNOWN: STATUS.NOT_FOUND,
  NODE_UNKNOWN: STATUS.NOT_FOUND,
  KEYSPACE_EXISTS: STATUS.ALREADY_EXISTS,
  NODE_ID_IN_USE: STATUS.ALREADY_EXISTS,
  OVERLOADED: STATUS.RESOURCE_EXHAUSTED,
  DISK_FULL: STATUS.RESOURCE_EXHAUSTED,
  INDEX_FULL: STATUS.RESOURCE_EXHAUSTED,
  RESPONSE_TOO_LARGE: STATUS.RESOURCE_EXHAUSTED,
  WATCH_LAGGED: STATUS.RESOURCE_EXHAUSTED,
  CROSS_SHARD: STATUS.FAILED_PRECONDITION,
  NOT_A_COUNTER: STATUS.FAILED_PRECONDITION,
  SESSION_EXPIRED: STATUS.FAILED_PRECONDITION,
  ALREADY_ANSWERED: STATUS.FAILED_PRECONDITION,
  TOO_STALE: STATUS.FAILED_PRECONDITION,
  WRONG_CLUSTER: STATUS.FAILED_PRECONDITION,
  CLUSTER_STATE: STATUS.FAILED_PRECONDITION,
  NOT_IMPLEMENTED: STATUS.UNIMPLEMENTED,
  INTERNAL: STATUS.INTERNAL,
  STORE_FAILED: STATUS.UNAVAILABLE,
  NOT_SERVING: STATUS.UNAVAILABLE,
  NO_LEADER: STATUS.UNAVAILABLE,
  NOT_LEADER: STATUS.UNAVAILABLE,
  PEER_UNREACHABLE: STATUS.UNAVAILABLE,
  READ_FAILED: STATUS.UNAVAILABLE,
  CORRUPT: STATUS.DATA_LOSS,
  TIMED_OUT: STATUS.DEADLINE_EXCEEDED,
  NEEDS_CONSENSUS: STATUS.FAILED_PRECONDITION,
  NOT_QUORUM_KEYSPACE: STATUS.FAILED_PRECONDITION,
  TOO_MANY_SIBLINGS: STATUS.FAILED_PRECONDITION,
  QUORUM_UNAVAILABLE: STATUS.UNAVAILABLE,
  CONTEXT_INVALID: STATUS.INVALID_ARGUMENT,
};

const CODE_OF_STATUS: Readonly<Record<number, ClientErrorCode>> = {
  [STATUS.CANCELLED]: "CLIENT_UNAVAILABLE",
  [STATUS.INVALID_ARGUMENT]: "CLIENT_INVALID_ARGUMENT",
  [STATUS.DEADLINE_EXCEEDED]: "CLIENT_TIMEOUT",
  [STATUS.NOT_FOUND]: "CLIENT_NOT_FOUND",
  [STATUS.ALREADY_EXISTS]: "CLIENT_FAILED_PRECONDITION",
  [STATUS.PERMISSION_DENIED]: "CLIENT_PERMISSION_DENIED",
  [STATUS.RESOURCE_EXHAUSTED]: "CLIENT_RESOURCE_EXHAUSTED",
  [STATUS.FAILED_PRECONDITION]: "CLIENT_FAILED_PRECONDITION",
  [STATUS.ABORTED]: "CLIENT_UNAVAILABLE",
  [STATUS.OUT_OF_RANGE]: "CLIENT_INVALID_ARGUMENT",
  [STATUS.UNIMPLEMENTED]: "CLIENT_UNIMPLEMENTED",
  [STATUS.UNAVAILABLE]: "CLIENT_UNAVAILABLE",
  [STATUS.DATA_LOSS]: "CLIENT_DATA_LOSS",
  [STATUS.UNAUTHENTICATED]: "CLIENT_PERMISSION_DENIED",
};

/** What a call may do, which decides how its failures are treated. */
export interface RetryPolicy {
  /** Whether the call changes anything. */
  readonly writes: boolean;
  /** Whether the call may safely happen twice. */
  readonly retryUnknown: boolean;
  /** Whether two attempts may be in flight at once. @default false */
  readonly mayOverlap?: boolean;
  /** Whether a stale read goes to the leader of its key, instead of any node. @default false */
  readonly isForLeader?: boolean;
  /** Names a feature that the call belongs to, and that cannot work in a quorum keyspace. */
  readonly needsRaftFor?: string;
  /** Whether the node is asked to answer after the deadline instead of timing out. @default false */
  readonly answersLate?: boolean;
}

export interface Verdict {
  readonly code: ClientErrorCode;
  readonly outcome: Outcome;
  /** Whether trying again is safe and may help. */
  readonly retry: boolean;
  /** `"broken"` drops the connection and backs off; `"elsewhere"` only prefers another node. */
  readonly endpoint: "broken" | "elsewhere" | "fine";
}

export function classifyFailure(failure: RpcFailure, policy: RetryPolicy): Verdict {
  const code = codeOf(failure);
  const outcome = policy.writes ? outcomeOf(failure) : "not-applied";
  const safe = outcome === "not-applied" || policy.retryUnknown;
  const verdict = {
    code,
    outcome,
    retry: safe && isTemporary(failure),
    endpoint: endpointOf(failure),
  };
  // If the runtime has resent the request, only the copy was refused, and the first may have been
  // applied. A retry just replaces that copy, so it stays allowed.
  return policy.writes && failure.mayBeOfCopy ? { ...verdict, outcome: "unknown" } : verdict;
}

function codeOf(failure: RpcFailure): ClientErrorCode {
  const { info, status } = failure;
  if (info?.reason === "OVERLOADED" || info?.reason === "RATE_LIMITED") return "CLIENT_OVERLOADED";
  if (isStreamReset(failure)) return "CLIENT_UNAVAILABLE";
  if (isRequestTooLarge(failure) || isCutByProxy(failure)) return "CLIENT_INVALID_ARGUMENT";
  // A newer server may send a reason that this version does not know. Then its status decides.
  const known = info && (STATUS_OF_REASON[info.reason as ErrorReason] as number | undefined);
  return CODE_OF_STATUS[known ?? status] ?? "CLIENT_INTERNAL";
}

export function outcomeOf({ info, neverSent }: RpcFailure): Outcome {
  const isRefused = neverSent || info?.metadata["outcome"] === "not-applied";
  return isRefused ? "not-applied" : "unknown";
}

/** Whether the same call may well succeed a moment later, here or elsewhere. */
function isTemporary(failure: RpcFailure): boolean {
  const { info, status } = failure;
  // The server's own bound on the time of a call may be shorter than the caller's.
  if (status === STATUS.DEADLINE_EXCEEDED) return true;
  if (info?.reason === "RATE_LIMITED") return true;
  if (info !== undefined) return status === STATUS.UNAVAILABLE || info.reason === "OVERLOADED";
  return (
    status === STATUS.UNAVAILABLE ||
    status === STATUS.CANCELLED ||
    status === STATUS.ABORTED ||
    isStreamReset(failure)
  );
}

function endpointOf(failure: RpcFailure): Verdict["endpoint"] {
  const { info, status } = failure;
  if (info === undefined) {
    const cut = status === STATUS.UNAVAILABLE || isStreamReset(failure);
    return cut ? "broken" : "fine";
  }
  if (info.reason === "STORE_FAILED" || info.reason === "NOT_SERVING") return "broken";
  // A node that finds no leader in time may be cut off from the others.
  const mayBeCutOff = status === STATUS.UNAVAILABLE || status === STATUS.DEADLINE_EXCEEDED;
  return mayBeCutOff ? "elsewhere" : "fine";
}

function isStreamReset({ info, status, message }: RpcFailure): boolean {
  return info === undefined && status === STATUS.INTERNAL && STREAM_RESET.test(message);
}

function isBareExhaustion({ info, status }: RpcFailure): boolean {
  return info === undefined && status === STATUS.RESOURCE_EXHAUSTED;
}

/** Whether the request is over this side's limit. The server's limit comes with a reason. */
function isRequestTooLarge(failure: RpcFailure): boolean {
  return isBareExhaustion(failure) && failure.neverSent;
}

/** Adds advice where gRPC's message only says what is wrong. */
function adviceOn(failure: RpcFailure): string {
  if (failure.info?.reason === "NOT_A_COUNTER") return COUNTER_ADVICE;
  if (isRequestTooLarge(failure)) return "; send a smaller request, or raise maxMessageBytes";
  if (isBareExhaustion(failure) && ANSWER_TOO_LARGE.test(failure.message)) {
    return "; the response is too large: request less data, or raise maxMessageBytes";
  }
  if (failure.status === STATUS.UNIMPLEMENTED && failure.info === undefined && failure.neverSent) {
    return "; upgrade the node";
  }
  if (!isCutByProxy(failure)) return "";
  return "; a proxy rejected the request as too large: raise its limit";
}

function isCutByProxy({ info, message }: RpcFailure): boolean {
  return info === undefined && BODY_TOO_LARGE.test(message);
}

export function toClientError(
  failure: RpcFailure,
  verdict: Verdict,
  where: { readonly endpoint: string; readonly attempts: number },
): ClientError {
  return new ClientError({
    code: verdict.code,
    outcome: verdict.outcome,
    message: `${where.endpoint}: ${failure.message}${adviceOn(failure)}`,
    reason: failure.info?.reason,
    metadata: failure.info?.metadata,
    retryAfterMs: failure.retryAfterMs,
    endpoint: where.endpoint,
    attempts: where.attempts,
    cause: failure,
  });
}

/** Makes the failure of a call whose connection or stream broke. */
export function connectionLost(message: string, neverSent = false, cause?: unknown): RpcFailure {
  const init = { status: STATUS.UNAVAILABLE, message, info: undefined, retryAfterMs: undefined };
  return new RpcFailure({ ...init, neverSent }, cause === undefined ? undefined : { cause });
}
