import { RaftHostError } from "@titan/raft";
import { expect, test } from "vitest";
import { toShardError } from "./replica-errors.js";

test.each(["RAFT_HOST_GROUP_FAILED", "RAFT_HOST_OTHER_HISTORY", "RAFT_HOST_STATE_LOST"] as const)(
  "a group that has stopped with %s fails its calls as a stopped replica",
  (code) => {
    const error = new RaftHostError({ code, message: "group 2 has stopped", outcome: "unknown" });
    expect(toShardError(error, undefined)).toMatchObject({
      code: "STORE_FAILED",
      outcome: "unknown",
    });
  },
);
