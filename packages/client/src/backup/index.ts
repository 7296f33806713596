/** Backup and restore of a whole cluster. See docs/operate/backup.md. */
export { backup } from "./backup.js";
export { BackupError, type BackupErrorCode, isBackupError } from "./errors.js";
export { followBackup } from "./feed/follow.js";
export { inspectFeed, verifyFeed } from "./feed/inspect.js";
export { isFeed } from "./feed/location.js";
export type {
  FeedInterval,
  FeedSummary,
  FollowOptions,
  FollowProgress,
  VerifiedFeed,
} from "./feed/options.js";
export type { InDoubt, InDoubtKey, InDoubtRange, InDoubtTransaction } from "./in-doubt.js";
export type { BackupKeyspace, BackupManifest, BackupRescue, BackupShard } from "./manifest.js";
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
} from "./options.js";
export { restore } from "./restore.js";
export {
  type FollowRestoreOptions,
  type FollowRestoreProgress,
  followRestore,
  type StandbyOptions,
} from "./standby/follow-restore.js";
export { type PromoteOptions, type PromoteResult, promote } from "./standby/promote.js";
export { type MemoryStorageOptions, memoryStorage } from "./storage/memory-storage.js";
export { openStorage, type StorageOptions } from "./storage/open-storage.js";
export type {
  BackupStorage,
  ListOptions,
  ObjectReader,
  ObjectWriter,
  StoredObject,
} from "./storage/storage.js";
export { inspectBackup, readBackup, verifyBackup } from "./verify.js";
