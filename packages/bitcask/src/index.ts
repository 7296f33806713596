export {
  bytesValues,
  type Change,
  classifyError,
  decodeKey,
  type ErrorKind,
  encodeKey,
  type InputOf,
  type JsonInput,
  type JsonValue,
  jsonValues,
  type KeyPart,
  type KeyValueStore,
  keyPrefix,
  type Mixed,
  REMOVE,
  type Remove,
  type StandardSchema,
  stringValues,
  type TemporalValue,
  type TitanStore,
  type Transaction,
  type TransactionCallback,
  type TransactionEntry,
  type TransactionPutOptions,
  type TransactionRange,
  type ValueCodec,
  type ValueOf,
  type ValuesOption,
  type Written,
} from "@titan/kv-common";
export {
  type Clock,
  type FileHandle,
  type FileStat,
  type FileSystem,
  NodeFileSystem,
  NodeProcessTable,
  type ProcessIdentity,
  type ProcessTable,
  type Random,
  SystemClock,
  SystemRandom,
  type Uptime,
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
} from "./api/atomic/requests.js";
export { Bitcask } from "./api/bitcask.js";
export type { CheckpointOptions, CheckpointReport } from "./api/maintenance/checkpoint.js";
export type { Damage, DamageKind, LostRecord } from "./api/maintenance/damage.js";
export type { KeyInDoubt } from "./api/maintenance/keys-in-doubt.js";
export { repair, verify } from "./api/maintenance/on-demand.js";
export type { RepairOptions, RepairReport } from "./api/maintenance/repair.js";
export { type RestoreOptions, type RestoreReport, restore } from "./api/maintenance/restore.js";
export type { CareProgress, IndexVerdict } from "./api/maintenance/store-examination.js";
export type { VerifiedFile, VerifyOptions, VerifyReport } from "./api/maintenance/verify.js";
export type { TypedBitcask, TypedSnapshot } from "./api/typed-bitcask.js";
export type {
  KeyWatchEvent,
  Watch,
  WatchEvent,
  WatchOptions,
  WatchPosition,
} from "./api/watch/api.js";
export type { MergeResult } from "./engine/merge/merge-runner.js";
export { Snapshot } from "./engine/read/snapshot.js";
export type { KeysOption, ViewOptions } from "./model/coding.js";
export { brotliCodec, type Codec, deflateCodec } from "./model/compression/codec.js";
export type { CompressionOptions } from "./model/compression/value-packer.js";
export type { EncryptionKeySource, EncryptionOptions } from "./model/encryption-options.js";
export type { Key, StoredEntry, TxnAnswer, TxnResult } from "./model/entries.js";
export {
  BitcaskError,
  type BitcaskErrorCode,
  isBitcaskError,
  type WriteOutcome,
} from "./model/errors.js";
export type { BitcaskEvent, BitcaskObserver } from "./model/events.js";
export { IndexMemory } from "./model/index-memory.js";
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
} from "./model/options.js";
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
} from "./model/stats.js";

// The types that a program can get from the exports above. With `declaration: true`, it has to name them.

export type {
  AnyValueCodec,
  CodecOption,
  Issue as SchemaIssue,
  KeyOf,
  KeyOnly,
  KeyOr,
  KeyPut,
  PutEntry as CommonPutEntry,
  RawChange,
  RawEntry,
  Revision as WatchRevision,
  TxnOperation as CommonTxnOperation,
  ValueSerializer,
  Verdict as SchemaResult,
  WatchEventOf,
  WriteOperation as CommonWriteOperation,
} from "@titan/kv-common";
export type {
  BasicFileHandle,
  BasicFileStat,
  DirectoryGuard,
  DirectoryRef,
  Liveness,
} from "@titan/platform";
export type { Doubts as KeysInDoubt } from "./api/maintenance/keys-in-doubt.js";
export type {
  CreateView,
  Embedded as EmbeddedFamily,
  OpenBitcask,
  OpenStore,
  StoreOf,
} from "./api/signatures.js";
export type { Entry, KeyedEntry } from "./model/entries.js";
export type { OptionalPorts } from "./model/options.js";
export type { OpenProgress } from "./model/stats.js";
