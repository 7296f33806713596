/** Tests are repeatable: their seed is `TITAN_SEED` or a constant. */
import { globSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { expect, test } from "vitest";

const ROOT = join(import.meta.dirname, "..");
const TESTS = [
  "{apps/*,packages/*,examples}/{test,scripts}/**/*.{ts,mjs}",
  "{apps,packages}/*/src/**/*.test.ts",
];
const UNSEEDED =
  /Math\.random\(\)|(?<![.\w])randomInt\(|seed.*(Date|performance)\.now\(\) *[%;),}]/i;
const EXCEPTIONS = {
  "apps/node/test/compat/rig.ts": "looks for free ports",
  "apps/node/test/releases/recorders/cluster.mjs": "records a release, once",
  "packages/client/src/portable/portable.test.ts": "tests randomInt itself",
  "packages/raft/test/purity.test.ts": "checks that Math.random is refused",
  "packages/testkit/test/world.test.ts": "checks that Math.random is refused",
};

test("no test draws unseeded numbers, or takes its seed from the clock", () => {
  const exclude = (path: string) => basename(path) === "node_modules";
  const found = globSync(TESTS, { cwd: ROOT, exclude })
    .filter((file) => UNSEEDED.test(readFileSync(join(ROOT, file), "utf8")))
    .map((file) => file.replaceAll("\\", "/"));
  expect(found.toSorted()).toEqual(Object.keys(EXCEPTIONS));
});
