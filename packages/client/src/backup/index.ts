/** Backup and restore of a whole cluster. See docs/operate/backup.md. */

import * as core from "@titan/backup";
import { type BackupClient, connectionOf } from "./connection.js";

export {
  type BackupContents,
  type BackupEntry,
  BackupError,
  type BackupErrorCode,
  type BackupErrorReason,
  type BackupInput,
  type BackupKeyspace,
  type BackupManifest,
  type BackupOptions,
  type BackupProgress,
  type BackupRescue,
  type BackupShard,
  type BackupSource,
  type BackupStorage,
  type BackupStream,
  decodeManifest,
  encodeManifest,
  type FeedInterval,
  type FeedSummary,
  type FollowOptions,
  type FollowProgress,
  type FollowRestoreOptions,
  type FollowRestoreProgress,
  type InDoubt,
  type InDoubtKey,
  type InDoubtRange,
  type InDoubtTransaction,
  inspectBackup,
  inspectFeed,
  isBackupError,
  isFeed,
  type ListOptions,
  type MemoryStorageOptions,
  memoryStorage,
  type ObjectReader,
  type ObjectWriter,
  openStorage,
  type PromoteOptions,
  type PromoteResult,
  type RestoreChange,
  type RestoreChanges,
  type RestoreOptions,
  type RestoreResult,
  readBackup,
  type StandbyOptions,
  type StorageOptions,
  type StoredObject,
  type VerifiedFeed,
  type VerifyOptions,
  verifyBackup,
  verifyFeed,
} from "@titan/backup";
export type { BackupClient };

/**
 * Backs up a cluster while it serves, with each shard at exactly one revision. Unless it is
 * stale, the backup has all of a transaction or none of it.
 * @param destination a new or empty directory, which is synced to disk, an `s3://` URL, or a stream
 * @throws BackupError, ClientError; TypeError or RangeError for a wrong argument
 */
export async function backup(
  client: BackupClient,
  destination: string | core.BackupStream | core.BackupStorage,
  options: core.BackupOptions = {},
): Promise<core.BackupManifest> {
  return core.backup(connectionOf(client), destination, options);
}

/**
 * Restores a full backup with its incremental ones in any order, or a moment of a continuous backup,
 * into a cluster of any shape. Nothing is written until all of it is verified and the cluster is
 * found to have room for it, access control if the original had it, and, without `existing`, no keys
 * where it belongs. After an error with the outcome `"unknown"`, call it again with `resume`.
 * @throws BackupError, ClientError; TypeError or RangeError for a wrong argument
 */
export async function restore(
  client: BackupClient,
  sources: core.BackupInput | readonly core.BackupInput[],
  options: core.RestoreOptions = {},
): Promise<core.RestoreResult> {
  return core.restore(connectionOf(client), sources, options);
}

/**
 * Keeps a continuous backup, from which any saved moment can be restored. It continues one that
 * exists, and once it has saved a moment, it retries while the cluster or the target fails.
 * @param destination a directory or an `s3://` URL
 * @returns the last progress, once `signal` has stopped it
 * @throws BackupError, ClientError; TypeError or RangeError for a wrong argument
 */
export async function followBackup(
  client: BackupClient,
  destination: string | core.BackupStorage,
  options: core.FollowOptions = {},
): Promise<core.FollowProgress> {
  return core.followBackup(connectionOf(client), destination, options);
}

/**
 * Loads a continuous backup into a standby cluster and applies its changes as they arrive. It continues
 * where any earlier call has stopped, and takes over from one that is still running. It waits out failures
 * of the cluster and the storage, at its start for a minute, and reports them to `onWarning`.
 * @param location a directory, an `s3://` URL or a storage
 * @returns "stopped" when `signal` aborts, or "promoted" once the cluster is no longer a standby
 * @throws BackupError, also `BACKUP_MISMATCH` when another such call takes over; ClientError
 */
export async function followRestore(
  client: BackupClient,
  location: string | core.BackupStorage,
  options: core.FollowRestoreOptions = {},
): Promise<"stopped" | "promoted"> {
  return core.followRestore(connectionOf(client), location, options);
}

/**
 * Applies what is left of the continuous backup, stops all calls of `followRestore`, raises the
 * revisions above the primary's, and lets the cluster accept writes. Stop the primary first. After
 * a failure, call it again.
 * @param location undefined if the backup is lost: the cluster keeps what it has
 * @throws BackupError `BACKUP_MISMATCH` if the primary seems alive or the standby is incomplete, and
 *   others for an unreadable backup; ClientError
 */
export async function promote(
  client: BackupClient,
  location: string | core.BackupStorage | undefined,
  options: core.PromoteOptions = {},
): Promise<core.PromoteResult> {
  return core.promote(connectionOf(client), location, options);
}
export type {
  BackupCounts,
  BackupPlan,
  BackupSite,
  Outcome as BackupOutcome,
  TransferOptions,
} from "@titan/backup";
