/** What the entry points of both clients, gRPC and fetch, export. */
export type {
  Change,
  ErrorKind,
  JsonInput,
  JsonValue,
  KeyPart,
  KeyValueStore,
  Remove,
  StandardSchema,
  StoredEntry,
  TemporalValue,
  TitanStore,
  Transaction,
  TransactionCallback,
  TransactionEntry,
  TransactionOptions,
  TransactionPutOptions,
  TransactionRange,
  ValueCodec,
} from "@titan/kv-common";
export {
  bytesValues,
  classifyError,
  decodeKey,
  encodeKey,
  jsonValues,
  keyPrefix,
  REMOVE,
  stringValues,
} from "@titan/kv-common";
export type { WatchPosition } from "./call/history-places.js";
export type {
  AccessAdmin,
  AccessInfo,
  AccessMode,
  AccessModeOptions,
  CallerInfo,
  Grant,
  NewToken,
  Permission,
  RoleInfo,
  TokenOptions,
  UserInfo,
  UserOptions,
} from "./features/admin/access-admin.js";
export type { AlterAdmin, AlterOptions, KeyspaceChanges } from "./features/admin/alter-admin.js";
export type {
  ClusterAdmin,
  CreateKeyspaceOptions,
  InitOptions,
  InitStatus,
  KeyspaceInfo,
  LeaveOptions,
  QuorumSettings,
} from "./features/admin/cluster-admin.js";
export type {
  CallActivity,
  ClusterNodeStatus,
  ClusterStatus,
  ContinuousBackupStatus,
  DiskIndexStatus,
  NodeStatus,
  ShardStatus,
  TransactionStatus,
} from "./features/admin/cluster-status.js";
export type { KeyLocation } from "./features/admin/key-location.js";
export type {
  LogAdmin,
  LogLevelsOptions,
  NodeLogLevel,
  NodeLogLevels,
  SetLogLevelOptions,
} from "./features/admin/log-admin.js";
export type { QuotaAdmin, QuotaInfo, QuotaLimits } from "./features/admin/quota-admin.js";
export type * from "./features/client/api.js";
export type {
  CampaignOptions,
  Election,
  Leader,
  Leadership,
  ObserveOptions,
} from "./features/locks/election.js";
export type { Lease, LeaseOptions } from "./features/locks/lease.js";
export type { Lock, LockOptions } from "./features/locks/lock.js";
export type {
  DeleteRangeOptions,
  RangeOptions,
  ScanOptions,
} from "./features/operations/range-calls.js";
export type * from "./features/operations/snapshot-api.js";
export type { TakeOptions } from "./features/operations/take.js";
export type * from "./features/quorum/api.js";
export type { Mirror, MirrorOptions } from "./features/watch/mirror.js";
export type { MirrorChange } from "./features/watch/mirror-contents.js";
export type { KeyWatchEvent, Watch, WatchEvent, WatchOptions } from "./features/watch/watch.js";
export type { UnaryCalls } from "./gen/unary-calls.js";
export type { ClientErrorCode, Outcome } from "./model/errors.js";
export { CLIENT_ERROR_CODES, ClientError, isClientError } from "./model/errors.js";
export type { CallSummary, InterceptedCall, Interceptor } from "./model/interceptors.js";
export type { Key, RangeBounds } from "./model/keys.js";
export type { RetryOptions } from "./model/options.js";
export type { Clock, LogEntry, Logger, Random } from "./model/ports.js";

// The types that those above mention, so that programs can name them.

export type {
  AnyValueCodec,
  CasRequest as CommonCasRequest,
  CasResult as CommonCasResult,
  CodecOption,
  DecodeOptions as CommonDecodeOptions,
  DeleteRangeOptions as CommonDeleteRangeOptions,
  Expected as CommonExpected,
  IncrementResult as CommonIncrementResult,
  InputOf,
  Issue as SchemaIssue,
  KeyOf,
  KeyOnly,
  KeyOr,
  KeyPut,
  KeysOption,
  KeyWatchEvent as CommonKeyWatchEvent,
  Mixed,
  OrderedRange,
  PutOptions as CommonPutOptions,
  RangeOptions as CommonRangeOptions,
  RawChange,
  RawEntry,
  Revision as WatchRevision,
  ScanOptions as CommonScanOptions,
  SchedulingOptions,
  TakeOptions as CommonTakeOptions,
  TxnAnswer as CommonTxnAnswer,
  TxnCompare as CommonTxnCompare,
  TxnOperation as CommonTxnOperation,
  TxnRequest as CommonTxnRequest,
  TxnResult as CommonTxnResult,
  UncheckedValues,
  ValueOf,
  ValueSerializer,
  ValuesOption as CommonValuesOption,
  Verdict as SchemaResult,
  Watch as CommonWatch,
  WatchEvent as CommonWatchEvent,
  WatchEventOf,
  WatchOptions as CommonWatchOptions,
  WatchPosition as CommonWatchPosition,
  WriteOperation as CommonWriteOperation,
  Written,
} from "@titan/kv-common";
export type {
  BalancerActivity,
  BalancerPlan,
  BlockedWork,
  Stall,
  Trouble,
  TroubleValue,
} from "@titan/platform/status-sentences";
export type { HotSpot } from "./features/admin/cluster-status.js";
export type { StatusOptions } from "./features/admin/status-request.js";
export type { TitanClient as TitanClientApi } from "./features/client/api.js";
export type { CountOptions } from "./features/operations/range-calls.js";
export type { QuorumWriteOptions } from "./features/quorum/api.js";
export type { EventOf, EventWith, IsEvent, ReadingOf, Readings } from "./features/watch/watch.js";
export type { ClientErrorInit } from "./model/errors.js";
export type { RetryUnknown as RetryUnknownOption } from "./model/requests.js";
