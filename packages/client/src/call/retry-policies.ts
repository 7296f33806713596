/** The retry policies, which say whether a call may be sent again or to two nodes at once. */
import type { CALLS } from "@titan/proto";
import type { ClientError, ClientErrorCode } from "../model/errors.js";
import type { RetryPolicy } from "../transport/failure-mapping.js";

export const READ: RetryPolicy = { writes: false, retryUnknown: false, mayOverlap: true };
/**
 * A long poll. It is exempt from `maxConcurrentCalls`, so its callers must limit such calls themselves.
 */
export const POLL: RetryPolicy = { ...READ };
export const WRITE: RetryPolicy = { writes: true, retryUnknown: false };
/** A write that may safely happen twice. */
export const REPEATABLE_WRITE: RetryPolicy = { writes: true, retryUnknown: true };
/** A write that the cluster deduplicates, so that even two tries at once are safe. */
export const RECOGNISED_WRITE: RetryPolicy = { writes: true, retryUnknown: true, mayOverlap: true };

/** Returns the default policy of a method, according to its kind in the gRPC contract. */
export function retryPolicyOf({ kind }: (typeof CALLS)[keyof typeof CALLS]): RetryPolicy {
  if (kind === "read") return READ;
  return kind === "write" ? WRITE : REPEATABLE_WRITE;
}

/** Returns the policy of a write that has a write ID, by which the cluster deduplicates it. */
export function withWriteId(policy: RetryPolicy | undefined): RetryPolicy {
  return policy?.answersLate ? { ...RECOGNISED_WRITE, answersLate: true } : RECOGNISED_WRITE;
}

/**
 * If an error with one of these codes has no `reason`, it comes from a gateway that blocks the
 * method.
 */
const GATEWAY_REFUSALS: ReadonlySet<ClientErrorCode> = new Set([
  "CLIENT_INVALID_ARGUMENT",
  "CLIENT_NOT_FOUND",
  "CLIENT_FAILED_PRECONDITION",
  "CLIENT_INTERNAL",
]);

/** Whether a method is unavailable to this client, which may still be allowed others. */
export function isWithheld({ code, reason }: ClientError): boolean {
  if (code === "CLIENT_PERMISSION_DENIED" || code === "CLIENT_UNIMPLEMENTED") return true;
  return reason === undefined && GATEWAY_REFUSALS.has(code);
}
