/** Explains why a cluster refused a step of a transaction or a consistent read. */
import { ClientError, type ClientErrorCode, isClientError } from "../errors.js";

/** @param feature the call as the user wrote it */
export function explainUnsupported(error: unknown, feature: string): unknown {
  if (!isClientError(error)) return error;
  if (error.reason === "NEEDS_CONSENSUS") {
    const keyspace = error.metadata["keyspace"] ?? "this";
    const message = `${feature} needs consensus, and ${keyspace} is a quorum keyspace: use a Raft keyspace`;
    return reworded(error, error.code, message);
  }
  if (error.code !== "CLIENT_UNIMPLEMENTED") return error;
  const message = `${feature} needs feature level 6: upgrade all nodes (${error.message})`;
  return reworded(error, error.code, message);
}

/** Also gives the server's size limits the code that the client's own limits have. */
export function transactionFailure(error: unknown): unknown {
  if (
    isClientError(error) &&
    ["BATCH_TOO_LARGE", "REQUEST_TOO_LARGE"].includes(error.reason ?? "")
  ) {
    const message = `the transaction reads and writes too much; split it (${error.message})`;
    return reworded(error, "CLIENT_TRANSACTION_TOO_LARGE", message);
  }
  return explainUnsupported(error, "transaction()");
}

function reworded(cause: ClientError, code: ClientErrorCode, message: string): ClientError {
  const { outcome, reason, metadata, endpoint, attempts } = cause;
  return new ClientError({ code, message, outcome, reason, metadata, endpoint, attempts, cause });
}
