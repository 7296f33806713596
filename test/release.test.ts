import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { findStaleFiles, PLACEHOLDER, readProject, readReleases } from "../scripts/project.mjs";
import { PUBLISHED } from "../scripts/release/published.mjs";
import { releaseProblems } from "../scripts/release/release-checks.mjs";
import { ROOT } from "../scripts/toolchain.mjs";
import { canBuildRelease } from "./released/build-release.mjs";
import { EXCLUSIONS } from "./released/exclusions.mjs";

const WORKFLOW = { GITHUB_REPOSITORY: "Example/kv", GITHUB_REF: "refs/tags/v1.2.0" };

function manifest(repository: string, version = "1.2.0"): string {
  const url = `git+https://github.com/${repository}.git`;
  return JSON.stringify({ version, repository: { url } }, undefined, 2);
}

function checkout(repository: string, files: Record<string, string> = {}): string {
  const root = mkdtempSync(join(tmpdir(), "titan-release-"));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  for (const [file, text] of Object.entries({
    "package.json": manifest(repository),
    "apps/node/package.json": manifest(repository),
    ".changeset/config.json": "{}",
    ...files,
  })) {
    mkdirSync(dirname(join(root, file)), { recursive: true });
    writeFileSync(join(root, file), text);
  }
  const commit = "-c user.name=test -c user.email=test@example.com commit --no-gpg-sign -nm test";
  for (const command of ["init", "add .", commit]) {
    execFileSync("git", command.split(" "), { cwd: root, stdio: "pipe" });
  }
  return root;
}

test("all files have the project's names and version; `npm run metadata` updates them", () => {
  expect([...findStaleFiles().keys()]).toEqual([]);
  const { url, version } = readProject();
  for (const published of PUBLISHED.values()) {
    expect(published).toMatchObject({
      version,
      repository: { url: `git+${url}.git` },
      scripts: { prepublishOnly: "node ../../scripts/release/publish.mjs --check" },
    });
  }
});

test("the current version is higher than every released one; `npm run release:next` raises it", () => {
  const [version] = readProject().version.split("-");
  expect(readReleases()[0]).toEqual({ version: "0.0.1", commit: "e77ed7d" });
  for (const release of readReleases()) {
    const order = version.localeCompare(release.version, "en", { numeric: true });
    expect(order, `${version} against ${release.version}`).toBeGreaterThan(0);
  }
});

test("the last release has its compatibility tests", () => {
  const commit = readReleases().at(-1)?.commit;
  expect(Object.keys(EXCLUSIONS).at(-1)).toBe(commit);
  const files = [
    `test/released/${commit}.json.gz`,
    `apps/node/test/releases/${commit}.json.gz`,
    `apps/node/test/releases/${commit}.long.test.ts`,
  ];
  expect(files.filter((file) => !existsSync(join(ROOT, file)))).toEqual([]);
});

test("if a release's commit is missing, its compatibility tests are skipped with a reason, but fail in CI", () => {
  const missing = "0".repeat(40);
  const write = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  onTestFinished(() => {
    write.mockRestore();
    vi.unstubAllEnvs();
  });
  vi.stubEnv("CI", "");
  expect(canBuildRelease(missing)).toBe(false);
  expect(write.mock.calls).toEqual([[expect.stringContaining("git fetch --unshallow")]]);
  vi.stubEnv("CI", "true");
  expect(() => canBuildRelease(missing)).toThrow("which this checkout lacks");
});

test("published packages name one version of each dependency, in a form that npm reads", () => {
  const catalog = readFileSync(join(ROOT, "pnpm-workspace.yaml"), "utf8");
  const rows = catalog.matchAll(/^ {2}"?([^\s"]+)"?: (\S+)$/gm);
  const ranges = new Map(Array.from(rows, ([, name, range]) => [name, range]));
  for (const { name, version } of PUBLISHED.values()) ranges.set(name, `^${version}`);
  for (const { name: user, dependencies = {} } of PUBLISHED.values()) {
    for (const [name, range] of Object.entries<string>(dependencies)) {
      if (!ranges.has(name)) ranges.set(name, range);
      expect(range, `${name} in ${user}`).toMatch(/^[\^~]?\d/);
      expect(range, `${name} in ${user}`).toBe(ranges.get(name));
    }
  }
});

test("changing the repository and version updates every file that repeats them, and nothing else", () => {
  const files = (repository: string, owner: string, image: string, version: string) => ({
    "package.json": manifest("Example/kv.js", version),
    "apps/node/package.json": manifest(repository),
    "deploy/Chart.yaml": `version: ${version}\nappVersion: "${version}"\nkubeVersion: 1.27.0`,
    "deploy/titan.yaml": `app.kubernetes.io/version: "${version}"\nhelm.sh/chart: titan-${version}`,
    "CHANGELOG.md": `ghcr.io/${image}:0.9.0`,
    "README.md": `See https://github.com/${repository}. Pull ghcr.io/${image}:${version}.
      helm install titan oci://ghcr.io/${owner}/charts/titan --version ${version}
      https://github.com/old/kv-tools https://github.com/old/kv.go ghcr.io/other/kv:1.0.0`,
  });
  const root = checkout("Example/kv.js", files("old/kv", "old", "old/kv", "1.2.0-rc.1"));
  expect(Object.fromEntries(findStaleFiles(root))).toEqual(
    files("Example/kv.js", "example", "example/kv.js", "1.2.0"),
  );
});

test("a release needs a clean checkout of its tag, in its own repository", () => {
  const root = checkout("Example/kv");
  const problems = (env: object) => releaseProblems(root, { ...WORKFLOW, ...env }).join();
  expect(problems({})).toBe("");
  expect(problems({ GITHUB_REPOSITORY: "example/kv" })).toContain("workflow in Example/kv");
  expect(problems({ GITHUB_REF: "refs/tags/v1.3.0" })).toContain("the tag v1.2.0");
  writeFileSync(join(root, ".changeset/late.md"), "");
  expect(problems({})).toMatch(/apply late\.md.*uncommitted/);
  writeFileSync(join(root, ".changeset/pre.json"), '{ "changesets": ["late"] }');
  expect(problems({})).toBe("there are uncommitted changes");
});

test("a first publication needs the tag, but no workflow", () => {
  const root = checkout("Example/kv");
  expect(releaseProblems(root, {}, { isFirst: true })).toEqual(["check out the tag v1.2.0"]);
  execFileSync("git", ["tag", "--no-sign", "v1.2.0"], { cwd: root });
  expect(releaseProblems(root, {}, { isFirst: true })).toEqual([]);
});

test("a release is refused while any copy of the placeholder remains", () => {
  const env = { ...WORKFLOW, GITHUB_REPOSITORY: PLACEHOLDER };
  expect(releaseProblems(checkout(PLACEHOLDER), env).join()).toContain("is the placeholder");
  const root = checkout("Example/kv", { "README.md": `https://github.com/${PLACEHOLDER}` });
  expect(releaseProblems(root, WORKFLOW)).toEqual(["run `npm run metadata` to update README.md"]);
});
