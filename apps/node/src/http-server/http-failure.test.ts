import { expect, test } from "vitest";
import { errorBodyOf } from "./http-failure.js";

test.each([
  ["read.at_least", "there is no shard 9", "atLeast"],
  ["write_id", "was already used for a different request", "Idempotency-Key"],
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
