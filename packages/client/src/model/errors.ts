/**
 * An invalid argument rejects with `TypeError` or `RangeError`, and any other failure with
 * {@link ClientError}.
 */

import { CLIENT_ERROR_MARK, type DecodeOptions as CommonDecodeOptions } from "@titan/kv-common";
import type { TxnResult } from "./requests.js";

/** Codes may be added, but never change. */
export const CLIENT_ERROR_CODES = Object.freeze([
  /**
   * No node is reachable or able to serve. Check `titan status` or add endpoints. `metadata.layer` is
   * `dns` or `tls` if that kept the gRPC client from connecting.
   */
  "CLIENT_UNAVAILABLE",
  /** There was no response within `timeoutMs`. Raise it or reduce the load. */
  "CLIENT_TIMEOUT",
  /** The call's `signal` or an interceptor aborted it; `cause` is the reason. */
  "CLIENT_ABORTED",
  /** The client was closed before or during the call. */
  "CLIENT_CLOSED",
  /**
   * The server or the client's queue is full, or a call has waited `maxWaitMs`. Wait `retryAfterMs` or
   * reduce concurrency.
   */
  "CLIENT_OVERLOADED",
  /** A disk, memory, quota or response size limit was reached; see `reason`. */
  "CLIENT_RESOURCE_EXHAUSTED",
  /** The server rejected the request; `metadata` has the field or limit. */
  "CLIENT_INVALID_ARGUMENT",
  /** The keyspace or node does not exist. */
  "CLIENT_NOT_FOUND",
  /** The request is not valid for the current data or cluster; see `reason`. */
  "CLIENT_FAILED_PRECONDITION",
  /** The watch position is outside the history (`metadata.oldest`). Read the range again. */
  "CLIENT_COMPACTED",
  /** The server or a proxy denied access. Check the credentials. */
  "CLIENT_PERMISSION_DENIED",
  /** The server does not support the call. Upgrade it to 0.9.0 or later, at feature level 12. */
  "CLIENT_UNIMPLEMENTED",
  /** A stored record is corrupt; `metadata` has the file and offset. Restore or repair it. */
  "CLIENT_DATA_LOSS",
  /** Stored bytes do not match the `values` or `keys` option. Read them as bytes. */
  "CLIENT_DECODE_FAILED",
  /** The server sent a malformed response. Report this as a bug. */
  "CLIENT_PROTOCOL",
  /** A bug in the client or the server (`metadata.incident`). Please report it. */
  "CLIENT_INTERNAL",
] as const);

/** See docs/reference/errors.md. */
export type ClientErrorCode = (typeof CLIENT_ERROR_CODES)[number];

/**
 * Whether a failed write happened. After `"not-applied"`, which all reads have, it may be repeated.
 * After `"unknown"` it may have happened, or may still happen.
 */
export type Outcome = "not-applied" | "unknown";

export interface ClientErrorInit {
  readonly code: ClientErrorCode;
  readonly outcome: Outcome;
  readonly message: string;
  readonly reason?: string | undefined;
  readonly metadata?: Readonly<Record<string, string>> | undefined;
  readonly retryAfterMs?: number | undefined;
  readonly endpoint?: string | undefined;
  readonly attempts?: number | undefined;
  readonly cause?: unknown;
  readonly key?: Uint8Array | undefined;
  readonly result?: ClientError["result"] | undefined;
  readonly applied?: true | undefined;
}

export interface DecodeOptions extends CommonDecodeOptions<ClientError> {}

/** A call failed for a reason other than its arguments. Recognise it by {@link isClientError}. */
export class ClientError extends Error {
  override readonly name: string = "ClientError";
  readonly code: ClientErrorCode;
  /** Whether the write happened. */
  readonly outcome: Outcome;
  /**
   * Set if the write is known to have happened, and only a later step failed, such as decoding its
   * result. `outcome` is then `"unknown"`, which is how all callers know not to repeat it.
   */
  declare readonly applied?: true;
  /**
   * The server's reason, a name of `ErrorReason` in `@titan/proto`, when a server answered.
   * `transaction()` adds `CONFLICT`, `TRANSACTION_TOO_LARGE` and `TRANSACTION_MISUSED`.
   */
  readonly reason: string | undefined;
  /** Details that belong to `reason`, such as `limit` and `actual`; empty when there are none. */
  readonly metadata: Readonly<Record<string, string>>;
  /** How long the server asks to wait before trying again, in milliseconds. */
  readonly retryAfterMs: number | undefined;
  /** `host:port` of the server that the last attempt went to, when it got as far as that. */
  readonly endpoint: string | undefined;
  /** How often the call was tried; 0 if it was never sent. */
  readonly attempts: number;
  /**
   * With `CLIENT_DECODE_FAILED`: the entry's key. A scan can resume with `gt: error.key`. After a
   * transaction's conflicts: a key that changed.
   */
  declare readonly key?: Uint8Array;
  /** After a `txn` that was carried out but read something undecodable: its result, as bytes. */
  declare readonly result?: TxnResult<Uint8Array, Uint8Array>;

  constructor(init: ClientErrorInit) {
    super(init.message, init.cause === undefined ? undefined : { cause: init.cause });
    this.code = init.code;
    this.outcome = init.outcome;
    this.reason = init.reason;
    this.metadata = init.metadata ?? {};
    this.retryAfterMs = init.retryAfterMs;
    this.endpoint = init.endpoint;
    this.attempts = init.attempts ?? 0;
    if (init.applied === true) this.applied = true;
    if (init.key !== undefined) this.key = init.key;
    if (init.result !== undefined) this.result = init.result;
  }

  static {
    // Marks instances for `isClientError`, also across two installed copies of this package. A
    // declared member would make the types of those copies incompatible.
    Object.defineProperty(ClientError.prototype, CLIENT_ERROR_MARK, { value: true });
    // Each entry point and module format has its own copy of this class.
    Object.defineProperty(ClientError, Symbol.hasInstance, {
      value(this: object, error: unknown): boolean {
        if (this === ClientError) return isClientError(error);
        return Function.prototype[Symbol.hasInstance].call(this, error);
      },
    });
  }
}

/** Whether `error` is a {@link ClientError}, also one of another copy of this package. */
export function isClientError(error: unknown): error is ClientError {
  return (
    typeof error === "object" &&
    error !== null &&
    (error as { [CLIENT_ERROR_MARK]?: unknown })[CLIENT_ERROR_MARK] === true
  );
}

/** Makes the error of a call that certainly changed nothing. */
export function notApplied(
  code: ClientErrorCode,
  message: string,
  details?: Partial<ClientErrorInit>,
): ClientError {
  return new ClientError({ ...details, code, outcome: "not-applied", message });
}

/** Wraps the error of one step as the error of a larger operation, which has its own outcome. */
export function withOutcome(cause: ClientError, outcome: Outcome, message: string): ClientError {
  const { code, reason, metadata, retryAfterMs, endpoint, attempts } = cause;
  const details = { reason, metadata, retryAfterMs, endpoint, attempts };
  return new ClientError({ ...details, code, outcome, message, cause });
}

/** Adds what a finished call did to the `CLIENT_DECODE_FAILED` of its answer. */
export function afterCall(
  error: unknown,
  effect: string,
  details: Pick<ClientErrorInit, "outcome" | "result">,
): unknown {
  if (!isClientError(error)) return error;
  const { code, message, key, cause } = error;
  const applied = details.outcome === "unknown" || undefined;
  return new ClientError({
    ...details,
    applied,
    code,
    key,
    cause,
    message: `${message}; ${effect}`,
  });
}

/** Makes the error of a call on a client that is closed. */
export function closedError(init?: Partial<ClientErrorInit>): ClientError {
  const message = "the client is closed";
  return new ClientError({ outcome: "not-applied", ...init, code: "CLIENT_CLOSED", message });
}

export function abortedError(init: Omit<ClientErrorInit, "code" | "message">): ClientError {
  return new ClientError({ ...init, code: "CLIENT_ABORTED", message: "the call was aborted" });
}
