/** The errors of transactions and consistent reads. */
import { classifyError } from "@titan/kv-common";
import { ClientError, type ClientErrorInit, isClientError, notApplied } from "./errors.js";

const REFUSALS = ["invalid-argument", "too-large", "full", "denied"];

/** Whether a write was refused for its content, which an outdated read may have caused. */
export function mayDependOnReads(error: unknown): boolean {
  const { kind, outcome } = classifyError(error);
  return outcome === "not-applied" && REFUSALS.includes(kind);
}

/**
 * Creates a transaction's error. Transaction-specific failures get a `reason` and no code of their
 * own, since a new `ClientErrorCode` would break programs that list all codes.
 */
export function transactionError(
  reason: string,
  message: string,
  details?: Pick<ClientErrorInit, "cause" | "key">,
): ClientError {
  if (reason === "TIMEOUT" || reason === "ABORTED" || reason === "OVERLOADED")
    return notApplied(`CLIENT_${reason}`, message, details);
  const code =
    reason === "TRANSACTION_TOO_LARGE" ? "CLIENT_INVALID_ARGUMENT" : "CLIENT_FAILED_PRECONDITION";
  return notApplied(code, message, { ...details, reason });
}

/**
 * Rewords the refusal of a call in a quorum keyspace.
 * @param feature the call as the user wrote it
 */
export function explainUnsupported(error: unknown, feature: string): unknown {
  if (!isClientError(error) || error.reason !== "NEEDS_CONSENSUS") return error;
  const keyspace = error.metadata["keyspace"] ?? "this";
  const message = `${feature} needs consensus, and ${keyspace} is a quorum keyspace: use a Raft keyspace`;
  return reworded(error, message);
}

/**
 * Rewords a transaction's error. The server's size limits get the same `reason` as the client's own
 * limits.
 */
export function transactionFailure(error: unknown): unknown {
  if (
    isClientError(error) &&
    ["BATCH_TOO_LARGE", "REQUEST_TOO_LARGE"].includes(error.reason ?? "")
  ) {
    const message = `the transaction reads and writes too much; split it (${error.message})`;
    return reworded(error, message, "TRANSACTION_TOO_LARGE");
  }
  return explainUnsupported(error, "transaction()");
}

function reworded(
  cause: ClientError,
  message: string,
  reason: string | undefined = cause.reason,
): ClientError {
  const { code, outcome, metadata, endpoint, attempts } = cause;
  return new ClientError({ code, message, outcome, reason, metadata, endpoint, attempts, cause });
}
