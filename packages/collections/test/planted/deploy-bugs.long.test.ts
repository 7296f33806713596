/** Shows that the model, which passes on the real source, fails on each planted bug. */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { expect, test } from "vitest";
import { DEPLOY_BUGS } from "./deploy-bugs.js";

const cwd = join(import.meta.dirname, "../..");
const VITEST = join(createRequire(import.meta.url).resolve("vitest/package.json"), "../vitest.mjs");
const ARGUMENTS = [VITEST, "run", "-c", "test/planted/vitest.config.ts", "deploys/model"];

test.each(DEPLOY_BUGS)(
  "the model test detects the planted bug: $name",
  ({ name, file, before, breaks }) => {
    expect(readFileSync(join(cwd, file), "utf8").split(before), before).toHaveLength(2);
    const env = { TITAN_PLANT: name, TITAN_RUNS: "400", NO_COLOR: "1" };
    const { stderr } = spawnSync(process.execPath, ARGUMENTS, { cwd, env, encoding: "utf8" });
    expect(stderr).toContain(`AssertionError: ${breaks}`);
  },
);
