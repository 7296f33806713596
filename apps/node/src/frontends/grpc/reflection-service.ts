/** grpc.reflection.v1, from which tools such as grpcurl learn the services without a .proto. */
import {
  describeFile,
  describeSymbol,
  HealthDefinition,
  SERVICES,
  ServerReflectionDefinition,
  type ServerReflectionRequest,
  type ServerReflectionResponse,
  type ServerReflectionServiceImplementation,
} from "@titan/proto";
import { Status } from "nice-grpc";
import type { ExtraSchema } from "../../calls/rpc/extra-services.js";

/** The services that a node reports the health of. */
export const SERVED_NAMES: readonly string[] = [...Object.values(SERVICES), HealthDefinition].map(
  ({ fullName }) => fullName,
);

type Question = ServerReflectionRequest["messageRequest"];
type Answer = NonNullable<ServerReflectionResponse["messageResponse"]>;

/** @param extras describe the services that the port serves in addition to Titan's own API */
export function createReflectionService(
  extras: readonly ExtraSchema[],
): ServerReflectionServiceImplementation {
  return {
    async *serverReflectionInfo(requests) {
      for await (const request of requests) {
        const messageResponse = answer(request.messageRequest, extras);
        yield { validHost: request.host, originalRequest: request, messageResponse };
      }
    },
  };
}

function answer(question: Question, extras: readonly ExtraSchema[]): Answer {
  switch (question?.$case) {
    case "listServices": {
      const added = extras.flatMap(({ serviceNames }) => serviceNames);
      const names = [...SERVED_NAMES, ServerReflectionDefinition.fullName, ...added];
      return { $case: "listServicesResponse", value: { service: names.map((name) => ({ name })) } };
    }
    case "fileByFilename": {
      const extra = extras.find(({ fileName }) => fileName === question.value);
      return file(extra?.descriptor ?? describeFile(question.value), question.value);
    }
    case "fileContainingSymbol": {
      const extra = extras.find(({ symbols }) => symbols.has(question.value));
      return file(extra?.descriptor ?? describeSymbol(question.value), question.value);
    }
    case "fileContainingExtension":
      return failure(Status.NOT_FOUND, "there are no extensions");
    case "allExtensionNumbersOfType":
      return {
        $case: "allExtensionNumbersResponse",
        value: { baseTypeName: question.value },
      };
    case undefined:
      return failure(Status.UNIMPLEMENTED, "unsupported reflection request");
  }
}

function file(descriptor: Uint8Array | undefined, name: string): Answer {
  if (descriptor === undefined) return failure(Status.NOT_FOUND, `there is no ${name}`);
  return { $case: "fileDescriptorResponse", value: { fileDescriptorProto: [descriptor] } };
}

function failure(errorCode: Status, errorMessage: string): Answer {
  return { $case: "errorResponse", value: { errorCode, errorMessage } };
}
