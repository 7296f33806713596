/**
 * Publishes the built packages, dependencies first, to the registry that npm's configuration names
 * for their scope. It skips versions that the registry has, so a release contains only what has
 * changed, and one that failed halfway can be run again. It succeeds only once the registry shows
 * every version. A GitHub workflow adds provenance on npm.
 *
 *   --check    only check the conditions for a release
 *   --first    publish only the packages of which the registry has no version
 *   --dry-run  report unmet conditions and missing rights, and show what would be published
 *   --wait N   give the registry N seconds to show the new versions, instead of 600
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { ROOT } from "../toolchain.mjs";
import { ask, findRegistry, publishTarball } from "./npm.mjs";
import { PUBLISHED, withDependencies } from "./published.mjs";
import { isWorkflow, releaseProblems } from "./release-checks.mjs";
import { checkRights, explainRefusal, isNpm } from "./rights.mjs";
import { pack } from "./tarballs.mjs";

const [SCOPE] = [...PUBLISHED.keys()][0].split("/");
const POLL_MS = 15_000;

const { values } = parseArgs({
  options: {
    check: { type: "boolean" },
    first: { type: "boolean" },
    "dry-run": { type: "boolean" },
    wait: { type: "string", default: "600" },
  },
});
if (!/^\d+$/.test(values.wait)) throw new RangeError("--wait takes a number of seconds");
// Without `--` before it, npm takes the flag for itself and passes on only this variable.
const isDryRun = values["dry-run"] || process.env.npm_config_dry_run === "true";
// With the variable set, the packing steps would write nothing.
delete process.env.npm_config_dry_run;

function fail(problem) {
  console.error(`cannot publish: ${problem}`);
  process.exitCode = 1;
}

/**
 * @param {string[]} unseen gains the version, unless the registry already shows it
 * @returns whether the release can go on
 */
function publish({ name, version }, registry, scratch, unseen) {
  const specifier = values.first ? name : `${name}@${version}`;
  const { output, code } = ask(registry, "view", specifier, "version");
  if (output) {
    console.log(`${specifier} is already published`);
    return true;
  }
  if (code !== undefined && code !== "E404") {
    fail(`${registry} does not say whether it has ${specifier} (${code})`);
    return false;
  }
  const isTrusted = isWorkflow(process.env) && isNpm(registry);
  const flags = [`--registry=${registry}`, `--provenance=${isTrusted}`, "--access=public"];
  if (version.includes("-")) flags.push("--tag=next");
  if (isDryRun) flags.push("--dry-run");
  const [tarball] = pack(scratch, [name]);
  const { outcome, messages } = publishTarball(tarball, flags);
  unseen.push(`${name}@${version}`);
  if (outcome === "exists") {
    // npm hides a new version for some minutes, while it scans it.
    console.log(`${name}@${version} is already published, but the registry does not show it`);
    return true;
  }
  process.stderr.write(messages);
  if (outcome === "published") return true;
  fail(
    `npm failed for ${name}@${version}. ${explainRefusal(name, registry, { isTrusted })} ` +
      "Run the release again to publish the remaining packages.",
  );
  return false;
}

/** npm sometimes keeps an accepted version hidden for good, and its dependants cannot be installed. */
async function awaitVersions(registry, specifiers) {
  const endMs = performance.now() + Number(values.wait) * 1000;
  let hidden = specifiers;
  for (;;) {
    hidden = hidden.filter((specifier) => !ask(registry, "view", specifier, "version").output);
    if (hidden.length === 0) return;
    const leftMs = endMs - performance.now();
    if (leftMs <= 0) break;
    console.log(`waiting for the registry to show ${hidden.join(", ")}`);
    await sleep(Math.min(POLL_MS, leftMs));
  }
  fail(
    `${registry} has accepted ${hidden.join(", ")}, but still hides them. Run the release again ` +
      "later. If a version stays hidden, release that package and its dependants with new versions.",
  );
}

async function publishAll() {
  const registry = findRegistry(SCOPE);
  // A trusted workflow has no user: it gets a token for each package when it publishes.
  if (!isWorkflow(process.env)) {
    const { isRefused, message } = checkRights(SCOPE, registry, (...args) =>
      ask(registry, ...args),
    );
    if (isRefused) fail(message);
    else console.log(message);
    if (isRefused && !isDryRun) return;
  }
  const scratch = mkdtempSync(join(tmpdir(), "titan-publish-"));
  const unseen = [];
  try {
    for (const name of new Set([...PUBLISHED.keys()].flatMap(withDependencies))) {
      if (!publish(PUBLISHED.get(name), registry, scratch, unseen)) return;
    }
  } finally {
    rmSync(scratch, { recursive: true });
  }
  if (!isDryRun) await awaitVersions(registry, unseen);
}

const problems = releaseProblems(ROOT, process.env);
for (const problem of problems) console.error(`cannot publish: ${problem}`);
if (problems.length > 0 && !isDryRun) process.exit(1);
if (!values.check) await publishAll();
