/** `npm test`: installs, builds, type-checks, lints and runs the quick tests. */
import { availableParallelism } from "node:os";
import { ensureInstalled, turboChecks } from "./toolchain.mjs";

await ensureInstalled();
const { code } = await turboChecks([
  "build",
  "typecheck",
  "lint",
  "test",
  "//#format-check",
  "//#lint:root",
  "//#typecheck:root",
  "//#knip",
  "//#layers",
  "//#test:docs",
  // One task more than there are cores fills the gaps in which tests wait.
  `--concurrency=${availableParallelism() + 1}`,
  ...process.argv.slice(2),
]);
process.exitCode = code;
