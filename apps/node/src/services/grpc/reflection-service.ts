/** grpc.reflection.v1, from which tools such as grpcurl learn the services without a .proto. */
import {
  describeFile,
  describeSymbol,
  SERVICE_NAMES,
  SERVICES,
  type ServerReflectionRequest,
  type ServerReflectionResponse,
  type ServerReflectionServiceImplementation,
} from "@titan/proto";
import { Status } from "nice-grpc";

/** The services that a node reports the health of. */
export const SERVED_NAMES: readonly string[] = [
  ...new Set([...SERVICE_NAMES, ...Object.values(SERVICES).map(({ fullName }) => fullName)]),
];

/** Reflection describes these by name, but its list stays as it was released. */
const UNLISTED = new Set([
  "titan.v1.AlterService",
  "titan.v1.FeedService",
  "titan.v1.RescueService",
  "titan.v1.RestoreService",
  "titan.v1.SnapshotService",
  "titan.v1.StandbyService",
  "titan.v1.WatchService",
]);

type Question = ServerReflectionRequest["messageRequest"];
type Answer = NonNullable<ServerReflectionResponse["messageResponse"]>;

export const reflectionService: ServerReflectionServiceImplementation = {
  async *serverReflectionInfo(requests) {
    for await (const request of requests) {
      const messageResponse = answer(request.messageRequest);
      yield { validHost: request.host, originalRequest: request, messageResponse };
    }
  },
};

function answer(question: Question): Answer {
  switch (question?.$case) {
    case "listServices": {
      const service = SERVED_NAMES.filter((name) => !UNLISTED.has(name)).map((name) => ({ name }));
      return { $case: "listServicesResponse", value: { service } };
    }
    case "fileByFilename":
      return file(describeFile(question.value), question.value);
    case "fileContainingSymbol":
      return file(describeSymbol(question.value), question.value);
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
