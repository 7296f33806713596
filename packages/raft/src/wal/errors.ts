/** The log's errors. Callers test `code`, which is API; messages may change. */

import { isError, isOutOfDescriptors, posixCode, reasonOf } from "@titan/platform";
import type { DamageReport } from "./damage.js";

export type RaftWalErrorCode =
  /** The call came after `close()`. */
  | "RAFT_WAL_CLOSED"
  /** Another process (or this one) has the directory open; the message names it. */
  | "RAFT_WAL_LOCKED"
  /** The log belongs to another node ID; the message names both. Nothing was changed. */
  | "RAFT_WAL_WRONG_NODE"
  /** A write or file creation failed. The log is unusable until it is reopened. */
  | "RAFT_WAL_WRITE_FAILED"
  /** An fsync failed and is not retried. The log is unusable until it is reopened. */
  | "RAFT_WAL_SYNC_FAILED"
  /** Refused because an earlier failure made the log unusable; `cause` is that failure. */
  | "RAFT_WAL_POISONED"
  /** There is no space for a new segment. Nothing was written. */
  | "RAFT_WAL_DISK_FULL"
  /** There is no file descriptor for a new segment. Nothing was written. */
  | "RAFT_WAL_TOO_MANY_FILES"
  /** The operating system failed to read or list. Nothing is known to be damaged. */
  | "RAFT_WAL_READ_FAILED"
  /** Durable data is corrupt; `damage` has the location and the lost entries. */
  | "RAFT_WAL_DAMAGED"
  /** Written by a newer release. */
  | "RAFT_WAL_NEWER_FORMAT"
  /** The batch is larger than `maxBatchBytes`. */
  | "RAFT_WAL_BATCH_TOO_LARGE"
  /** Batches waiting for the disk already fill `maxQueuedBytes`. */
  | "RAFT_WAL_BACKLOG_FULL"
  /** The index in memory has reached `maxIndexBytes`: compact some group first. */
  | "RAFT_WAL_INDEX_FULL"
  /** The batch contradicts the log: a gap, a term that goes back, a changed vote, … */
  | "RAFT_WAL_INVALID_UPDATE";

/**
 * The outcome of a failed write. With `"unknown"`, it may or may not be there after the next open.
 */
export type WalOutcome = "not-applied" | "unknown";

export interface RaftWalErrorInit {
  readonly code: RaftWalErrorCode;
  readonly message: string;
  readonly outcome?: WalOutcome;
  readonly damage?: DamageReport;
}

export class RaftWalError extends Error {
  override readonly name: string = "RaftWalError";
  readonly code: RaftWalErrorCode;
  readonly outcome: WalOutcome;
  /** Says where and what is lost, when the code is `RAFT_WAL_DAMAGED`. */
  readonly damage: DamageReport | undefined;

  constructor(init: RaftWalErrorInit, options?: ErrorOptions) {
    super(init.message, options);
    this.code = init.code;
    this.outcome = init.outcome ?? "not-applied";
    this.damage = init.damage;
  }
}

/** Recognises a {@link RaftWalError} by shape: two copies of the package may be installed. */
export function isRaftWalError(value: unknown): value is RaftWalError {
  return isError(value) && value.name === "RaftWalError" && "code" in value;
}

const OUT_OF_SPACE = new Set(["ENOSPC", "EDQUOT", "EFBIG"]);

/**
 * Returns the error for a lack of disk space or file descriptors, which leaves the log usable.
 * Returns `undefined` for other failures.
 */
export function toShortage(error: unknown, file: string): RaftWalError | undefined {
  if (isOutOfDescriptors(error)) {
    const message = `out of file descriptors for ${file}: ${reasonOf(error)}; raise the open file limit (ulimit -n)`;
    return new RaftWalError({ code: "RAFT_WAL_TOO_MANY_FILES", message }, { cause: error });
  }
  const code = posixCode(error) ?? "";
  if (!OUT_OF_SPACE.has(code)) return undefined;
  const message = `no space for ${file} (${code}): ${reasonOf(error)}`;
  return new RaftWalError({ code: "RAFT_WAL_DISK_FULL", message }, { cause: error });
}

/** Wraps `error` as a read failure, unless it is a {@link RaftWalError} already. */
export function toReadError(error: unknown, what: string): RaftWalError {
  if (isRaftWalError(error)) return error;
  const message = `cannot read ${what}: ${reasonOf(error)}`;
  return new RaftWalError({ code: "RAFT_WAL_READ_FAILED", message }, { cause: error });
}
