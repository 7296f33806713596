/**
 * What CI runs beyond `npm test`: the long test files, the packages as users install and compile
 * them, random tests with many more cases, and clusters of real processes under faults.
 */
import { availableParallelism } from "node:os";
import { ensureInstalled, turboChecks } from "./toolchain.mjs";

const LONG = [
  "build",
  "typecheck:thorough",
  "test:long",
  "test:kills",
  "//#test:docs:long",
  "//#pack-check",
  "//#install-check",
  `--concurrency=${availableParallelism() + 1}`,
];
// The server's clusters often wait but have deadlines, so one other package runs beside them.
const FILTERS = ["--filter=@titan/node", "--filter=!@titan/node"];

const check = (...args) => turboChecks(...args, ...process.argv.slice(2));

await ensureInstalled();
process.exitCode = await check(...LONG);
if (process.exitCode === 0) {
  const codes = await Promise.all(
    FILTERS.map((filter) => check("test:thorough", filter, "--only", "--concurrency=1")),
  );
  process.exitCode = codes.find((code) => code !== 0) ?? 0;
}
