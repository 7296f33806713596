/** The kinds of call, by whether one may be sent again or to two nodes at once. */
import type { CALLS } from "@titan/proto";
import type { CallNature } from "../transport/failure-mapping.js";

export const READ: CallNature = { writes: false, retryUnknown: false, mayOverlap: true };
const WRITE: CallNature = { writes: true, retryUnknown: false };
/** A write that may safely happen twice. */
export const REPEATABLE_WRITE: CallNature = { writes: true, retryUnknown: true };
/** A write that the cluster deduplicates, so that even two tries at once are safe. */
export const RECOGNISED_WRITE: CallNature = { writes: true, retryUnknown: true, mayOverlap: true };

/** What the contract says about a method. */
export function natureOf({ kind }: (typeof CALLS)[keyof typeof CALLS]): CallNature {
  if (kind === "read") return READ;
  return kind === "write" ? WRITE : REPEATABLE_WRITE;
}
