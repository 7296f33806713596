/** The error type of key-value requests, and its codes. */

/**
 * The stable codes, each a reason in proto/titan/v1/error.proto, with their gRPC status and the
 * milliseconds after which asking again makes sense.
 */
export const KV_ERRORS = {
  KEY_EMPTY: { status: "INVALID_ARGUMENT" },
  KEY_TOO_LARGE: { status: "INVALID_ARGUMENT" },
  VALUE_TOO_LARGE: { status: "INVALID_ARGUMENT" },
  BATCH_TOO_LARGE: { status: "INVALID_ARGUMENT" },
  FIELD_INVALID: { status: "INVALID_ARGUMENT" },
  KEYSPACE_UNKNOWN: { status: "NOT_FOUND" },
  NOT_A_COUNTER: { status: "FAILED_PRECONDITION" },
  OVERLOADED: { status: "RESOURCE_EXHAUSTED", retryMs: 50 },
  DISK_FULL: { status: "RESOURCE_EXHAUSTED", retryMs: 5_000 },
  RESPONSE_TOO_LARGE: { status: "RESOURCE_EXHAUSTED" },
  INDEX_FULL: { status: "RESOURCE_EXHAUSTED" },
  READ_FAILED: { status: "UNAVAILABLE", retryMs: 1_000 },
  STORE_FAILED: { status: "UNAVAILABLE" },
  NOT_SERVING: { status: "UNAVAILABLE", retryMs: 1_000 },
  CORRUPT: { status: "DATA_LOSS" },
  TOO_STALE: { status: "FAILED_PRECONDITION" },
  NOT_IMPLEMENTED: { status: "UNIMPLEMENTED" },
  CROSS_SHARD: { status: "FAILED_PRECONDITION" },
  SESSION_EXPIRED: { status: "FAILED_PRECONDITION" },
  ALREADY_ANSWERED: { status: "FAILED_PRECONDITION" },
  NO_LEADER: { status: "UNAVAILABLE", retryMs: 200 },
  NOT_LEADER: { status: "UNAVAILABLE", retryMs: 50 },
  TIMED_OUT: { status: "DEADLINE_EXCEEDED" },
  PEER_UNREACHABLE: { status: "UNAVAILABLE", retryMs: 100 },
  WATCH_LAGGED: { status: "RESOURCE_EXHAUSTED" },
  KEYSPACE_EXISTS: { status: "ALREADY_EXISTS" },
  NODE_ID_IN_USE: { status: "ALREADY_EXISTS" },
  NODE_UNKNOWN: { status: "NOT_FOUND" },
  WRONG_CLUSTER: { status: "FAILED_PRECONDITION" },
  CLUSTER_STATE: { status: "FAILED_PRECONDITION" },
  UNAUTHENTICATED: { status: "UNAUTHENTICATED" },
  PERMISSION_DENIED: { status: "PERMISSION_DENIED" },
  QUOTA_EXCEEDED: { status: "RESOURCE_EXHAUSTED" },
  RATE_LIMITED: { status: "RESOURCE_EXHAUSTED", retryMs: 100 },
  QUORUM_UNAVAILABLE: { status: "UNAVAILABLE", retryMs: 100 },
  TOO_MANY_SIBLINGS: { status: "FAILED_PRECONDITION" },
  NEEDS_CONSENSUS: { status: "FAILED_PRECONDITION" },
  NOT_QUORUM_KEYSPACE: { status: "FAILED_PRECONDITION" },
  CONTEXT_INVALID: { status: "INVALID_ARGUMENT" },
  /** Only between nodes: the router's map is older or newer than the shard's range. */
  WRONG_SHARD: { status: "UNAVAILABLE", retryMs: 50 },
  INTERNAL: { status: "INTERNAL" },
} as const;

export type KvErrorCode = keyof typeof KV_ERRORS;

/** Whether a failed write happened: certainly not, or perhaps. */
export type Outcome = "not-applied" | "unknown";

interface KvErrorInit {
  readonly code: KvErrorCode;
  readonly message: string;
  /** @default "not-applied" */
  readonly outcome?: Outcome;
  /** The details that error.proto documents for the code, for example `limit` and `actual`. */
  readonly metadata?: Readonly<Record<string, string>>;
}

const NO_METADATA: Readonly<Record<string, string>> = Object.freeze({});

/** A request that was refused or failed for a known reason. */
export class KvError extends Error {
  override readonly name: string = "KvError";
  readonly code: KvErrorCode;
  /** Meaningful for writes only. */
  readonly outcome: Outcome;
  readonly metadata: Readonly<Record<string, string>>;

  constructor(init: KvErrorInit, options?: ErrorOptions) {
    super(init.message, options);
    this.code = init.code;
    this.outcome = init.outcome ?? "not-applied";
    this.metadata = init.metadata ?? NO_METADATA;
  }
}

/** Creates the error for an invalid request field. `field` is its name in the .proto files. */
export function invalidField(field: string, problem: string): KvError {
  return new KvError({
    code: "FIELD_INVALID",
    message: `${field}: ${problem}`,
    metadata: { field },
  });
}

/** Shards return this error, so its message must not change. */
export function reusedWriteId(): KvError {
  const problem = "was used for another request; each new write needs a new sequence number";
  return invalidField("write_id", problem);
}

export function isReusedWriteId({ code, metadata }: KvError): boolean {
  return code === "FIELD_INVALID" && metadata["field"] === "write_id";
}

/**
 * Shortens a client-supplied name for an error message. It avoids ending in half a surrogate pair,
 * which gRPC trailers reject.
 */
export function shownName(name: string): string {
  return name.slice(0, 64).replace(/[\uD800-\uDBFF]$/u, "…");
}

/** @throws KvError `NOT_SERVING` for a part of the node that does not exist yet */
export function started<Part>(part: Part | undefined): Part {
  if (part === undefined) throw starting();
  return part;
}

export function starting(): KvError {
  return new KvError({
    code: "NOT_SERVING",
    message: "the node is starting or waiting to join a cluster",
  });
}
