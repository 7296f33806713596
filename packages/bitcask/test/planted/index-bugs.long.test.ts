/** Shows that the store's suites, which pass on the real source, fail on each planted bug. */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { expect, test } from "vitest";
import { INDEX_BUGS } from "./index-bugs.js";

const ROOT = join(import.meta.dirname, "../..");
const VITEST = join(createRequire(import.meta.url).resolve("vitest/package.json"), "../vitest.mjs");
const TIMEOUT_MS = 240_000;

test.each(INDEX_BUGS)(
  "the test suites detect the planted bug: $name",
  async ({ name, file, before, foundBy: [suite, title] }) => {
    expect(readFileSync(join(ROOT, file), "utf8").split(before).length - 1, before).toBe(1);
    const args = [VITEST, "run", "-c", "test/planted/vitest.config.ts", suite, "-t", title];
    const env = { TITAN_PLANT: name, TITAN_SEED: "1", NO_COLOR: "1" };
    const options = { cwd: ROOT, env, timeout: TIMEOUT_MS };
    const output = await new Promise<string>((resolve) => {
      execFile(process.execPath, args, options, (_error, out, err) => resolve(out + err));
    });
    expect(output).toMatch(/Tests +1 failed/);
    // These would mean that the planted text no longer fits the code around it.
    expect(output).not.toMatch(/ReferenceError|SyntaxError|is not a function/);
    process.stdout.write(`${name}: ${/^\w*Error.{0,200}/m.exec(output)?.[0]}\n`);
  },
  TIMEOUT_MS,
);
