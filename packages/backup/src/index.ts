/** Backup and restore of a whole cluster. See docs/operate/backup.md. */

export { followBackup } from "./continuous/follow.js";
export { inspectFeed, verifyFeed } from "./continuous/inspect.js";
export { isFeed } from "./continuous/location.js";
export { backup } from "./create/backup.js";
export { decodeManifest, encodeManifest } from "./format/manifest-file.js";
export { inspectBackup, readBackup, verifyBackup } from "./format/verify.js";
export type { ClusterConnection, Probe } from "./model/connection.js";
export {
  BackupError,
  type BackupErrorCode,
  type BackupErrorReason,
  isBackupError,
  type Outcome,
} from "./model/errors.js";
export type {
  FeedInterval,
  FeedSummary,
  FollowOptions,
  FollowProgress,
  VerifiedFeed,
} from "./model/feed-options.js";
export type {
  InDoubt,
  InDoubtKey,
  InDoubtRange,
  InDoubtTransaction,
} from "./model/in-doubt.js";
export type {
  BackupCounts,
  BackupKeyspace,
  BackupManifest,
  BackupPlan,
  BackupRescue,
  BackupShard,
  BackupSite,
} from "./model/manifest.js";
export type {
  BackupContents,
  BackupEntry,
  BackupInput,
  BackupOptions,
  BackupProgress,
  BackupSource,
  BackupStream,
  RestoreChange,
  RestoreChanges,
  RestoreOptions,
  RestoreResult,
  TransferOptions,
  VerifyOptions,
} from "./model/options.js";
export type {
  BackupStorage,
  ListOptions,
  ObjectReader,
  ObjectWriter,
  StoredObject,
} from "./model/storage.js";
export { restore } from "./restore/restore.js";
export {
  type FollowRestoreOptions,
  type FollowRestoreProgress,
  followRestore,
  type StandbyOptions,
} from "./standby/follow-restore.js";
export {
  type PromoteOptions,
  type PromoteResult,
  promote,
} from "./standby/promote.js";
export {
  type MemoryStorageOptions,
  memoryStorage,
} from "./storage/memory-storage.js";
export { openStorage, type StorageOptions } from "./storage/open-storage.js";
