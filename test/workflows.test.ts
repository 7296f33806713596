import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ROOT } from "../scripts/toolchain.mjs";

const WORKFLOWS = join(ROOT, ".github/workflows");
const JOBS_THAT_HAVE_PASSED = ["thorough"];

/** The first major version of each action that does not need Node.js 20, which the runners lack. */
const OLDEST_VERSIONS: Readonly<Record<string, number>> = {
  "actions/attest-build-provenance": 3,
  "actions/cache": 5,
  "actions/checkout": 5,
  "actions/configure-pages": 6,
  "actions/deploy-pages": 5,
  "actions/setup-node": 5,
  "actions/upload-artifact": 6,
  "actions/upload-pages-artifact": 5,
  "azure/setup-helm": 5,
  "docker/build-push-action": 7,
  "docker/login-action": 4,
  "docker/metadata-action": 6,
  "docker/setup-buildx-action": 4,
  "docker/setup-qemu-action": 4,
  "mamba-org/setup-micromamba": 3,
};

function readWorkflow(name: string): string {
  return readFileSync(join(WORKFLOWS, name), "utf8");
}

test("the release workflow depends only on CI jobs that are known to have passed before", () => {
  const called = readWorkflow("release.yml").match(/(?<=uses: \.\/\.github\/workflows\/)\S+/g);
  expect(called).toEqual(["ci.yml"]);
  const [, jobs = ""] = readWorkflow("ci.yml").split(/^jobs:$/m);
  expect(jobs.match(/(?<=^ {2})[\w-]+(?=:)/gm)).toEqual(JOBS_THAT_HAVE_PASSED);
});

test.each(readdirSync(WORKFLOWS))("%s uses no action that needs Node.js 20", (name) => {
  const uses = [...readWorkflow(name).matchAll(/uses: (\S+)@v(\d+)/g)];
  expect(uses).not.toEqual([]);
  for (const [, action = "", version] of uses) {
    expect(Number(version), action).toBeGreaterThanOrEqual(OLDEST_VERSIONS[action] ?? Infinity);
  }
});
