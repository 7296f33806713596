/**
 * The tests beyond `npm test`, in the two parts that CI runs on separate machines.
 * `--part=packages` has the packages' long tests, the manual's examples, and the checks of the
 * cluster's safety. `--part=system` has fresh seeds, further chaos suites, all ways to install, and
 * the deployments. Without `--part`, both run.
 *
 * `--deployment` adds the tests that need root and the programs of `.ci/install`.
 */
import { randomInt } from "node:crypto";
import { availableParallelism } from "node:os";
import { canBuildRelease } from "../../test/released/build-release.mjs";
import { readReleases } from "../project.mjs";
import { ensureInstalled, runNode, turboChecks } from "../toolchain.mjs";

const given = process.argv.slice(2);
const part = given.find((option) => option.startsWith("--part="))?.slice("--part=".length);
const options = given.filter((option) => !["--deployment", `--part=${part}`].includes(option));

const only = (task, ...names) => [task, ...names.map((name) => `--filter=@titan/${name}`)];
const except = (task, ...names) => [task, ...names.map((name) => `--filter=!@titan/${name}`)];

const withArguments = (job, ...words) => Object.assign(job, { passed: ["--", ...words] });

/** The libraries whose long tests share one job of the first phase. */
const SIMULATED_LIBRARIES = ["collections", "kv-common", "raft"];
/** The packages whose long tests are not in the job for all others. */
const WITH_OWN_JOB = [
  "node",
  "bitcask",
  "sim",
  "backend-tests",
  "examples",
  ...SIMULATED_LIBRARIES,
];

const DEPLOYMENT = ["//#test:runtimes", "//#test:kubernetes", "test:browser", "//#test:containers"];

/**
 * Each part has two phases. The jobs in `virtualTime` keep the cores busy, but have no deadlines that
 * a slow machine could miss. Those in `realTime` have such deadlines, and start when the first
 * phase has ended. Each list has its long jobs first, so that no core is idle while the last job ends.
 */
const PARTS = {
  packages: {
    virtualTime: [
      only("test:long", "bitcask"),
      only("test:long", "sim"),
      only("test:long", ...SIMULATED_LIBRARIES),
      ["//#pack-check"],
    ],
    realTime: [
      only("test:long", "node"),
      only("test:long", "backend-tests"),
      except("test:long", ...WITH_OWN_JOB),
      ["//#test:docs:long"],
      ["test:memory"],
      only("test:long", "examples"),
      withArguments(["//#install-check"], "npm-tarballs"),
      ["test:chaos"],
      ["test:kills"],
    ],
  },
  system: {
    virtualTime: [
      only("test:thorough", "sim"),
      except("test:thorough", "node", "sim"),
      ["//#test:site"],
    ],
    realTime: [
      only("test:thorough", "node"),
      ["//#install-check"],
      ...(given.includes("--deployment") ? DEPLOYMENT.map((task) => [task]) : []),
      ["//#test:frameworks"],
    ],
  },
};
if (part !== undefined && !Object.hasOwn(PARTS, part)) {
  console.error(`choose a part from: ${Object.keys(PARTS).join(", ")}`);
  process.exit(2);
}
const parts = part === undefined ? Object.values(PARTS) : [PARTS[part]];

/** Tests have fixed seeds, except in the jobs of the system part, which share this one. */
const FRESH = { TITAN_SEED: process.env.TITAN_SEED || String(randomInt(2 ** 30)) };
const envOf = (job) => (Object.values(PARTS.system).flat().includes(job) ? FRESH : {});
if (parts.includes(PARTS.system))
  console.log(`The system part has TITAN_SEED=${FRESH.TITAN_SEED}.`);

const results = [];
const failed = () => results.some(({ code }) => code !== 0);

/** Runs as many jobs at a time as there are cores. */
async function runPhase(jobs) {
  const queue = jobs.values();
  const work = async () => {
    for (const job of queue) {
      if (failed() && !options.includes("--continue")) return;
      const start = performance.now();
      const args = [...job, "--only", "--concurrency=1", ...options, ...(job.passed ?? [])];
      const result = await turboChecks(args, { env: envOf(job) });
      results.push({ job, ...result, seconds: Math.round((performance.now() - start) / 1000) });
    }
  };
  await Promise.all(Array.from({ length: availableParallelism() }, work));
}

await ensureInstalled();
if ((await turboChecks(["build"])).code !== 0) process.exit(1);
// Build the last release now. A test would build it on demand, but without the registry's
// environment variables, and while other tests with deadlines are running.
const { commit } = readReleases().at(-1);
if (canBuildRelease(commit) && (await runNode(["test/released/build-release.mjs", commit])) !== 0)
  process.exit(1);
await runPhase(parts.flatMap(({ virtualTime }) => virtualTime));
await runPhase(parts.flatMap(({ realTime }) => realTime));

// Failures come last, because a CI log may show only its end.
for (const { job, code, causes, seconds } of results.toSorted((a, b) => a.code - b.code)) {
  const variables = Object.entries(envOf(job)).map((pair) => pair.join("="));
  const command = [...variables, ...job, ...(job.passed ?? [])].join(" ");
  console.log(`${code === 0 ? "passed" : "FAILED"} in ${seconds} s: ${command}`);
  for (const cause of causes) console.log(`  ${cause}`);
}
process.exitCode = failed() ? 1 : 0;
