import { expect, test } from "vitest";
import { FEATURE_LEVEL } from "../../node/src/model/map/feature-level.js";
import { canInstallRelease, lastRelease } from "../../node/test/releases/install-release.mjs";
import { sim } from "./sim-command.js";

test.runIf(canInstallRelease(lastRelease())).each([
  ["in scenarios of several modes", "--seeds 1,2,6,9..12,18", 8],
  ["with this checkout's SDK, twice with the same trace", "--twice --seed 13", 1],
])("a cluster of the last release is upgraded, with a step back, %s", async (_, words, runs) => {
  const { code, output } = await sim(`--upgrade ${words} --jobs 1`);
  expect(code, output).toBe(0);
  expect(output).toContain(` ${runs}  checked: upgrades from level 12 to ${FEATURE_LEVEL}`);
  expect(output).toContain(` ${runs}  checked: upgrades with a step back`);
});
