// biome-ignore-all assist/source/organizeImports: in reading order
/** The contract in proto/titan/v1 as TypeScript: services for nice-grpc, and their messages. */

// Every message, enumeration and service of titan.v1, and the table of its calls.
export * from "./gen/titan/v1/index.js";

export { ERROR_DOMAIN, ERROR_REASONS } from "./error-reason.js";
export type { ErrorReason, PolicyReason, QuorumReason } from "./error-reason.js";
export { MAX_ELEMENTS, ProtoError } from "./proto-error.js";
export type { ProtoErrorCode } from "./proto-error.js";

export type { MessageType } from "./message-type.js";

export { describeFile, describeSymbol, fileDescriptorSet } from "./reflection.js";
export {
  ServerReflectionDefinition,
  ServerReflectionRequest,
  ServerReflectionResponse,
} from "./gen/grpc/reflection/v1/codec.js";
export type {
  ErrorResponse,
  ExtensionNumberResponse,
  ExtensionRequest,
  FileDescriptorResponse,
  ListServiceResponse,
  ServerReflectionServiceImplementation,
  ServerStreamingMethodResult,
  ServiceResponse,
} from "./gen/grpc/reflection/v1/reflection.js";

export { HealthDefinition } from "./gen/grpc/health/v1/codec.js";
export type { HealthCheckRequest, HealthCheckResponse } from "./gen/grpc/health/v1/health.js";
export { HealthCheckResponse_ServingStatus as ServingStatus } from "./gen/grpc/health/v1/health.js";
