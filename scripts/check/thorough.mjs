/**
 * What CI runs beyond `npm test`: the long test files, the packages as users install and compile
 * them, random tests with many more cases, and clusters of real processes under faults.
 * `--deployment` adds the tests that need root and the programs of `.ci/install`.
 */
import { availableParallelism, constants, getPriority } from "node:os";
import { buildRelease, canBuildRelease } from "../../test/released/build-release.mjs";
import { readReleases } from "../project.mjs";
import { ensureInstalled, turboChecks } from "../toolchain.mjs";

const options = process.argv.slice(2).filter((option) => option !== "--deployment");

const only = (task, name) => [task, `--filter=@titan/${name}`];
const except = (task, ...names) => [task, ...names.map((name) => `--filter=!@titan/${name}`)];

/** These use virtual time and all the CPU that they get, so they run at a lower priority. */
const BACKGROUND = [only("test:long", "bitcask"), only("test:long", "sim")];
// Long jobs first, so that no core is idle while the last job ends. Turbo has no priorities.
const FOREGROUND = [
  only("test:thorough", "node"),
  ["//#test:released"],
  except("test:thorough", "node"),
  except("test:long", "node", "bitcask", "sim"),
  ...(process.argv.includes("--deployment")
    ? [["//#test:kubernetes"], ["test:browser"], ["//#test:containers"], ["//#test:runtimes"]]
    : []),
  ["//#install-check"],
  ["//#test:frameworks"],
  ["//#test:docs:long"],
  ["//#test:site"],
  ["//#pack-check"],
  ["test:kills"],
];
const LOWER_PRIORITY = Math.min(getPriority() + 5, constants.priority.PRIORITY_LOW);

const results = [];
const failed = () => results.some(({ code }) => code !== 0);

async function run(jobs, workers, priority) {
  const queue = jobs.values();
  const work = async () => {
    for (const job of queue) {
      if (failed() && !options.includes("--continue")) return;
      const start = performance.now();
      const args = [...job, "--only", "--concurrency=1", ...options];
      const result = await turboChecks(args, { priority });
      results.push({ job, ...result, seconds: Math.round((performance.now() - start) / 1000) });
    }
  };
  await Promise.all(Array.from({ length: workers }, work));
}

/** Clusters have real deadlines, so at most one process for each core competes with them. */
async function runForeground() {
  // This job has a worker for each core.
  await run([only("test:long", "node")], 1);
  await run(FOREGROUND, Math.max(2, availableParallelism()));
}

await ensureInstalled();
if ((await turboChecks(["build"])).code !== 0) process.exit(1);
// A test would build them too, but without the registry's variables, and while others have deadlines.
for (const { commit } of readReleases()) if (canBuildRelease(commit)) buildRelease(commit);
await Promise.all([runForeground(), run(BACKGROUND, BACKGROUND.length, LOWER_PRIORITY)]);

// Failures come last, because a CI log may show only its end.
for (const { job, code, causes, seconds } of results.toSorted((a, b) => a.code - b.code)) {
  console.log(`${code === 0 ? "passed" : "FAILED"} in ${seconds} s: ${job.join(" ")}`);
  for (const cause of causes) console.log(`  ${cause}`);
}
process.exitCode = failed() ? 1 : 0;
