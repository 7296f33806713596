/** Tests the comparison itself, on builds whose differences are known. */
import { describe, expect, test } from "vitest";
import { canInstallRelease, lastRelease } from "../../../node/test/releases/install-release.mjs";
import { REGRESSIONS } from "../compared-plans.js";
import { sim } from "../sim-command.js";

describe.runIf(canInstallRelease(lastRelease()))("the comparison", () => {
  test.each(REGRESSIONS)("finds the planted bug $bug", async ({ bug, seed, measure }) => {
    const { code, output } = await sim(
      `--compare ${lastRelease()} --plant ${bug} --seed ${seed} --jobs 1`,
    );
    expect(code, output).toBe(1);
    expect(output).toContain(`WORSE: plan ${seed}:`);
    expect(output).toMatch(measure);
  });

  test("finds nothing between a release and itself", async () => {
    const { code, output } = await sim(
      `--compare ${lastRelease()} --build ${lastRelease()} --seeds 12,14,15,28,30 --jobs 1`,
    );
    expect(code, output).toBe(0);
    expect(output).toContain("plans: 5,");
  });
});
