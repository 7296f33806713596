import { expect, test } from "vitest";
import { KvError } from "../../model/kv/kv-error.js";
import { silentLogger } from "../../model/logger.js";
import { RpcErrors } from "./rpc-error.js";

function newErrors() {
  const logged: { fields: object; message: string }[] = [];
  const errors = new RpcErrors({
    logger: { ...silentLogger, error: (fields, message) => logged.push({ fields, message }) },
    nextIncident: () => "incident-1",
  });
  const describe = (error: unknown, kind: "read" | "write" = "write") =>
    errors.describe(error, kind);
  return { describe, logged };
}

/** As the store throws it; another copy of the package would not be an instance of ours. */
function storeError(code: string, more: object = {}): Error {
  return Object.assign(new Error(`secret path /data/${code}`), { code, ...more });
}

test("an unexpected error becomes INTERNAL, and its message is logged but not returned", () => {
  const { describe, logged } = newErrors();
  const defect = new TypeError("cannot read secret of undefined");
  const failure = describe(defect);
  expect(failure).toMatchObject({ status: "INTERNAL", metadata: { outcome: "unknown" } });
  expect(failure.message).toContain("incident-1");
  expect(JSON.stringify(failure)).not.toContain("secret");
  expect(logged).toMatchObject([{ fields: { error: defect, incident: "incident-1" } }]);
});

test.each([
  ["BITCASK_DISK_FULL", "RESOURCE_EXHAUSTED", "DISK_FULL"],
  ["BITCASK_OVERLOADED", "RESOURCE_EXHAUSTED", "OVERLOADED"],
  ["BITCASK_TOO_MANY_FILES", "RESOURCE_EXHAUSTED", "OVERLOADED"],
  ["BITCASK_WRITE_FAILED", "UNAVAILABLE", "STORE_FAILED"],
  ["BITCASK_SYNC_FAILED", "UNAVAILABLE", "STORE_FAILED"],
  ["BITCASK_CLOSED", "UNAVAILABLE", "NOT_SERVING"],
  ["BITCASK_CORRUPT", "DATA_LOSS", "CORRUPT"],
  ["BITCASK_READ_FAILED", "UNAVAILABLE", "READ_FAILED"],
  ["BITCASK_INDEX_FULL", "RESOURCE_EXHAUSTED", "INDEX_FULL"],
  ["BITCASK_TOO_MANY_SNAPSHOTS", "RESOURCE_EXHAUSTED", "OVERLOADED"],
  ["ERR_SOMETHING_ELSE", "INTERNAL", "INTERNAL"],
])(
  "the store error %s is reported as %s %s, without the store's message",
  (code, status, reason) => {
    const failure = newErrors().describe(
      storeError(code, { file: "/data/store/7.data", offset: 12 }),
    );
    expect(failure).toMatchObject({ status, reason });
    expect(JSON.stringify(failure)).not.toMatch(/secret|\/data/);
  },
);

test("a write is reported as not-applied only if that is certain", () => {
  const outcomeOf = (outcome: unknown) =>
    newErrors().describe(storeError("BITCASK_DISK_FULL", { outcome })).metadata["outcome"];
  expect(outcomeOf("not-applied")).toBe("not-applied");
  for (const outcome of ["unknown", "applied", undefined])
    expect(outcomeOf(outcome)).toBe("unknown");
});

test("the error of a failed read has no outcome", () => {
  const error = new KvError({ code: "KEY_EMPTY", message: "a key has at least 1 byte" });
  const { reason, metadata } = newErrors().describe(error, "read");
  expect([reason, metadata]).toEqual(["KEY_EMPTY", {}]);
});
