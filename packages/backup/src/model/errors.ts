/** Failures of a backup itself. A failed call to the cluster is a `ClientError`. */

import { posixCode, reasonOf } from "@titan/platform";
import type { ClusterConnection } from "./connection.js";

export type BackupErrorCode =
  /** The backup is truncated or unfinished. */
  | "BACKUP_INCOMPLETE"
  /** The backup is corrupt or was altered. */
  | "BACKUP_CORRUPT"
  /** The input is not a backup, or its version is not supported. */
  | "BACKUP_FORMAT"
  /** The key is missing, wrong or too short, or the backup is not encrypted. */
  | "BACKUP_KEY"
  /** The backups, cluster and options are incompatible, or a base backup is missing. */
  | "BACKUP_MISMATCH"
  /** The target directory or cluster already contains data. */
  | "BACKUP_NOT_EMPTY"
  /** A shard has no reachable replica, or its lost snapshot cannot be replaced. */
  | "BACKUP_SHARD_UNAVAILABLE"
  /** The local disk is full, or the object store's quota is exceeded. */
  | "BACKUP_DISK_FULL"
  /** A file, a stream or object storage failed, or its URL or settings are invalid. */
  | "BACKUP_IO";

export type Outcome = "not-applied" | "unknown";

/** The cause of a failed restore, where its code has several. */
export type BackupErrorReason =
  /** A later restore of the same keyspace has taken over. */
  | "RESTORE_SUPERSEDED"
  /** The retention of a continuous backup has removed files that the restore was reading. */
  | "MOMENT_REMOVED";

interface BackupErrorOptions {
  readonly cause?: unknown;
  readonly outcome?: Outcome;
  readonly reason?: BackupErrorReason | undefined;
}

export class BackupError extends Error {
  override readonly name: string = "BackupError";
  readonly code: BackupErrorCode;
  /** `"unknown"` if a restore had begun to write to the cluster. */
  readonly outcome: Outcome;
  readonly reason: BackupErrorReason | undefined;

  constructor(code: BackupErrorCode, message: string, options: BackupErrorOptions = {}) {
    super(message, options);
    this.code = code;
    this.outcome = options.outcome ?? "not-applied";
    this.reason = options.reason;
  }
}

/** Whether `error` is a {@link BackupError}, also one from another copy of this package. */
export function isBackupError(error: unknown): error is BackupError {
  return (error as Partial<Error> | undefined)?.name === "BackupError";
}

export function hasCode(error: unknown, ...codes: BackupErrorCode[]): error is BackupError {
  return isBackupError(error) && codes.includes(error.code);
}

export function isDamage(error: unknown): error is BackupError {
  return hasCode(error, "BACKUP_CORRUPT", "BACKUP_INCOMPLETE");
}

/** Whether the storage has failed for a reason that may be temporary. */
export function isStorageOutage(error: unknown): boolean {
  return hasCode(error, "BACKUP_IO") && !isPermanent(error);
}

/** Marks a failure of the storage that only an operator can correct. */
export function permanent<Failure extends BackupError>(error: Failure): Failure {
  return Object.assign(error, { isPermanent: true });
}

/** Whether retrying is useless, as with a wrong key, expired credentials or a denied request. */
export function isPermanent(error: unknown): boolean {
  if (!isBackupError(error)) return false;
  return error.code === "BACKUP_KEY" || "isPermanent" in error || isPermanent(error.cause);
}

/** Marks a denial of access, which may be temporary while a policy, key or file mode is changed. */
export function denial<Failure extends BackupError>(error: Failure): Failure {
  return Object.assign(permanent(error), { isDenial: true });
}

export function isDenial(error: unknown): boolean {
  return isBackupError(error) && ("isDenial" in error || isDenial(error.cause));
}

/** A mismatch that a follower retries, because it may end, for example with the next write. */
export function waiting(message: string): BackupError {
  return Object.assign(mismatch(message), { isWaiting: true });
}

export function isWaiting(error: unknown): boolean {
  return isBackupError(error) && "isWaiting" in error;
}

/** Creates the permanent error for a storage or settings that cannot work. */
export function unusable(message: string): BackupError {
  return permanent(new BackupError("BACKUP_IO", message));
}

export function corrupt(name: string, problem: string): BackupError {
  const message = `${name} is damaged or was altered (${problem}): use another copy`;
  return new BackupError("BACKUP_CORRUPT", message);
}

export function incomplete(name: string): BackupError {
  const message = `${name} is truncated or was never finished: copy it again, or resume the backup`;
  return new BackupError("BACKUP_INCOMPLETE", message);
}

export function mismatch(message: string): BackupError {
  return new BackupError("BACKUP_MISMATCH", message);
}

/** The lowest feature level of a cluster that can be backed up or restored. */
export const LOWEST_LEVEL = 12;

export function clusterTooOld(): BackupError {
  return mismatch(
    `the cluster is below feature level ${LOWEST_LEVEL}: finish its upgrade to 0.9.0, or use the CLI or SDK of its own release`,
  );
}

export function superseded(consequence = ""): BackupError {
  const message = `a later restore of the same keyspace has taken over${consequence}`;
  return new BackupError("BACKUP_MISMATCH", message, { reason: "RESTORE_SUPERSEDED" });
}

/** The failure of a restore that has begun to write. */
export function partlyRestored(connection: ClusterConnection, cause: unknown): unknown {
  if (!isBackupError(cause)) return connection.asUncertain(cause, "the restore is incomplete");
  const { code, message, reason } = cause;
  // This refusal precedes the first key, and leaves nothing to resume.
  if (code === "BACKUP_NOT_EMPTY") return cause;
  return new BackupError(code, message, { cause, reason, outcome: "unknown" });
}

const NO_SPACE = new Set(["ENOSPC", "EDQUOT", "EFBIG"]);

/**
 * Runs `work`, and converts file and stream errors to `BackupError`s.
 * @param action such as "read /backups/a"
 */
export async function io<Result>(action: string, work: () => Promise<Result>): Promise<Result> {
  try {
    return await work();
  } catch (cause) {
    if (isBackupError(cause)) throw cause;
    const message = `cannot ${action}: ${reasonOf(cause)}`;
    const code = posixCode(cause) ?? "";
    if (NO_SPACE.has(code))
      throw new BackupError("BACKUP_DISK_FULL", `${message}; free some space`, { cause });
    const error = new BackupError("BACKUP_IO", message, { cause });
    // Windows also denies access to a file while another program has it open.
    throw code === "EACCES" && process.platform !== "win32" ? denial(error) : error;
  }
}

/**
 * Strips the numbers and random names from a reason, so that the failures of repeated attempts
 * compare equal.
 */
export function kindOf(reason: string): string {
  return reason.replaceAll(/[\w-]*\d[\w-]*/g, "");
}
