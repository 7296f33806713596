/** What a server needs to answer reflection, so that grpcurl and its like work without a .proto at hand. */
import { DESCRIPTORS_BASE64, FILES, SYMBOLS } from "./gen/descriptors.js";

/**
 * Full names of the services that every release serves, gRPC's health service among them. An
 * allow-list also needs `KvExtensionServiceDefinition.fullName`.
 */
export const SERVICE_NAMES = Object.freeze([
  "titan.v1.KvService",
  "titan.v1.PipelineService",
  "titan.v1.ClusterService",
  "grpc.health.v1.Health",
] as const);

/**
 * The descriptors of titan.v1, of grpc.health.v1 and grpc.reflection.v1, and of the google.rpc error details that
 * Titan sends, with all that they import.
 * @returns a google.protobuf.FileDescriptorSet in wire format; a fresh copy that the caller owns
 */
export function fileDescriptorSet(): Uint8Array {
  return Uint8Array.from(Buffer.from(DESCRIPTORS_BASE64, "base64"));
}

/** @returns a google.protobuf.FileDescriptorProto in wire format; undefined when no file has this name */
export function describeFile(name: string): Uint8Array | undefined {
  const place = FILES.get(name);
  return place === undefined ? undefined : fileDescriptorSet().subarray(...place);
}

/**
 * The file that declares a service, method, message or enumeration, by full name.
 * @returns as {@link describeFile}
 */
export function describeSymbol(fullName: string): Uint8Array | undefined {
  const file = SYMBOLS.get(fullName);
  return file === undefined ? undefined : describeFile(file);
}
