import { ServerReflectionRequest } from "@titan/proto";
import type { CallContext } from "nice-grpc";
import { expect, test } from "vitest";
import { createReflectionService } from "./reflection-service.js";

type Question = NonNullable<ServerReflectionRequest["messageRequest"]>;

test("reflection answers every request in order, including those without a result", async () => {
  const questions: (Question | undefined)[] = [
    { $case: "fileByFilename", value: "titan/v1/kv.proto" },
    { $case: "fileByFilename", value: "none.proto" },
    { $case: "fileContainingSymbol", value: "titan.v1.None" },
    {
      $case: "fileContainingExtension",
      value: { containingType: "titan.v1.PutRequest", extensionNumber: 100 },
    },
    { $case: "allExtensionNumbersOfType", value: "titan.v1.PutRequest" },
    undefined,
  ];
  async function* requests() {
    for (const messageRequest of questions) {
      yield ServerReflectionRequest.create({
        host: "h",
        ...(messageRequest && { messageRequest }),
      });
    }
  }
  const answers: unknown[] = [];
  const responses = createReflectionService([]).serverReflectionInfo(requests(), {} as CallContext);
  for await (const { validHost, originalRequest, messageResponse } of responses) {
    expect([validHost, originalRequest?.messageRequest]).toEqual(["h", questions[answers.length]]);
    const isError = messageResponse?.$case === "errorResponse";
    answers.push(isError ? messageResponse.value?.errorCode : messageResponse?.$case);
  }
  expect(answers).toEqual(["fileDescriptorResponse", 5, 5, 5, "allExtensionNumbersResponse", 12]);
});
