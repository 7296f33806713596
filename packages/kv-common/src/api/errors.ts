/** One classification of the errors of all backends. */

/**
 * For each kind, the server reasons and error codes that belong to it. Codes are listed without
 * their prefix `BITCASK_`, `CLIENT_` or `COLLECTION_`.
 */
const KINDS = {
  "invalid-argument":
    "INVALID_ARGUMENT INVALID_STRING KEY_EMPTY KEY_TOO_LARGE VALUE_TOO_LARGE NOT_INDEXABLE KEY_CHANGED WRONG_CURSOR",
  "too-large": "BATCH_TOO_LARGE TRANSACTION_TOO_LARGE REQUEST_TOO_LARGE RESPONSE_TOO_LARGE",
  "transaction-misused": "TRANSACTION_MISUSED",
  conflict: "CONFLICT",
  duplicate: "DUPLICATE",
  "not-a-counter": "NOT_A_COUNTER",
  "decode-failed": "DECODE_FAILED",
  timeout: "TIMEOUT",
  aborted: "ABORTED",
  closed: "CLOSED",
  compacted: "COMPACTED SNAPSHOT_GONE",
  overloaded: "OVERLOADED TOO_MANY_FILES TOO_MANY_SNAPSHOTS",
  full: "RESOURCE_EXHAUSTED DISK_FULL INDEX_FULL",
  unavailable: "UNAVAILABLE OWNER_LOST LOCKED READ_FAILED WRITE_FAILED SYNC_FAILED INDEX_NOT_READY",
  denied: "PERMISSION_DENIED ACCESS_DENIED READ_ONLY ENCRYPTION_KEY_MISSING ENCRYPTION_KEY_WRONG",
  "not-found": "NOT_FOUND",
  unsupported:
    "UNIMPLEMENTED NEEDS_CONSENSUS CROSS_SHARD UNORDERED INCOMPATIBLE NEWER_FORMAT DEFINITION_CHANGED UNSUPPORTED",
  corrupt: "DATA_LOSS CORRUPT BACKUP_DAMAGED INCOMPLETE_COPY INCONSISTENT",
};

/** What went wrong, on any backend. Kinds may be added. See docs/guide/portable.md. */
export type ErrorKind = keyof typeof KINDS | "other";

/**
 * These codes cover several kinds, so the error's `reason` decides. With any other code the reason
 * is ignored, because it may belong to an earlier attempt.
 */
const BROAD_CODES = ["INVALID_ARGUMENT", "FAILED_PRECONDITION", "RESOURCE_EXHAUSTED"];

/**
 * Tells what kind of error a call rejected with, and whether its write happened. It looks only at
 * the error's fields, so it accepts errors of any Titan package, and of other installed copies.
 * @example await db.put("a", "1").catch((error) => console.log(classifyError(error).outcome));
 */
export function classifyError(error: unknown): {
  readonly kind: ErrorKind;
  readonly outcome: "applied" | "not-applied" | "unknown";
} {
  // The errors of an embedded store's reads have no `outcome`, hence the default.
  const { name, code, reason, metadata, applied, outcome = "not-applied" } = Object(error);
  const bare =
    typeof code === "string" ? /^(?:BITCASK|CLIENT|COLLECTION)_(.+)/.exec(code)?.[1] : undefined;
  if (bare === undefined) {
    return name === "TypeError" || name === "RangeError"
      ? { kind: "invalid-argument", outcome: "not-applied" }
      : { kind: "other", outcome: "unknown" };
  }
  let kind = BROAD_CODES.includes(bare) ? kindOf(reason) : undefined;
  if (metadata?.snapshot === "lost") kind = "compacted";
  if (metadata?.snapshot === "limit") kind = "overloaded";
  return { kind: kind ?? kindOf(bare) ?? "other", outcome: applied === true ? "applied" : outcome };
}

function kindOf(name: string): ErrorKind | undefined {
  const kinds = Object.keys(KINDS) as (keyof typeof KINDS)[];
  return kinds.find((kind) => KINDS[kind].split(" ").includes(name));
}
