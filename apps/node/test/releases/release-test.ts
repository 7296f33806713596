import { test } from "vitest";
import { canInstallRelease } from "./install-release.mjs";

/** `test`, for tests that run these releases. They are skipped in a checkout without git history. */
export function testWith(...releases: string[]): ReturnType<typeof test.runIf> {
  return test.runIf(releases.every(canInstallRelease));
}
