import { expect, test } from "vitest";
import { reusedWriteId } from "../model/kv/kv-error.js";
import { errorBodyOf } from "./http-failure.js";

test.each([
  ["read.at_least", "there is no shard 9", "atLeast"],
  ["write_id.sequence", "is too large", "the number in Idempotency-Key"],
  ["ttl_ms", "is too long", "ttl (in ms)"],
  ["ttl_ms", "is not a parameter of this request", "ttl_ms"],
  ["cursor", "expected base64", "cursor"],
])("the message for %s (%s) names %s", (field, problem, name) => {
  const { error } = errorBodyOf({
    status: "INVALID_ARGUMENT",
    reason: "FIELD_INVALID",
    message: `${field}: ${problem}`,
    metadata: { field },
    retryMs: undefined,
  });
  expect(error).toMatchObject({ message: `${name}: ${problem}`, metadata: { field } });
});

test("the message for a reused key says that the first request may have been applied", () => {
  const { message, metadata } = reusedWriteId();
  const failure = { status: "INVALID_ARGUMENT", reason: "FIELD_INVALID" } as const;
  expect(errorBodyOf({ ...failure, message, metadata, retryMs: undefined }).error).toMatchObject({
    message: expect.stringMatching(/^Idempotency-Key: .* may have been applied/),
    metadata: { field: "write_id" },
  });
});
