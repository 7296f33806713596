/** Backup and restore of a whole cluster. See docs/operate/backup.md. */

export { followBackup } from "../../../backup/src/continuous/follow.js";
export { inspectFeed, verifyFeed } from "../../../backup/src/continuous/inspect.js";
export { isFeed } from "../../../backup/src/continuous/location.js";
export { backup } from "../../../backup/src/create/backup.js";
export { inspectBackup, readBackup, verifyBackup } from "../../../backup/src/format/verify.js";
export {
  BackupError,
  type BackupErrorCode,
  isBackupError,
} from "../../../backup/src/model/errors.js";
export type {
  FeedInterval,
  FeedSummary,
  FollowOptions,
  FollowProgress,
  VerifiedFeed,
} from "../../../backup/src/model/feed-options.js";
export type {
  InDoubt,
  InDoubtKey,
  InDoubtRange,
  InDoubtTransaction,
} from "../../../backup/src/model/in-doubt.js";
export type {
  BackupKeyspace,
  BackupManifest,
  BackupRescue,
  BackupShard,
} from "../../../backup/src/model/manifest.js";
export type {
  BackupClient,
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
  VerifyOptions,
} from "../../../backup/src/model/options.js";
export type {
  BackupStorage,
  ListOptions,
  ObjectReader,
  ObjectWriter,
  StoredObject,
} from "../../../backup/src/model/storage.js";
export { restore } from "../../../backup/src/restore/restore.js";
export {
  type FollowRestoreOptions,
  type FollowRestoreProgress,
  followRestore,
  type StandbyOptions,
} from "../../../backup/src/standby/follow-restore.js";
export {
  type PromoteOptions,
  type PromoteResult,
  promote,
} from "../../../backup/src/standby/promote.js";
export {
  type MemoryStorageOptions,
  memoryStorage,
} from "../../../backup/src/storage/memory-storage.js";
export { openStorage, type StorageOptions } from "../../../backup/src/storage/open-storage.js";
