/**
 * What a failed call means: which code, whether a write happened, and whether trying again is safe and may
 * help. The server's ErrorInfo decides where there is one (error.proto).
 *
 * A bare gRPC status does not say who made it: the server, gRPC's library there or here, or a proxy that has passed the
 * request on and dislikes the answer. So a write counts as not applied in two cases only: the server says so in its
 * ErrorInfo, or the transport knows that no server has begun with it ({@link RpcFailure.neverSent}).
 */
import type { ErrorReason } from "@titan/proto";
import { ClientError, type ClientErrorCode, type Outcome } from "./errors.js";
import type { RpcFailure } from "./ports.js";

/** gRPC status codes that matter here (gRPC core, statuscodes.md). */
const STATUS = {
  CANCELLED: 1,
  INVALID_ARGUMENT: 3,
  DEADLINE_EXCEEDED: 4,
  NOT_FOUND: 5,
  ALREADY_EXISTS: 6,
  PERMISSION_DENIED: 7,
  RESOURCE_EXHAUSTED: 8,
  FAILED_PRECONDITION: 9,
  ABORTED: 10,
  OUT_OF_RANGE: 11,
  UNIMPLEMENTED: 12,
  INTERNAL: 13,
  UNAVAILABLE: 14,
  DATA_LOSS: 15,
  UNAUTHENTICATED: 16,
} as const;

const CODE_OF_REASON: Readonly<Record<ErrorReason | "RATE_LIMITED", ClientErrorCode>> = {
  KEY_EMPTY: "CLIENT_INVALID_ARGUMENT",
  KEY_TOO_LARGE: "CLIENT_INVALID_ARGUMENT",
  VALUE_TOO_LARGE: "CLIENT_INVALID_ARGUMENT",
  BATCH_TOO_LARGE: "CLIENT_INVALID_ARGUMENT",
  FIELD_INVALID: "CLIENT_INVALID_ARGUMENT",
  KEYSPACE_UNKNOWN: "CLIENT_NOT_FOUND",
  CROSS_SHARD: "CLIENT_FAILED_PRECONDITION",
  NOT_A_COUNTER: "CLIENT_FAILED_PRECONDITION",
  OVERLOADED: "CLIENT_OVERLOADED",
  RATE_LIMITED: "CLIENT_OVERLOADED",
  DISK_FULL: "CLIENT_RESOURCE_EXHAUSTED",
  STORE_FAILED: "CLIENT_UNAVAILABLE",
  CORRUPT: "CLIENT_DATA_LOSS",
  NOT_SERVING: "CLIENT_UNAVAILABLE",
  NOT_IMPLEMENTED: "CLIENT_UNIMPLEMENTED",
  SESSION_EXPIRED: "CLIENT_FAILED_PRECONDITION",
  NO_LEADER: "CLIENT_UNAVAILABLE",
  NOT_LEADER: "CLIENT_UNAVAILABLE",
  TOO_STALE: "CLIENT_FAILED_PRECONDITION",
  INTERNAL: "CLIENT_INTERNAL",
  RESPONSE_TOO_LARGE: "CLIENT_RESOURCE_EXHAUSTED",
  REQUEST_TOO_LARGE: "CLIENT_INVALID_ARGUMENT",
  INDEX_FULL: "CLIENT_RESOURCE_EXHAUSTED",
  READ_FAILED: "CLIENT_UNAVAILABLE",
  TIMED_OUT: "CLIENT_TIMEOUT",
  PEER_UNREACHABLE: "CLIENT_UNAVAILABLE",
  WATCH_LAGGED: "CLIENT_RESOURCE_EXHAUSTED",
  ALREADY_ANSWERED: "CLIENT_FAILED_PRECONDITION",
  KEYSPACE_EXISTS: "CLIENT_FAILED_PRECONDITION",
  NODE_ID_IN_USE: "CLIENT_FAILED_PRECONDITION",
  NODE_UNKNOWN: "CLIENT_NOT_FOUND",
  WRONG_CLUSTER: "CLIENT_FAILED_PRECONDITION",
  CLUSTER_STATE: "CLIENT_FAILED_PRECONDITION",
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

/** What a call may do, for judging its failures. */
export interface CallNature {
  /** Whether it changes anything. */
  readonly writes: boolean;
  /** Whether the caller accepts that it happens twice. */
  readonly retryUnknown: boolean;
  /** Whether two tries may be under way at once. @default false */
  readonly mayOverlap?: boolean;
}

/** How a failure is to be treated. */
export interface Verdict {
  readonly code: ClientErrorCode;
  readonly outcome: Outcome;
  /** Whether trying again is safe and may help. */
  readonly retry: boolean;
  /**
   * What it says of the endpoint: `"broken"`: drop the connection and leave it alone for a while.
   * `"elsewhere"`: it works, but another may do better. `"fine"`: keep using it.
   */
  readonly endpoint: "broken" | "elsewhere" | "fine";
}

/** Judges `failure` of a call of this nature. */
export function judge(failure: RpcFailure, nature: CallNature): Verdict {
  const code = codeOf(failure);
  const outcome = nature.writes ? outcomeOf(failure) : "not-applied";
  const safe = outcome === "not-applied" || nature.retryUnknown;
  return { code, outcome, retry: safe && isPassing(failure), endpoint: endpointOf(failure) };
}

function codeOf(failure: RpcFailure): ClientErrorCode {
  const { info, status } = failure;
  // A newer server may know reasons that this version does not: then the status decides.
  const known = CODE_OF_REASON as Readonly<Record<string, ClientErrorCode | undefined>>;
  const byReason = info === undefined ? undefined : known[info.reason];
  if (byReason !== undefined) return byReason;
  if (isStreamReset(failure)) return "CLIENT_UNAVAILABLE";
  if (isRequestTooLarge(failure) || isCutByProxy(failure)) return "CLIENT_INVALID_ARGUMENT";
  return CODE_OF_STATUS[status] ?? "CLIENT_INTERNAL";
}

function outcomeOf({ info, neverSent }: RpcFailure): Outcome {
  const isRefused = neverSent || info?.metadata["outcome"] === "not-applied";
  return isRefused ? "not-applied" : "unknown";
}

/** Whether the same call may well succeed a moment later, here or elsewhere. */
function isPassing(failure: RpcFailure): boolean {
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

/** grpc-js reports a stream that the other side's HTTP/2 reset as INTERNAL with these words. */
function isStreamReset({ info, status, message }: Pick<RpcFailure, "info" | "status" | "message">) {
  return info === undefined && status === STATUS.INTERNAL && message.includes("RST_STREAM");
}

function isBareExhaustion({ info, status }: RpcFailure): boolean {
  return info === undefined && status === STATUS.RESOURCE_EXHAUSTED;
}

/** The request is over the limit of this side. One over the server's is told with its reason. */
function isRequestTooLarge(failure: RpcFailure): boolean {
  return isBareExhaustion(failure) && failure.neverSent;
}

/** What grpc-js says of an answer that is over the limit of this side. */
const ANSWER_TOO_LARGE = /^Received message .*larger than/;
/** What grpc-js makes of the answer of a proxy that takes no more bytes (RFC 9110, 413). */
const BODY_TOO_LARGE = /HTTP status code 413/;

/** What to do where gRPC's own words only say what is wrong. */
function adviceOn(failure: RpcFailure): string {
  if (isRequestTooLarge(failure)) return "; send less at once, or raise maxMessageBytes";
  if (isBareExhaustion(failure) && ANSWER_TOO_LARGE.test(failure.message)) {
    return "; the answer is too large: ask for less at once, or raise maxMessageBytes";
  }
  if (!isCutByProxy(failure)) return "";
  return "; a proxy on the way takes no request of this size: raise its limit";
}

function isCutByProxy({ info, message }: RpcFailure): boolean {
  return info === undefined && BODY_TOO_LARGE.test(message);
}

/** The error that the caller sees of `failure`. */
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
