/** Adds reflection to a server, and the services outside the contract. */

import {
  ServerReflectionDefinition,
  type ServerReflectionServiceImplementation,
} from "@titan/proto";
import type { Server } from "nice-grpc";
import type { ExtraSchema, ExtraServices } from "../rpc/extra-services.js";
import type { Route } from "./grpc-call.js";
import { reflectionService } from "./reflection-service.js";

/** Its messages are those of v1 on the wire. grpcurl knows no other before 1.8.8. */
const ALPHA_REFLECTION = "grpc.reflection.v1alpha.ServerReflection";

export function addExtraServices(
  server: Server,
  routes: Map<string, Route>,
  extra: ExtraServices | undefined,
): void {
  if (extra === undefined) return server.add(ServerReflectionDefinition, reflectionService);
  const reflection = reflectionWith(extra.schema);
  for (const fullName of [ServerReflectionDefinition.fullName, ALPHA_REFLECTION])
    server.add({ ...ServerReflectionDefinition, fullName }, reflection);
  for (const { path, method, decode, encode, handle } of extra.methods) {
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

function reflectionWith(schema: ExtraSchema): ServerReflectionServiceImplementation {
  const file = { fileDescriptorProto: [schema.descriptor] };
  return {
    async *serverReflectionInfo(requests, context) {
      for await (const response of reflectionService.serverReflectionInfo(requests, context)) {
        const question = response.originalRequest?.messageRequest;
        let answer = response.messageResponse;
        if (answer?.$case === "listServicesResponse") {
          const added = schema.serviceNames.map((name) => ({ name }));
          answer = { ...answer, value: { service: [...(answer.value?.service ?? []), ...added] } };
        } else if (
          (question?.$case === "fileByFilename" && question.value === schema.fileName) ||
          (question?.$case === "fileContainingSymbol" && schema.symbols.has(question.value ?? ""))
        ) {
          answer = { $case: "fileDescriptorResponse", value: file };
        }
        yield { ...response, messageResponse: answer };
      }
    },
  };
}
