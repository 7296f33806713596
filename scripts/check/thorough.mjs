/**
 * The tests beyond `npm test`, in the two parts that CI runs on separate machines.
 * `--part=packages` has the packages' long tests, those of the releases, and the checks of the
 * cluster's safety. `--part=system` has fresh seeds, further chaos suites, all ways to install, and
 * the deployments. Without `--part`, both run.
 *
 * `--deployment` adds the tests that need root and the programs of `.ci/install`. The variable
 * `NEWER_NODE_BIN` names the folder of a second Node.js, which runs some of the jobs.
 */
import { availableParallelism, constants, getPriority } from "node:os";
import { canBuildRelease } from "../../test/released/build-release.mjs";
import { readReleases } from "../project.mjs";
import { ensureInstalled, runNode, turboChecks } from "../toolchain.mjs";

const given = process.argv.slice(2);
const part = given.find((option) => option.startsWith("--part="))?.slice("--part=".length);
const options = given.filter((option) => !["--deployment", `--part=${part}`].includes(option));

const only = (task, ...names) => [task, ...names.map((name) => `--filter=@titan/${name}`)];
const except = (task, ...names) => [task, ...names.map((name) => `--filter=!@titan/${name}`)];

const onNewerNode = (job) => Object.assign(job, { path: process.env.NEWER_NODE_BIN });
const withArguments = (job, ...words) => Object.assign(job, { passed: ["--", ...words] });

/** The packages whose long tests share one job on the newer Node.js, which runs them faster. */
const ON_NEWER_NODE = ["collections", "examples", "kv-common", "raft"];

const DEPLOYMENT = ["//#test:runtimes", "//#test:kubernetes", "test:browser", "//#test:containers"];

/**
 * A `wide` job has a worker for each core, and runs before the `foreground`. Jobs in the `background`
 * have no tight deadlines, so they run at a lower priority, which turbo cannot give them. Each list
 * has its long jobs first, so that no core is idle while the last job ends.
 */
const PARTS = {
  packages: {
    wide: [onNewerNode(only("test:long", "node"))],
    foreground: [
      onNewerNode(["//#test:released"]),
      onNewerNode(only("test:long", "backend-tests")),
      except("test:long", "node", "bitcask", "sim", "backend-tests", ...ON_NEWER_NODE),
      onNewerNode(only("test:long", ...ON_NEWER_NODE)),
      ["//#test:docs:long"],
      ["test:chaos"],
      ["test:kills"],
      // Node.js 24 has a new AsyncLocalStorage, so these tests run on both versions.
      withArguments(only("test:long", "backend-tests"), "async-context"),
    ],
    background: [
      onNewerNode(only("test:long", "bitcask")),
      onNewerNode(only("test:long", "sim")),
      onNewerNode(["//#test:differential"]),
      withArguments(["//#install-check"], "npm-tarballs"),
      ["//#pack-check"],
    ],
  },
  system: {
    wide: [],
    foreground: [
      only("test:thorough", "node"),
      onNewerNode(except("test:thorough", "node", "sim")),
      ...(given.includes("--deployment") ? DEPLOYMENT.map((task) => [task]) : []),
    ],
    background: [
      onNewerNode(only("test:thorough", "sim")),
      ["//#install-check"],
      ["//#test:frameworks"],
      ["//#test:site"],
    ],
  },
};
if (part !== undefined && !Object.hasOwn(PARTS, part)) {
  console.error(`choose a part from: ${Object.keys(PARTS).join(", ")}`);
  process.exit(2);
}
const parts = part === undefined ? Object.values(PARTS) : [PARTS[part]];
const [wide, foreground, background] = ["wide", "foreground", "background"].map((kind) =>
  parts.flatMap((jobs) => jobs[kind]).values(),
);
const LOWER_PRIORITY = Math.min(getPriority() + 3, constants.priority.PRIORITY_LOW);

const results = [];
const failed = () => results.some(({ code }) => code !== 0);

async function run(queue, workers, priority) {
  const work = async () => {
    for (const job of queue) {
      if (failed() && !options.includes("--continue")) return;
      const start = performance.now();
      const args = [...job, "--only", "--concurrency=1", ...options, ...(job.passed ?? [])];
      const result = await turboChecks(args, { priority, path: job.path });
      results.push({ job, ...result, seconds: Math.round((performance.now() - start) / 1000) });
    }
  };
  await Promise.all(Array.from({ length: workers }, work));
}

/** Clusters have real deadlines, so few jobs compete with them. */
async function runForeground() {
  await run(wide, 1);
  await run(foreground, Math.max(2, availableParallelism()));
  await run(background, 1);
}

/**
 * Runs the background jobs on two workers. The first worker to run out of jobs then takes
 * foreground jobs.
 */
async function runBackground() {
  const workers = [run(background, 1, LOWER_PRIORITY), run(background, 1, LOWER_PRIORITY)];
  await Promise.race(workers);
  await Promise.all([...workers, run(foreground, 1)]);
}

await ensureInstalled();
if ((await turboChecks(["build"])).code !== 0) process.exit(1);
// Build the earlier releases now. A test would build them on demand, but without the registry's
// environment variables, and while other tests with deadlines are running.
const builds = readReleases()
  .filter(({ commit }) => canBuildRelease(commit))
  .map(({ commit }) => runNode(["test/released/build-release.mjs", commit]));
if ((await Promise.all(builds)).some((code) => code !== 0)) process.exit(1);
await Promise.all([runForeground(), runBackground()]);

// Failures come last, because a CI log may show only its end.
for (const { job, code, causes, seconds } of results.toSorted((a, b) => a.code - b.code)) {
  console.log(`${code === 0 ? "passed" : "FAILED"} in ${seconds} s: ${job.join(" ")}`);
  for (const cause of causes) console.log(`  ${cause}`);
}
process.exitCode = failed() ? 1 : 0;
