/** What the entry points of both clients, gRPC and fetch, export. */
export type {
  ActiveTransaction,
  ActiveTransactionCallback,
  Change,
  JsonInput,
  JsonValue,
  Remove,
  StandardSchema,
  Transaction,
  TransactionCallback,
  TransactionEntry,
  TransactionOptions,
  TransactionPutOptions,
  TransactionRange,
  ValueCodec,
} from "@titan/kv-common";
export { bytesValues, jsonValues, REMOVE, stringValues } from "@titan/kv-common";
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
} from "./admin/access-admin.js";
export type { AlterAdmin, AlterOptions, KeyspaceChanges } from "./admin/alter-admin.js";
export type {
  ClusterAdmin,
  CreateKeyspaceOptions,
  KeyspaceInfo,
  LeaveOptions,
  QuorumSettings,
} from "./admin/cluster-admin.js";
export type {
  CallActivity,
  ClusterNodeStatus,
  ClusterStatus,
  ContinuousBackupStatus,
  DiskIndexStatus,
  NodeStatus,
  ShardStatus,
  TransactionStatus,
} from "./admin/cluster-status.js";
export type { KeyLocation } from "./admin/key-location.js";
export type {
  LogAdmin,
  LogLevelsOptions,
  NodeLogLevel,
  NodeLogLevels,
  SetLogLevelOptions,
} from "./admin/log-admin.js";
export type { QuotaAdmin, QuotaInfo, QuotaLimits } from "./admin/quota-admin.js";
export type * from "./api.js";
export type { CallSummary, InterceptedCall, Interceptor } from "./call/interceptors.js";
export type { ClientErrorCode, Outcome } from "./errors.js";
export { CLIENT_ERROR_CODES, ClientError, isClientError } from "./errors.js";
export type { UnaryCalls } from "./gen/unary-calls.js";
export type { Key, RangeBounds } from "./keys.js";
export type {
  CampaignOptions,
  Election,
  Leader,
  Leadership,
  ObserveOptions,
} from "./locks/election.js";
export type { Lease, LeaseOptions } from "./locks/lease.js";
export type { Lock, LockOptions } from "./locks/lock.js";
export type { RetryOptions } from "./options.js";
export type { Clock, LogEntry, Logger, Random } from "./ports.js";
export type * from "./quorum/api.js";
export type { DeleteRangeOptions, RangeOptions, ScanOptions, TakeOptions } from "./range-calls.js";
export type * from "./snapshot/api.js";
export type { WatchPosition } from "./watch/history-places.js";
export type { Mirror, MirrorOptions } from "./watch/mirror.js";
export type { MirrorChange } from "./watch/mirror-contents.js";
export type { KeyWatchEvent, Watch, WatchEvent, WatchOptions } from "./watch/watch.js";
