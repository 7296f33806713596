import { ERROR_REASONS } from "@titan/proto";
import { describe, expect, test } from "vitest";
import { failure } from "../../test/fakes/fake-transport.js";
import { CLIENT_ERROR_CODES } from "../model/errors.js";
import { RpcFailure } from "../model/ports.js";
import { classifyFailure, toClientError } from "./failure-mapping.js";

const READ = { writes: false, retryUnknown: false };
const WRITE = { writes: true, retryUnknown: false };
const REPEATABLE = { writes: true, retryUnknown: true };

const UNAVAILABLE = 14;
const RESOURCE_EXHAUSTED = 8;

describe("codes", () => {
  test("every error reason in the protocol maps to one of the defined error codes", () => {
    const known: readonly string[] = CLIENT_ERROR_CODES;
    for (const reason of ERROR_REASONS) {
      const { code } = classifyFailure(failure(2, reason), READ);
      expect(known, reason).toContain(code);
      if (reason !== "INTERNAL") expect(code, reason).not.toBe("CLIENT_INTERNAL");
    }
  });

  test("every gRPC status has a code, and an unknown reason is classified by its status", () => {
    const known: readonly string[] = CLIENT_ERROR_CODES;
    for (let status = 0; status <= 17; status++) {
      const bare = classifyFailure(failure(status), READ).code;
      expect(known).toContain(bare);
      expect(classifyFailure(failure(status, "FROM_THE_FUTURE"), READ).code).toBe(bare);
    }
  });

  test("a stream reset is classified as an unavailable server, but an internal error is not", () => {
    const reset = failure(13, undefined, { message: "Received RST_STREAM with code 2" });
    expect(classifyFailure(reset, READ)).toMatchObject({ code: "CLIENT_UNAVAILABLE", retry: true });
    expect(classifyFailure(failure(13), READ)).toMatchObject({
      code: "CLIENT_INTERNAL",
      retry: false,
    });
  });
});

describe("outcomes", () => {
  test("a write is not applied when the server says so", () => {
    const refused = failure(UNAVAILABLE, "NO_LEADER", { outcome: "not-applied" });
    expect(classifyFailure(refused, WRITE).outcome).toBe("not-applied");
  });

  test("a write's outcome is unknown unless the server says that it was not applied", () => {
    expect(
      classifyFailure(failure(UNAVAILABLE, "STORE_FAILED", { outcome: "unknown" }), WRITE).outcome,
    ).toBe("unknown");
    expect(classifyFailure(failure(UNAVAILABLE, "NO_LEADER"), WRITE).outcome).toBe("unknown");
    // A status without a reason may be a proxy's, which has passed the write on and dislikes the answer.
    for (let status = 1; status <= 16; status++) {
      expect(classifyFailure(failure(status), WRITE).outcome, String(status)).toBe("unknown");
    }
  });

  const oversized = (message: string, neverSent: boolean) =>
    new RpcFailure({
      status: RESOURCE_EXHAUSTED,
      message,
      neverSent,
      info: undefined,
      retryAfterMs: undefined,
    });

  test("an oversized request is not applied, but a write with an oversized response may be", () => {
    const request = classifyFailure(oversized("Attempted to send message with …", true), WRITE);
    expect(request).toMatchObject({
      code: "CLIENT_INVALID_ARGUMENT",
      outcome: "not-applied",
      retry: false,
    });
    const answer = classifyFailure(
      oversized("Received message larger than max (5 vs 4)", false),
      WRITE,
    );
    expect(answer).toMatchObject({ code: "CLIENT_RESOURCE_EXHAUSTED", outcome: "unknown" });
  });

  test.each([
    ["Received message larger than max (5 vs 4)", false, "the response is too large"],
    ["Attempted to send message with a size larger than 4", true, "send a smaller request"],
  ])(
    "the error for a message over gRPC's limit says what to do (%s)",
    (message, neverSent, advice) => {
      const refused = oversized(message, neverSent);
      const where = { endpoint: "n:1", attempts: 1 };
      const error = toClientError(refused, classifyFailure(refused, WRITE), where);
      expect(error.message).toContain(`n:1: ${message}; ${advice}`);
      expect(error.message).toContain("raise maxMessageBytes");
    },
  );

  test("a call that was never sent is reported as not applied, and is retried", () => {
    const init = { status: UNAVAILABLE, message: "", info: undefined, retryAfterMs: undefined };
    const verdict = classifyFailure(new RpcFailure({ ...init, neverSent: true }), WRITE);
    expect(verdict).toMatchObject({ outcome: "not-applied", retry: true, endpoint: "broken" });
  });

  test("a failed read always has the outcome not-applied", () => {
    expect(classifyFailure(failure(UNAVAILABLE), READ).outcome).toBe("not-applied");
  });
});

describe("retries", () => {
  test("a write of unknown outcome is retried only when it may be repeated", () => {
    const cut = failure(UNAVAILABLE);
    expect(classifyFailure(cut, WRITE).retry).toBe(false);
    expect(classifyFailure(cut, REPEATABLE).retry).toBe(true);
    expect(classifyFailure(cut, READ).retry).toBe(true);
  });

  test("transient failures are retried, and permanent ones are not", () => {
    const overloaded = failure(RESOURCE_EXHAUSTED, "OVERLOADED", { outcome: "not-applied" });
    const full = failure(RESOURCE_EXHAUSTED, "DISK_FULL", { outcome: "not-applied" });
    expect(classifyFailure(overloaded, WRITE).retry).toBe(true);
    expect(classifyFailure(full, WRITE).retry).toBe(false);
    for (const status of [2, 3, 5, 6, 7, 8, 9, 11, 12, 15, 16]) {
      expect(classifyFailure(failure(status), READ).retry, String(status)).toBe(false);
    }
  });
});

test("a broken endpoint is distinguished from one that should only be deprioritized", () => {
  expect(classifyFailure(failure(UNAVAILABLE), READ).endpoint).toBe("broken");
  expect(classifyFailure(failure(UNAVAILABLE, "NOT_SERVING"), READ).endpoint).toBe("broken");
  expect(classifyFailure(failure(UNAVAILABLE, "STORE_FAILED"), READ).endpoint).toBe("broken");
  expect(classifyFailure(failure(UNAVAILABLE, "NO_LEADER"), READ).endpoint).toBe("elsewhere");
  expect(classifyFailure(failure(RESOURCE_EXHAUSTED, "OVERLOADED"), READ).endpoint).toBe("fine");
});

test("the caller's error includes all details that the server sent", () => {
  const cause = failure(RESOURCE_EXHAUSTED, "OVERLOADED", { outcome: "unknown", retryAfterMs: 7 });
  const error = toClientError(cause, classifyFailure(cause, WRITE), {
    endpoint: "n1:7420",
    attempts: 2,
  });
  expect(error).toMatchObject({
    code: "CLIENT_OVERLOADED",
    outcome: "unknown",
    reason: "OVERLOADED",
    metadata: { outcome: "unknown" },
    retryAfterMs: 7,
    endpoint: "n1:7420",
    attempts: 2,
    cause,
  });
});
