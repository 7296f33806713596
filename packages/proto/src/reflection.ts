/** What a server needs to answer reflection, so that grpcurl works without a .proto file. */
import { DESCRIPTORS_BASE64, FILES, SYMBOLS } from "./gen/descriptors.js";

/**
 * Describes titan.v1, grpc.health.v1, grpc.reflection.v1 and google.rpc's error details.
 * @returns a google.protobuf.FileDescriptorSet in wire format, as a copy that the caller owns
 */
export function fileDescriptorSet(): Uint8Array {
  return Uint8Array.from(Buffer.from(DESCRIPTORS_BASE64, "base64"));
}

/** @returns a google.protobuf.FileDescriptorProto in wire format, if a file has this name */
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
