// biome-ignore-all assist/source/organizeImports: in reading order
/**
 * The contract of a Titan cluster as TypeScript: services for nice-grpc, and the messages they carry.
 * What a message or field means is written in proto/titan/v1, and in the comments of the types here.
 */

// Keys and values.
export {
  BatchRequest,
  BatchResponse,
  Change,
  CloseSessionRequest,
  CloseSessionResponse,
  Compacted,
  Compare,
  CompareAndSetRequest,
  CompareAndSetResponse,
  DeleteOperation,
  DeleteRangeRequest,
  DeleteRangeResponse,
  DeleteRequest,
  DeleteResponse,
  ExpireRequest,
  ExpireResponse,
  GetOperation,
  GetRequest,
  GetResponse,
  IncrementRequest,
  IncrementResponse,
  KeyRange,
  KeyValue,
  KvExtensionServiceDefinition,
  KvServiceDefinition,
  OpenSessionRequest,
  OpenSessionResponse,
  PutOperation,
  PutRequest,
  PutResponse,
  ReadOptions,
  ScanRequest,
  ScanResponse,
  ShardRevision,
  TakeRequest,
  TakeResponse,
  TxnOperation,
  TxnRequest,
  TxnResponse,
  TxnResult,
  WatchRequest,
  WatchResponse,
  WriteId,
  WriteOperation,
} from "./gen/titan/v1/codec.js";
export { ChangeKind, CompareOperator, Consistency } from "./gen/titan/v1/kv.js";
export type {
  DeepPartial,
  KvExtensionServiceClient,
  KvExtensionServiceImplementation,
  KvServiceClient,
  KvServiceImplementation,
} from "./gen/titan/v1/kv.js";

// Backup and restore.
export {
  BackupServiceDefinition,
  PinnedKeyspace,
  PinShardsRequest,
  PinShardsResponse,
  ReadPinRequest,
  ReadPinResponse,
  RenewPinsRequest,
  RenewPinsResponse,
  RestoreEntriesRequest,
  RestoreEntriesResponse,
  ShardPin,
  ShardToPin,
} from "./gen/titan/v1/codec.js";
export type { BackupServiceClient, BackupServiceImplementation } from "./gen/titan/v1/backup.js";

// Administration.
export {
  ClusterNode,
  ClusterReplica,
  ClusterServiceDefinition,
  ClusterShard,
  ClusterStatus,
  CreateKeyspaceRequest,
  CreateKeyspaceResponse,
  DropKeyspaceRequest,
  DropKeyspaceResponse,
  GetClusterMapRequest,
  GetClusterMapResponse,
  GetStatusRequest,
  GetStatusResponse,
  HelloRequest,
  HelloResponse,
  JoinRequest,
  JoinResponse,
  Keyspace,
  LeaveRequest,
  LeaveResponse,
  Limits,
  ListKeyspacesRequest,
  ListKeyspacesResponse,
  NodeStatus,
  ReplicaStatus,
  SetBalancerRequest,
  SetBalancerResponse,
  ShardStatus,
  StoreStatus,
  TransferLeaderRequest,
  TransferLeaderResponse,
} from "./gen/titan/v1/codec.js";
export { NodeState } from "./gen/titan/v1/cluster.js";
export type {
  ClusterServiceClient,
  ClusterServiceImplementation,
} from "./gen/titan/v1/cluster.js";

// Log levels.
export {
  ComponentLogLevel,
  GetLogLevelsRequest,
  GetLogLevelsResponse,
  MonitoringServiceDefinition,
  NodeLogLevels,
  SetLogLevelRequest,
  SetLogLevelResponse,
} from "./gen/titan/v1/codec.js";
export type {
  MonitoringServiceClient,
  MonitoringServiceImplementation,
} from "./gen/titan/v1/monitoring.js";

// Users and roles.
export {
  AccessGrant,
  AccessRole,
  AccessServiceDefinition,
  AccessToken,
  AccessUser,
  AddTokenRequest,
  AddTokenResponse,
  ChangeRoleRequest,
  ChangeRoleResponse,
  ChangeUserRequest,
  ChangeUserResponse,
  DeleteRoleRequest,
  DeleteRoleResponse,
  DeleteUserRequest,
  DeleteUserResponse,
  ExportAccessRequest,
  ExportAccessResponse,
  GetAccessRequest,
  GetAccessResponse,
  ImportAccessRequest,
  ImportAccessResponse,
  RevokeTokenRequest,
  RevokeTokenResponse,
  SetAccessModeRequest,
  SetAccessModeResponse,
  WhoAmIRequest,
  WhoAmIResponse,
} from "./gen/titan/v1/codec.js";
export type { AccessServiceClient, AccessServiceImplementation } from "./gen/titan/v1/access.js";

// Calls of KvService, pipelined.
export {
  FailureDetail,
  PipelineAnswer,
  PipelineCall,
  PipelineFailure,
  PipelineRequest,
  PipelineResponse,
  PipelineServiceDefinition,
  ShardLeader,
} from "./gen/titan/v1/codec.js";
export type {
  PipelineServiceClient,
  PipelineServiceImplementation,
} from "./gen/titan/v1/pipeline.js";

// All services together.
export { METHODS, SERVICES } from "./services.js";
export type { Methods } from "./services.js";

// Quotas.
export {
  KeyspaceQuota,
  ListQuotasRequest,
  ListQuotasResponse,
  QuotaServiceDefinition,
  SetQuotaRequest,
  SetQuotaResponse,
} from "./gen/titan/v1/codec.js";
export type { QuotaServiceClient, QuotaServiceImplementation } from "./gen/titan/v1/quota.js";

// Errors.
export { ERROR_DOMAIN, ERROR_REASONS } from "./error-reason.js";
export type { ErrorReason, PolicyReason } from "./error-reason.js";
export { MAX_ELEMENTS, ProtoError } from "./proto-error.js";
export type { ProtoErrorCode } from "./proto-error.js";

// What a message can do.
export type { MessageType } from "./message-type.js";

// Server reflection.
export { describeFile, describeSymbol, fileDescriptorSet, SERVICE_NAMES } from "./reflection.js";
export {
  ServerReflectionDefinition,
  ServerReflectionRequest,
  ServerReflectionResponse,
} from "./gen/grpc/reflection/v1/codec.js";
export type { ServerReflectionServiceImplementation } from "./gen/grpc/reflection/v1/reflection.js";
