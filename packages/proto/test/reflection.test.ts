/** The descriptors for server reflection, beside what really travels. */
import { createFileRegistry, fromBinary, ScalarType } from "@bufbuild/protobuf";
import { FileDescriptorProtoSchema, FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import { HealthDefinition } from "nice-grpc-server-health";
import { expect, test } from "vitest";
import {
  describeFile,
  describeSymbol,
  ERROR_REASONS,
  fileDescriptorSet,
  SERVICES,
} from "../src/index.js";

const registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, fileDescriptorSet()));
const definitions = [...Object.values(SERVICES), HealthDefinition];

test("gRPC reflection describes every service, with the methods that are served", () => {
  for (const { fullName, methods } of definitions) {
    const described = registry.getService(fullName)?.methods.map(({ name, methodKind }) => ({
      name,
      responseStream: methodKind === "server_streaming" || methodKind === "bidi_streaming",
    }));
    const served = Object.values(methods).map(({ name, responseStream }) => ({
      name,
      responseStream,
    }));
    expect(described).toEqual(served);
  }
});

test("the health messages are those that nice-grpc's health service sends", () => {
  const { requestType, responseType } = HealthDefinition.methods.check;
  expect([...requestType.encode({ service: "a" }).finish()]).toEqual([0x0a, 1, 97]);
  expect([...responseType.encode({ status: 2 as never }).finish()]).toEqual([0x08, 2]);
  const service = registry.getMessage("grpc.health.v1.HealthCheckRequest")?.field["service"];
  expect([service?.number, service?.scalar]).toEqual([1, ScalarType.STRING]);
  const status = registry.getMessage("grpc.health.v1.HealthCheckResponse")?.field["status"];
  expect([status?.number, status?.enum?.value[2]?.name]).toEqual([1, "NOT_SERVING"]);
});

test("the error details that Titan sends can be printed", () => {
  expect(registry.getMessage("google.rpc.ErrorInfo")?.fields.map(({ name }) => name)).toEqual([
    "reason",
    "domain",
    "metadata",
  ]);
  const delay = registry.getMessage("google.rpc.RetryInfo")?.field["retryDelay"];
  expect(delay?.message?.typeName).toBe("google.protobuf.Duration");
});

test("ERROR_REASONS matches the ErrorReason enum without its prefix", () => {
  const described = registry.getEnum("titan.v1.ErrorReason")?.values.map(({ name }) => name) ?? [];
  expect(described[0]).toBe("ERROR_REASON_UNSPECIFIED");
  expect(described.slice(1)).toEqual(ERROR_REASONS.map((reason) => `ERROR_REASON_${reason}`));
});

test("each caller owns its copy of the descriptors", () => {
  fileDescriptorSet().fill(0);
  expect(fileDescriptorSet()[0]).toBe(0x0a);
});

test("reflection finds each .proto file by its name, and by the symbols that it declares", () => {
  const nameOf = (bytes: Uint8Array = new Uint8Array()) =>
    fromBinary(FileDescriptorProtoSchema, bytes).name;
  for (const { proto } of registry.files) expect(nameOf(describeFile(proto.name))).toBe(proto.name);
  const declared = {
    "titan.v1.KvService": "titan/v1/kv.proto",
    "titan.v1.KvService.Put": "titan/v1/kv.proto",
    "titan.v1.PutRequest": "titan/v1/kv.proto",
    "titan.v1.ErrorReason": "titan/v1/error.proto",
    "grpc.health.v1.HealthCheckResponse.ServingStatus": "grpc/health/v1/health.proto",
  };
  for (const [symbol, file] of Object.entries(declared)) {
    expect(nameOf(describeSymbol(symbol))).toBe(file);
  }
  expect([describeFile("titan.v1.KvService"), describeSymbol("constructor")]).toEqual([
    undefined,
    undefined,
  ]);
});
