/** The stable names of failures in google.rpc.ErrorInfo. error.proto says what they mean. */
import {
  ErrorReason as ErrorReasonNumbers,
  type PolicyReason as PolicyReasonNumbers,
  type QuorumReason as QuorumReasonNumbers,
} from "./gen/titan/v1/error.js";

/** The `domain` of every ErrorInfo that Titan sends. */
export const ERROR_DOMAIN = "titan.v1";

/** The `reason` of an ErrorInfo, such as `"KEY_EMPTY"`. Names may be added, but never change. */
export type ErrorReason = Exclude<keyof typeof ErrorReasonNumbers, "UNSPECIFIED">;

/** The `reason` when access control, a quota or a rate limit refused a call. */
export type PolicyReason = Exclude<keyof typeof PolicyReasonNumbers, "UNSPECIFIED">;

/** The `reason` of a failure that concerns a quorum keyspace. */
export type QuorumReason = Exclude<keyof typeof QuorumReasonNumbers, "UNSPECIFIED">;

/** Every reason that this version knows, in the contract's order. Newer servers have more. */
export const ERROR_REASONS: readonly ErrorReason[] = Object.freeze(
  Object.keys(ErrorReasonNumbers).filter((name): name is ErrorReason => name !== "UNSPECIFIED"),
);
