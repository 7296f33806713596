/** Why calls fail: the stable names that travel in google.rpc.ErrorInfo. Meanings: proto/titan/v1/error.proto. */
import {
  ErrorReason as ErrorReasonNumbers,
  type PolicyReason as PolicyReasonNumbers,
} from "./gen/titan/v1/error.js";

/** The `domain` of every ErrorInfo that Titan sends. */
export const ERROR_DOMAIN = "titan.v1";

/** The `reason` of an ErrorInfo, for example `"KEY_EMPTY"`. Names are added over time, never changed. */
export type ErrorReason = Exclude<keyof typeof ErrorReasonNumbers, "UNSPECIFIED">;

/** The `reason` when access control, a quota or a rate limit refused a call. */
export type PolicyReason = Exclude<keyof typeof PolicyReasonNumbers, "UNSPECIFIED">;

/** Every reason that this version knows, in the contract's order. A newer server may send others. */
export const ERROR_REASONS: readonly ErrorReason[] = Object.freeze(
  Object.keys(ErrorReasonNumbers).filter((name): name is ErrorReason => name !== "UNSPECIFIED"),
);
