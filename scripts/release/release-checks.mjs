/** The conditions for publishing a checkout. */
import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { findStaleFiles, PLACEHOLDER, readProject } from "../project.mjs";

function pendingChangesets(root) {
  // In prerelease mode, changesets keeps the files that it has applied.
  const pre = join(root, ".changeset/pre.json");
  const applied = existsSync(pre) ? JSON.parse(readFileSync(pre, "utf8")).changesets : [];
  return readdirSync(join(root, ".changeset")).filter(
    (file) => file.endsWith(".md") && !["README", ...applied].includes(basename(file, ".md")),
  );
}

/**
 * One message for each reason not to publish. `env` has the variables of GitHub Actions.
 * A first publication is made by hand, because npm trusts a workflow only for an existing package.
 */
export function releaseProblems(root, env, { isFirst = false } = {}) {
  const { repository, version } = readProject(root);
  const problems = [];
  if (repository.toLowerCase() === PLACEHOLDER) {
    problems.push(
      "repository.url in package.json is the placeholder: set it and run `npm run metadata`",
    );
  }
  if (isFirst) {
    const tags = execFileSync("git", ["tag", "--points-at=HEAD"], { cwd: root, encoding: "utf8" });
    if (!tags.split("\n").includes(`v${version}`)) problems.push(`check out the tag v${version}`);
  } else if (env.GITHUB_REPOSITORY !== repository) {
    problems.push(`provenance requires a GitHub workflow in ${repository}`);
  } else if (env.GITHUB_REF !== `refs/tags/v${version}`) {
    problems.push(`the workflow must run for the tag v${version}, not ${env.GITHUB_REF}`);
  }
  const stale = [...findStaleFiles(root).keys()];
  if (stale.length > 0) problems.push(`run \`npm run metadata\` to update ${stale.join(", ")}`);
  const pending = pendingChangesets(root);
  if (pending.length > 0) {
    problems.push(`run \`npm run release:version\` to apply ${pending.join(", ")}`);
  }
  if (execFileSync("git", ["status", "--porcelain"], { cwd: root }).length > 0) {
    problems.push("there are uncommitted changes");
  }
  return problems;
}
