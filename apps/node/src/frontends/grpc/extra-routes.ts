/** Registers gRPC reflection on a server, and any extra services that are not in Titan's own API. */

import { ServerReflectionDefinition } from "@titan/proto";
import type { Server } from "nice-grpc";
import type { ExtraSchema, ExtraServices } from "../../calls/rpc/extra-services.js";
import { alphaReflectionFile } from "./descriptors.js";
import type { Route } from "./grpc-call.js";
import { createReflectionService } from "./reflection-service.js";

/** This service has the same wire format as v1. Before 1.8.8, grpcurl supports only this version. */
const ALPHA_REFLECTION = "grpc.reflection.v1alpha.ServerReflection";
const ALPHA_FILE = "grpc/reflection/v1alpha/reflection.proto";

export function addExtraServices(
  server: Server,
  routes: Map<string, Route>,
  extra: ExtraServices | undefined,
): void {
  const alpha: ExtraSchema = {
    serviceNames: [ALPHA_REFLECTION],
    fileName: ALPHA_FILE,
    descriptor: alphaReflectionFile(ALPHA_FILE),
    symbols: new Set([ALPHA_REFLECTION, `${ALPHA_REFLECTION}.ServerReflectionInfo`]),
  };
  const reflection = createReflectionService(extra ? [alpha, extra.schema] : [alpha]);
  for (const fullName of [ServerReflectionDefinition.fullName, ALPHA_REFLECTION])
    server.add({ ...ServerReflectionDefinition, fullName }, reflection);
  for (const { path, method, decode, encode, handle } of extra?.methods ?? []) {
    routes.set(path, { method, handle });
    const definition = {
      path,
      requestStream: false,
      responseStream: false,
      requestDeserialize: decode,
      responseSerialize: encode,
      options: {},
    };
    server.add({ [path]: definition } as never, { [path]: handle } as never);
  }
}
