/** The conditions for publishing a checkout. */
import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { isClone } from "../files.mjs";
import { findStaleFiles, PLACEHOLDER, readProject } from "../project.mjs";
import { findChanged, readRecord } from "./contents.mjs";
import { releasedVersions } from "./plan.mjs";
import { readPackages } from "./published.mjs";

function pendingChangesets(root) {
  return readdirSync(join(root, ".changeset")).filter(
    (file) => file.endsWith(".md") && file !== "README.md",
  );
}

/**
 * Versions that `release:version` has not set, such as those of `release:next`. If one were published,
 * the release that later gets its number would be skipped.
 * @param {string} root
 */
function unreleasedVersions(root) {
  return readPackages(root)
    .filter(({ manifest }) => manifest.private !== true)
    .filter(({ folder, manifest }) => !releasedVersions(folder).includes(manifest.version))
    .map(({ manifest }) => `${manifest.name}@${manifest.version}`);
}

/**
 * `GITHUB_REPOSITORY` would not tell, because a codespace sets it too.
 * @param {Record<string, string | undefined>} env
 */
export function isWorkflow(env) {
  return env.GITHUB_ACTIONS === "true";
}

function workflowProblems({ repository, version }, env) {
  if (env.GITHUB_REPOSITORY !== repository) {
    return [`provenance requires a GitHub workflow in ${repository}`];
  }
  if (env.GITHUB_REF === `refs/tags/v${version}`) return [];
  return [`the workflow must run for the tag v${version}, not ${env.GITHUB_REF}`];
}

function tagProblems(root, { version }) {
  const git = (...args) => execFileSync("git", args, { cwd: root, encoding: "utf8" }).split("\n");
  const problems = [];
  if (!git("tag", "--points-at=HEAD").includes(`v${version}`)) {
    problems.push(`create or check out the tag v${version}`);
  }
  const tags = git("tag");
  const missing = Object.entries(readRecord(root).released)
    .map((release) => release.join("@"))
    .filter((tag) => !tags.includes(tag));
  if (missing.length > 0)
    problems.push(`run \`npx changeset git-tag\` to create ${missing.join(", ")}`);
  return problems;
}

/**
 * One message for each reason not to publish. `env` has the variables of GitHub Actions, if a
 * workflow publishes. A copy without git has no tags or commits to check.
 */
export function releaseProblems(root, env) {
  const project = readProject(root);
  const problems = [];
  if (project.repository.toLowerCase() === PLACEHOLDER) {
    problems.push(
      "repository.url in package.json is the placeholder: set it and run `npm run metadata`",
    );
  }
  if (isWorkflow(env)) problems.push(...workflowProblems(project, env));
  else if (isClone(root)) problems.push(...tagProblems(root, project));
  const stale = [...findStaleFiles(root).keys()];
  if (stale.length > 0) problems.push(`run \`npm run metadata\` to update ${stale.join(", ")}`);
  const pending = pendingChangesets(root);
  const changed = [...findChanged(root).keys()];
  const unreleased = unreleasedVersions(root);
  if (pending.length > 0) {
    problems.push(`run \`npm run release:version\` to apply ${pending.join(", ")}`);
  } else if (changed.length > 0) {
    problems.push(
      `run \`npm run release:version\`, because code has changed in ${changed.join(", ")}`,
    );
  } else if (unreleased.length > 0) {
    problems.push(
      `no changelog has ${unreleased.join(", ")}: add a changeset and run \`npm run release:version\``,
    );
  }
  if (isClone(root) && execFileSync("git", ["status", "--porcelain"], { cwd: root }).length > 0) {
    problems.push("there are uncommitted changes");
  }
  return problems;
}
