/**
 * `npm test`: installs, builds and runs the quick tests. It prints totals, and the output of tasks
 * that fail. `--verbose` prints all output; other arguments go to turbo.
 */
import { availableParallelism } from "node:os";
import { ensureInstalled, turboChecks } from "../toolchain.mjs";
import { TestTotals } from "./test-totals.mjs";

// One task more than there are cores fills the gaps in which tests wait.
const concurrency = `--concurrency=${availableParallelism() + 1}`;
const options = process.argv.slice(2).filter((option) => option !== "--verbose");
const args = ["test", "//#test:docs", concurrency, ...options];

await ensureInstalled();
if (process.argv.includes("--verbose")) {
  process.exitCode = (await turboChecks(args)).code;
} else {
  console.log("Building and testing. This takes a few minutes.");
  const totals = new TestTotals();
  const print = (line) => {
    const suite = totals.add(line);
    if (suite !== undefined) console.log(suite);
  };
  process.exitCode = (await turboChecks(args, { print })).code;
  console.log(totals.summary(process.uptime()));
}
