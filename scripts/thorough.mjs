/**
 * What CI runs beyond `npm test`: the long test files, the packages as users install and compile
 * them, random tests with many more cases, and clusters of real processes under faults.
 */
import { availableParallelism } from "node:os";
import { ensureInstalled, turbo } from "./toolchain.mjs";

const STAGES = [
  [
    "typecheck:thorough",
    "test:long",
    "test:kills",
    "//#test:docs:long",
    "//#pack-check",
    "//#install-check",
    `--concurrency=${availableParallelism() + 1}`,
  ],
  // These run one package at a time: clusters under load have deadlines to keep.
  ["test:thorough", "--concurrency=1"],
];

await ensureInstalled();
for (const stage of STAGES) {
  const output = ["--output-logs=new-only", "--log-order=grouped"];
  const code = await turbo(...stage, ...output, ...process.argv.slice(2));
  if (code !== 0) process.exit(code);
}
