/**
 * Publishes the built packages to npm with provenance, dependencies first. It skips versions that
 * the registry has, so a release that failed halfway can be run again.
 *
 *   --check    only check the conditions for a release
 *   --first    publish only the packages that npm does not have yet, by hand and without provenance
 *   --dry-run  report unmet conditions and show what would be published
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { execute, ROOT } from "../toolchain.mjs";
import { PUBLISHED, pack, withDependencies } from "./published.mjs";
import { releaseProblems } from "./release-checks.mjs";

const { values } = parseArgs({
  options: {
    check: { type: "boolean" },
    first: { type: "boolean" },
    "dry-run": { type: "boolean" },
  },
});
// Without `--` before it, npm takes the flag for itself and passes on only this variable.
const isDryRun = values["dry-run"] || process.env.npm_config_dry_run === "true";
// With the variable set, the packing steps would write nothing.
delete process.env.npm_config_dry_run;
const isFirst = values.first === true;

function isPublished(specifier) {
  try {
    const options = { encoding: "utf8", stdio: "pipe" };
    return execute("npm", ["view", specifier, "version"], options).trim() !== "";
  } catch (error) {
    if (error.stderr?.includes("E404")) return false;
    throw error;
  }
}

function publish({ name, version }, scratch) {
  const specifier = isFirst ? name : `${name}@${version}`;
  if (isPublished(specifier)) {
    console.log(`${specifier} is already published`);
    return;
  }
  const flags = [`--provenance=${!isFirst}`, "--access=public"];
  if (version.includes("-")) flags.push("--tag=next");
  if (isDryRun) flags.push("--dry-run");
  execute("npm", ["publish", ...pack(scratch, [name]), ...flags], { stdio: "inherit" });
}

const problems = releaseProblems(ROOT, process.env, { isFirst });
for (const problem of problems) console.error(`cannot publish: ${problem}`);
if (problems.length > 0 && !isDryRun) process.exit(1);
if (!values.check) {
  const scratch = mkdtempSync(join(tmpdir(), "titan-publish-"));
  try {
    for (const name of new Set([...PUBLISHED.keys()].flatMap(withDependencies))) {
      publish(PUBLISHED.get(name), scratch);
    }
  } finally {
    rmSync(scratch, { recursive: true });
  }
}
