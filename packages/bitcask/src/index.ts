export {
  type ActiveTransaction,
  type ActiveTransactionCallback,
  bytesValues,
  type Change,
  type Clock,
  type FileHandle,
  type FileStat,
  type FileSystem,
  type InputOf,
  type JsonInput,
  type JsonValue,
  jsonValues,
  NodeFileSystem,
  NodeProcessTable,
  type OpenMode,
  type ProcessIdentity,
  type ProcessTable,
  type Random,
  REMOVE,
  type Remove,
  type StandardSchema,
  SystemClock,
  SystemRandom,
  stringValues,
  type Transaction,
  type TransactionCallback,
  type TransactionEntry,
  type TransactionPutOptions,
  type TransactionRange,
  type Uptime,
  type ValueCodec,
  type ValueOf,
  type ValuesOption,
} from "@titan/platform";
export type {
  CasRequest,
  CasResult,
  Comparison,
  DecodeOptions,
  DeleteRangeOptions,
  Expected,
  IncrementOptions,
  IncrementResult,
  PutEntry,
  TakeOptions,
  TransactionOptions,
  TxnCompare,
  TxnOperation,
  TxnRequest,
  UpdateOptions,
  WriteOperation,
} from "./atomic/requests.js";
export { Bitcask } from "./bitcask.js";
export type { KeysOption, ViewOptions } from "./coding.js";
export { brotliCodec, type Codec, deflateCodec } from "./compression/codec.js";
export type { CompressionOptions } from "./compression/value-packer.js";
export { IndexMemory, MIN_INDEX_MEMORY_BYTES } from "./disk-index/index-memory.js";
export type { EncryptionKeySource, EncryptionOptions } from "./encryption/key-ring.js";
export type { Key, StoredEntry, TxnAnswer, TxnResult } from "./entries.js";
export {
  BitcaskError,
  type BitcaskErrorCode,
  isBitcaskError,
  type WriteOutcome,
} from "./errors.js";
export type { BitcaskEvent, BitcaskObserver } from "./events.js";
export type { CheckpointOptions, CheckpointReport } from "./maintenance/checkpoint.js";
export type { Damage, DamageKind, LostRecord } from "./maintenance/damage.js";
export type { KeyInDoubt } from "./maintenance/keys-in-doubt.js";
export { type RepairOptions, type RepairReport, repair } from "./maintenance/repair.js";
export type { ByteSource } from "./maintenance/restore.js";
export { type RestoreOptions, type RestoreReport, restore } from "./maintenance/restore.js";
export type { CareProgress, IndexVerdict } from "./maintenance/store-examination.js";
export {
  type VerifiedFile,
  type VerifyOptions,
  type VerifyReport,
  verify,
} from "./maintenance/verify.js";
export type { MergeResult } from "./merge/merge.js";
export type {
  BatchOperation,
  BitcaskOptions,
  BitcaskPorts,
  IndexMode,
  MergeOptions,
  PutOptions,
  ReadOptions,
  ScanOptions,
  SyncMode,
  WriteOptions,
} from "./options.js";
export { resizeCacheGroup } from "./read/cache-budget.js";
export { Snapshot } from "./read/snapshot.js";
export type {
  BitcaskStats,
  CacheStats,
  CutZeros,
  DataFileStats,
  IgnoredFile,
  IndexStats,
  MergeStats,
  OpenReport,
  TornTail,
  WriteStats,
} from "./stats.js";
export type { TypedBitcask, TypedSnapshot } from "./typed-bitcask.js";
export type { KeyWatchEvent, Watch, WatchEvent, WatchOptions, WatchPosition } from "./watch/api.js";
