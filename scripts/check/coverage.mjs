/**
 * `npm run coverage [PACKAGE...]`: runs the quick tests of the published packages and of backup, and
 * writes a report into each one's coverage folder. Code that runs in child processes
 * is not counted.
 */
import { PUBLISHED } from "../release/published.mjs";
import { pnpm } from "../toolchain.mjs";

const names =
  process.argv.length > 2 ? process.argv.slice(2) : [...PUBLISHED.keys(), "@titan/backup"];
process.exitCode = await pnpm(
  ...names.map((name) => `--filter=${name}`),
  "--fail-if-no-match",
  "--workspace-concurrency=1",
  "run",
  "test",
  "--coverage.enabled",
  "--coverage.include=src/**/*.ts",
  "--coverage.reporter=text-summary",
  "--coverage.reporter=lcov",
);
