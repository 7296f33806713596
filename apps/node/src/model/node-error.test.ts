import { RaftWalError } from "@titan/raft/wal";
import { expect, test } from "vitest";
import { toNodeError, withContainerAdvice } from "./node-error.js";

test
  .skipIf(process.platform === "win32")
  .each([
    Object.assign(new Error("permission denied"), { code: "EACCES" }),
    new RaftWalError({ code: "RAFT_WAL_WRITE_FAILED", message: "permission denied" }),
  ])("$code names the user, and offers one alternative that fits", (error) => {
  const message = toNodeError(error, "/data")?.message ?? "";
  expect(message).toContain(`give user ${process.getuid?.()} read and write permission`);
  expect(message.match(/--data-dir/g)).toHaveLength(1);
  expect(withContainerAdvice(message)).toMatch(/on it, or mount another volume$/);
});
