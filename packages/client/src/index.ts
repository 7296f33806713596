/** The SDK of Titan. */
export type {
  Change,
  JsonInput,
  JsonValue,
  Remove,
  StandardSchema,
  ValueCodec,
} from "@titan/platform";
export { bytesValues, jsonValues, REMOVE, stringValues } from "@titan/platform";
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
} from "./access-admin.js";
export type * from "./api.js";
export type { ClusterAdmin, CreateKeyspaceOptions, KeyspaceInfo } from "./cluster-admin.js";
export type {
  ClusterNodeStatus,
  ClusterStatus,
  NodeStatus,
  ShardStatus,
} from "./cluster-status.js";
export { type CredentialOptions, optionsFromEnv, type TlsOptions } from "./credential-options.js";
export type { CampaignOptions, Election, Leader, Leadership, ObserveOptions } from "./election.js";
export type { ClientErrorCode, Outcome } from "./errors.js";
export { CLIENT_ERROR_CODES, ClientError, isClientError } from "./errors.js";
export type {
  KeyWatchEvent,
  Watch,
  WatchEvent,
  WatchOptions,
  WatchPosition,
} from "./event-watch.js";
export type { UnaryCalls } from "./gen/unary-calls.js";
export type { CallSummary, InterceptedCall, Interceptor } from "./interceptors.js";
export type { Key, RangeBounds } from "./keys.js";
export type { Lease, LeaseOptions } from "./lease.js";
export type { Lock, LockOptions } from "./lock.js";
export type {
  LogAdmin,
  LogLevelsOptions,
  NodeLogLevel,
  NodeLogLevels,
  SetLogLevelOptions,
} from "./log-admin.js";
export type { Mirror, MirrorOptions } from "./mirror.js";
export type { MirrorChange } from "./mirror-contents.js";
export type { ClientOptions, RetryOptions } from "./options.js";
export type {
  ClientPorts,
  Clock,
  Connection,
  Endpoint,
  LogEntry,
  Logger,
  Random,
  Transport,
} from "./ports.js";
export { RpcFailure } from "./ports.js";
export type { QuotaAdmin, QuotaInfo, QuotaLimits } from "./quotas.js";
export type { DeleteRangeOptions, RangeOptions, ScanOptions, TakeOptions } from "./range-calls.js";
export type { TitanClientConstructor } from "./titan-client.js";
export { TitanClient } from "./titan-client.js";
