import { expect, test } from "vitest";
import type { ClusterStatus } from "../features/admin/cluster-status.js";
import { checkStandby } from "./standby-checks.js";

test.each([
  [undefined, /^$/],
  [{ state: "unknown" }, /^$/],
  [{ state: "empty" }, /^warning The standby is empty.*titan restore --follow/],
  [{ state: "loading" }, /^warning .*refuses reads/],
  [{ state: "following", lagMs: 0 }, /^ok This cluster is a standby/],
  [{ state: "applying", lagMs: 60_000 }, /^ok /],
  [{ state: "following", lagMs: 60_001 }, /^warning .*behind its primary.*titan backup --follow/],
  [{ state: "promoting", lagMs: 0 }, /^warning .*refuses writes.*repeat it/],
])("the check of a standby with %j gives findings that match %s", (standby, expected) => {
  const findings = checkStandby({ standby } as unknown as ClusterStatus);
  const texts = findings.map(({ severity, meaning, advice }) => `${severity} ${meaning} ${advice}`);
  expect(texts.join()).toMatch(expected);
});
