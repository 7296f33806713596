export { BitcaskLevel } from "./bitcask-level.js";
export { BitcaskLevelError, type BitcaskLevelErrorCode } from "./level-error.js";
export type {
  BitcaskLevelBatchOperation,
  BitcaskLevelBatchOptions,
  BitcaskLevelDelOptions,
  BitcaskLevelOptions,
  BitcaskLevelPutOptions,
} from "./level-options.js";

// The types that the exports above refer to, so that programs can name them.

export type {
  ClearRequest,
  LevelOperation,
  ReadRequest as LevelReadRequest,
  WriteRequest,
} from "./bitcask-level.js";
export type {
  AnySnapshot,
  BitcaskLevelSnapshot,
  IteratorRequest,
  SnapshotRequest as LevelSnapshotRequest,
} from "./iterators.js";
export type { BitcaskLevelErrorInit } from "./level-error.js";
export type {
  ClassicOptions,
  Durability as LevelDurability,
  Expiry as LevelExpiry,
  LevelDbSetting,
  LevelRange,
} from "./level-options.js";
export type { LevelFormat, LevelKey } from "./stored-key.js";
