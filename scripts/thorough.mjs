/**
 * What CI runs beyond `npm test`: the long test files, the packages as users install and compile
 * them, random tests with many more cases, and clusters of real processes under faults.
 * `--deployment` adds the tests that need root and the programs of `.ci/install`.
 */
import { availableParallelism } from "node:os";
import { ensureInstalled, turboChecks } from "./toolchain.mjs";

const options = process.argv.slice(2).filter((option) => option !== "--deployment");

/** One job for each named package, and one for all others. */
const split = (task, names) => [
  ...names.map((name) => [task, `--filter=@titan/${name}`]),
  [task, ...names.map((name) => `--filter=!@titan/${name}`)],
];

// Longest first, so that no core is idle while the last job ends. Turbo has no priorities.
const LONG = [
  ...split("test:long", ["node", "bitcask", "sim"]),
  ["//#test:released"],
  ["//#install-check"],
  ["//#test:docs:long"],
  ["//#test:site"],
  ["//#pack-check"],
  ["test:kills"],
];
const THOROUGH = split("test:thorough", ["node"]);
if (process.argv.includes("--deployment")) {
  THOROUGH.push(["//#test:kubernetes"], ["test:browser"], ["//#test:containers"]);
}

const results = [];
const failed = () => results.some(({ code }) => code !== 0);

async function run(jobs, workers) {
  const queue = jobs.values();
  const work = async () => {
    for (const job of queue) {
      if (failed() && !options.includes("--continue")) return;
      const start = performance.now();
      const code = await turboChecks(...job, "--only", "--concurrency=1", ...options);
      results.push({ job, code, seconds: Math.round((performance.now() - start) / 1000) });
    }
  };
  await Promise.all(Array.from({ length: workers }, work));
}

await ensureInstalled();
if ((await turboChecks("build")) !== 0) process.exit(1);
await run(LONG, availableParallelism() + 1);
// The server's clusters often wait but have deadlines, so one other job runs beside them.
await run(THOROUGH, 2);

for (const { job, code, seconds } of results) {
  console.log(`${code === 0 ? "passed" : "FAILED"} in ${seconds} s: ${job.join(" ")}`);
}
process.exitCode = failed() ? 1 : 0;
