/**
 * What CI runs beyond `npm test`: the long test files, the packages as users install and compile
 * them, random tests with many more cases, and clusters of real processes under faults.
 */
import { availableParallelism } from "node:os";
import { ensureInstalled, turboChecks } from "./toolchain.mjs";

const WITH_CLUSTERS = ["@titan/node", "@titan/raft"];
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
  ["test:thorough", ...WITH_CLUSTERS.map((name) => `--filter=!${name}`), "--concurrency=2"],
  // These run one package at a time: clusters under load have deadlines to keep.
  ["test:thorough", ...WITH_CLUSTERS.map((name) => `--filter=${name}`), "--concurrency=1"],
];

await ensureInstalled();
for (const stage of STAGES) {
  process.exitCode = await turboChecks(...stage, ...process.argv.slice(2));
  if (process.exitCode !== 0) break;
}
