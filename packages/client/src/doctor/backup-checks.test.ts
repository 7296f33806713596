import { expect, test } from "vitest";
import type { ClusterStatus } from "../features/admin/cluster-status.js";
import { checkBackups } from "./backup-checks.js";

test.each([
  [{ lagMs: 5_000 }, "warning"],
  [{ lagMs: 90_000 }, "problem"],
  [{ lagMs: 5_000, failed: true }, "problem"],
])(
  "doctor reports a backup follower that saves nothing, with the reason: %j",
  (state, severity) => {
    const continuous = [{ target: "live", gaps: 0, problem: "access denied", ...state }];
    expect(checkBackups({ backups: { continuous } } as unknown as ClusterStatus)).toMatchObject([
      { severity, meaning: expect.stringContaining("access denied") },
    ]);
  },
);
