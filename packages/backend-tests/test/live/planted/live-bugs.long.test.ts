/** Shows that the histories, which pass on the real source, fail on each planted bug. */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { expect, test } from "vitest";
import { LIVE_BUGS, SOURCE } from "./live-bugs.js";

const cwd = join(import.meta.dirname, "../../..");
const VITEST = join(createRequire(import.meta.url).resolve("vitest/package.json"), "../vitest.mjs");
const ARGUMENTS = [VITEST, "run", "-c", join(import.meta.dirname, "vitest.config.ts")];

test.each(LIVE_BUGS)(
  "the random history test detects the planted bug: $name",
  ({ name, file, before, breaks }) => {
    expect(readFileSync(join(SOURCE, file), "utf8").split(before), before).toHaveLength(2);
    const env = { TITAN_PLANT: name, TITAN_RUNS: "200", NO_COLOR: "1" };
    const { stderr } = spawnSync(process.execPath, ARGUMENTS, { cwd, env, encoding: "utf8" });
    expect(stderr).toContain(`AssertionError: ${breaks}`);
  },
);
