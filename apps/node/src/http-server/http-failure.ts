/** Failures as HTTP statuses with a JSON body. */

import { CallError, type FailureStatus, type StatusName } from "../calls/rpc/rpc-error.js";
import type { Outcome } from "../model/kv/kv-error.js";

/** A failure of a call, or one of the reasons that only HTTP has. */
export interface HttpFailure extends Omit<FailureStatus, "reason"> {
  readonly reason: FailureStatus["reason"] | keyof typeof HTTP_REASONS;
}

/** The reasons that only HTTP has, each with its kind and its status code. */
const HTTP_REASONS = {
  KEY_NOT_FOUND: ["NOT_FOUND", 404],
  PATH_UNKNOWN: ["NOT_FOUND", 404],
  METHOD_NOT_ALLOWED: ["UNIMPLEMENTED", 405],
  REQUEST_TIMED_OUT: ["DEADLINE_EXCEEDED", 408],
  HISTORY_COMPACTED: ["FAILED_PRECONDITION", 410],
  CONDITION_FAILED: ["FAILED_PRECONDITION", 412],
  MEDIA_TYPE_UNSUPPORTED: ["INVALID_ARGUMENT", 415],
  EXPECTATION_FAILED: ["INVALID_ARGUMENT", 417],
  HEADERS_TOO_LARGE: ["INVALID_ARGUMENT", 431],
} as const satisfies Record<string, readonly [StatusName, number]>;

export const BY_STATUS: Readonly<Record<StatusName, number>> = {
  INVALID_ARGUMENT: 400,
  UNAUTHENTICATED: 401,
  PERMISSION_DENIED: 403,
  NOT_FOUND: 404,
  FAILED_PRECONDITION: 409,
  ALREADY_EXISTS: 409,
  RESOURCE_EXHAUSTED: 429,
  INTERNAL: 500,
  DATA_LOSS: 500,
  UNIMPLEMENTED: 501,
  UNAVAILABLE: 503,
  DEADLINE_EXCEEDED: 504,
};

/**
 * Status codes for specific reasons, which override `BY_STATUS`. For example, a full disk must not
 * give 429, because clients would retry in vain.
 */
const BY_REASON: Readonly<Partial<Record<HttpFailure["reason"], number>>> = {
  ...Object.fromEntries(Object.entries(HTTP_REASONS).map(([name, [, code]]) => [name, code])),
  VALUE_TOO_LARGE: 413,
  BATCH_TOO_LARGE: 413,
  REQUEST_TOO_LARGE: 413,
  RESPONSE_TOO_LARGE: 422,
  DISK_FULL: 507,
  INDEX_FULL: 507,
  QUOTA_EXCEEDED: 507,
};

/** Maps protobuf field names to their HTTP names for messages. `metadata.field` is not translated. */
const HTTP_NAMES: ReadonlyMap<string, string> = new Map([
  ["idle_timeout_ms", "idleTimeout (in ms)"],
  ["progress_interval_ms", "progressInterval (in ms)"],
  ["quorum.context", "context"],
  ["quorum.request_id", "requestId"],
  ["quorum.siblings", "siblings"],
  ["range.end", "end"],
  ["range.prefix", "prefix"],
  ["range.start", "start"],
  ["read.at_least", "atLeast"],
  ["snapshot_id", "snapshot"],
  ["ttl_ms", "ttl (in ms)"],
  ["write_id", "Idempotency-Key"],
  ["write_id.sequence", "the number in Idempotency-Key"],
]);

/**
 * Overrides the outcome of `SESSION_EXPIRED` for HTTP. The request may be a retry whose first
 * attempt is no longer on record, so the outcome is unknown. gRPC reports the outcome of this
 * attempt alone, because the SDK tracks its earlier attempts and relies on that outcome to renew
 * its session.
 */
const ENDED_SESSION = {
  outcome: "unknown",
  message:
    "the session has ended: open another. This request had no effect, but if you have sent " +
    "its Idempotency-Key before, that attempt may have been applied",
} as const;

/**
 * Replaces the shard's message, which only advises a new sequence number. A retry with a new number
 * would be applied twice.
 */
const REUSED_KEY =
  "Idempotency-Key: was used for a different request, which may have been applied. This request " +
  "had no effect. To retry the first one, send it unchanged, with the same timestamps and TTL; " +
  "only a new write needs a new sequence number";

export class HttpError extends Error {
  override readonly name: string = "HttpError";
  readonly failure: HttpFailure;
  /** Alternating names and values. */
  readonly headers: readonly string[];

  constructor(reason: keyof typeof HTTP_REASONS, message: string, headers: readonly string[] = []) {
    super(message);
    this.failure = httpFailure(reason, message);
    this.headers = headers;
  }
}

export function httpFailure(
  reason: keyof typeof HTTP_REASONS,
  message: string,
  metadata: HttpFailure["metadata"] = {},
): HttpFailure {
  return { status: HTTP_REASONS[reason][0], reason, message, metadata, retryMs: undefined };
}

export function requestTooLarge(limitBytes: number): CallError {
  return new CallError({
    status: "INVALID_ARGUMENT",
    message:
      `the request exceeds the maximum of ${limitBytes} bytes; the request was not applied: ` +
      "send less at once, or raise --max-value-bytes and --max-batch-bytes",
    reason: "REQUEST_TOO_LARGE",
    metadata: { limit: String(limitBytes), outcome: "not-applied" },
    retryMs: undefined,
  });
}

function isReusedKey({ reason, metadata }: HttpFailure): boolean {
  return reason === "FIELD_INVALID" && metadata["field"] === "write_id";
}

export function statusCodeOf(failure: HttpFailure): number {
  const { status, reason, metadata } = failure;
  // Reaching the limit on snapshots is temporary, unlike a full keyspace, so use the general
  // status.
  if (metadata["snapshot"] === "limit") return BY_STATUS[status];
  if (isReusedKey(failure)) return 422;
  return BY_REASON[reason] ?? BY_STATUS[status];
}

/**
 * Builds the JSON body of an error. The outcome defaults to `not-applied`, because only reads and
 * requests that reached no handler lack one.
 */
export function errorBodyOf(failure: HttpFailure) {
  const { status, reason, message, metadata, retryMs } = failure;
  const { outcome = "not-applied", ...details } = metadata;
  // Translate the field name at the start of the message, unless it is an unknown parameter that
  // the client sent.
  const shown = message.replace(
    /^[\w.]+(?=: (?!is not a parameter))/,
    (field) => HTTP_NAMES.get(field) ?? field,
  );
  const error = { status, reason, message: shown, outcome: outcome as Outcome };
  if (reason === "SESSION_EXPIRED") Object.assign(error, ENDED_SESSION);
  if (isReusedKey(failure)) error.message = REUSED_KEY;
  return { error: { ...error, metadata: details, retryAfterMs: retryMs } };
}
