import { expect, expectTypeOf, test } from "vitest";
import type { RetryOptions } from "../src/index.js";
import { createTestServer } from "../src/testing/index.js";

test.each([
  { reason: "RATE_LIMITED", countsRateLimited: false, result: "v" },
  { reason: "RATE_LIMITED", countsRateLimited: undefined, result: "RATE_LIMITED" },
  { reason: "OVERLOADED", countsRateLimited: false, result: "OVERLOADED" },
] as const)("a call with two tries that is refused three times: %j", async (row) => {
  await using server = createTestServer();
  const { reason, countsRateLimited } = row;
  const retry = { maxAttempts: 2, countsRateLimited };
  const client = server.client({ retry, timeoutMs: 60_000 });
  await client.put("k", "v");
  // The test server has no quotas, so its types lack this reason.
  const failure = { method: "get", reason: reason as "OVERLOADED" } as const;
  for (let time = 0; time < 3; time += 1) server.failNext(failure);
  expect(await client.get("k").catch((error) => error.reason)).toBe(row.result);
});

test.each([
  { outcome: "unknown", limitsUnknown: false, result: 1 },
  { outcome: "unknown", limitsUnknown: undefined, result: "unknown" },
  { outcome: "not-applied", limitsUnknown: false, result: "not-applied" },
] as const)("a write with two tries that fails once, and is then refused: %j", async (row) => {
  await using server = createTestServer();
  const retry = { maxAttempts: 2, limitsUnknown: row.limitsUnknown };
  const client = server.client({ retry, timeoutMs: 60_000 });
  server.failNext({ method: "increment", outcome: row.outcome });
  server.failNext({ method: "increment", reason: "OVERLOADED", times: 3 });
  const result = client.increment("n").then(
    ({ value }) => value,
    (error) => error.outcome,
  );
  expect(await result).toBe(row.result);
});

// The type check verifies this test.
test("all fields of RetryOptions are numbers, as in 0.6.0", () => {
  expectTypeOf<RetryOptions[keyof RetryOptions]>().toEqualTypeOf<number | undefined>();
});
