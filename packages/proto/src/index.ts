// biome-ignore-all assist/source/organizeImports: in reading order
/**
 * The contract of a Titan cluster as TypeScript: services for nice-grpc, and the messages they carry.
 * What a message or field means is written in proto/titan/v1, and in the comments of the types here.
 */

// Every message, enumeration and service of titan.v1, and the table of its calls.
export * from "./gen/titan/v1/index.js";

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
