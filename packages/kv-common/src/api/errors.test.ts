import { expect, test } from "vitest";
import { classifyError } from "./errors.js";

test.each([
  ["too-large", { code: "BITCASK_BATCH_TOO_LARGE" }],
  ["too-large", { code: "CLIENT_INVALID_ARGUMENT", reason: "TRANSACTION_TOO_LARGE" }],
  ["unsupported", { code: "CLIENT_FAILED_PRECONDITION", reason: "NEEDS_CONSENSUS" }],
  ["compacted", { code: "CLIENT_FAILED_PRECONDITION", metadata: { snapshot: "lost" } }],
  ["overloaded", { code: "CLIENT_RESOURCE_EXHAUSTED", metadata: { snapshot: "limit" } }],
  ["full", { code: "CLIENT_RESOURCE_EXHAUSTED", reason: "QUOTA_EXCEEDED" }],
  ["timeout", { code: "CLIENT_TIMEOUT", reason: "OVERLOADED" }],
  ["other", { code: "BITCASK_OF_A_LATER_RELEASE" }],
])("classifyError gives the kind %s for %j, whatever its outcome", (kind, error) => {
  expect(classifyError(error)).toEqual({ kind, outcome: "not-applied" });
  expect(classifyError({ ...error, outcome: "unknown" })).toEqual({ kind, outcome: "unknown" });
});

test.each([undefined, null, "text", { code: 7 }, { code: "ENOENT" }])(
  "classifyError gives the kind other and an unknown outcome for %j",
  (error) => {
    expect(classifyError(error)).toEqual({ kind: "other", outcome: "unknown" });
  },
);
