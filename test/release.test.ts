import { execFileSync, spawnSync } from "node:child_process";
import {
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { listFiles } from "../scripts/files.mjs";
import { findStaleFiles, PLACEHOLDER, readProject, readReleases } from "../scripts/project.mjs";
import { writeRecord } from "../scripts/release/contents.mjs";
import { PUBLISHED } from "../scripts/release/published.mjs";
import { releaseProblems } from "../scripts/release/release-checks.mjs";
import { checkRights, explainRefusal } from "../scripts/release/rights.mjs";
import { ROOT } from "../scripts/toolchain.mjs";
import { canBuildRelease } from "./released/build-release.mjs";

const WORKFLOW = {
  GITHUB_ACTIONS: "true",
  GITHUB_REPOSITORY: "Example/kv",
  GITHUB_REF: "refs/tags/v1.2.0",
};

function manifest(repository: string, version = "1.2.0"): string {
  const url = `git+https://github.com/${repository}.git`;
  return JSON.stringify({ name: "@titan/node", version, repository: { url } }, undefined, 2);
}

const testWithGit = test.skipIf(spawnSync("git", ["--version"]).status !== 0);

/** A copy of a repository without git. */
function archive(repository: string, files: Record<string, string> = {}): string {
  const root = mkdtempSync(join(tmpdir(), "titan-release-"));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  for (const [file, text] of Object.entries({
    "package.json": manifest(repository),
    "apps/node/package.json": manifest(repository),
    "apps/node/CHANGELOG.md": "# @titan/node\n\n## 1.2.0\n",
    ".changeset/config.json": "{}",
    ...files,
  })) {
    mkdirSync(dirname(join(root, file)), { recursive: true });
    writeFileSync(join(root, file), text);
  }
  writeRecord(root, { "@titan/node": "1.2.0" });
  return root;
}

function checkout(repository: string, files: Record<string, string> = {}): string {
  const root = archive(repository, files);
  const commit = "-c user.name=test -c user.email=test@example.com commit --no-gpg-sign -nm test";
  for (const command of ["init", "add .", commit]) {
    execFileSync("git", command.split(" "), { cwd: root, stdio: "pipe" });
  }
  return root;
}

test("all files have the project's names and version; `npm run metadata` updates them", () => {
  expect([...findStaleFiles().keys()]).toEqual([]);
  const { url, version } = readProject();
  expect(PUBLISHED.get("@titan/cli").version).toBe(version);
  for (const published of PUBLISHED.values()) {
    expect(published.files).toContain("CHANGELOG.md");
    expect(published).toMatchObject({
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
  for (const { name: user, dependencies = {} } of PUBLISHED.values()) {
    for (const [name, range] of Object.entries<string>(dependencies)) {
      expect(range, `${name} in ${user}`).toMatch(/^[\^~]?\d/);
      if (PUBLISHED.has(name)) {
        // A range stays as it is while it fits, and pnpm links the package only then.
        const { directory } = PUBLISHED.get(user).repository;
        expect(realpathSync(join(ROOT, directory, "node_modules", name))).toBe(
          realpathSync(join(ROOT, PUBLISHED.get(name).repository.directory)),
        );
        expect(range, `${name} in ${user}`).toMatch(/^\^/);
        continue;
      }
      if (!ranges.has(name)) ranges.set(name, range);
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
  const root = archive("Example/kv.js", files("old/kv", "old", "old/kv", "1.2.0-rc.1"));
  expect(Object.fromEntries(findStaleFiles(root))).toEqual(
    files("Example/kv.js", "example", "example/kv.js", "1.2.0"),
  );
});

testWithGit("a release needs a clean checkout of its tag, in its own repository", () => {
  const root = checkout("Example/kv");
  const problems = (env: object) => releaseProblems(root, { ...WORKFLOW, ...env }).join();
  expect(problems({})).toBe("");
  expect(problems({ GITHUB_REPOSITORY: "example/kv" })).toContain("workflow in Example/kv");
  expect(problems({ GITHUB_REF: "refs/tags/v1.3.0" })).toContain("the tag v1.2.0");
  writeFileSync(join(root, ".changeset/late.md"), "");
  expect(problems({})).toMatch(/apply late\.md.*uncommitted/);
  // A prerelease moves the changesets that it has applied.
  mkdirSync(join(root, ".changeset/pre"));
  renameSync(join(root, ".changeset/late.md"), join(root, ".changeset/pre/late.md"));
  expect(problems({})).toBe("there are uncommitted changes");
});

testWithGit("a release by hand needs its tags, but no workflow", () => {
  const root = checkout("Example/kv");
  expect(releaseProblems(root, {})).toEqual([
    "create or check out the tag v1.2.0",
    "run `npx changeset git-tag` to create @titan/node@1.2.0",
  ]);
  for (const tag of ["v1.2.0", "@titan/node@1.2.0"]) {
    execFileSync("git", ["tag", "--no-sign", tag], { cwd: root });
  }
  expect(releaseProblems(root, {})).toEqual([]);
});

test("a codespace is no workflow", () => {
  const codespace = { CODESPACES: "true", GITHUB_REPOSITORY: "Example/kv" };
  expect(releaseProblems(archive("Example/kv"), codespace)).toEqual([]);
});

test("a copy without git can be released, unless its code has changed since it got its versions", () => {
  const root = archive("Example/kv", { "apps/node/src/main.ts": "" });
  writeFileSync(join(root, "apps/node/src/main.test.ts"), "test();");
  expect(releaseProblems(root, {})).toEqual([]);
  writeFileSync(join(root, "apps/node/src/main.ts"), "serve();");
  expect(releaseProblems(root, {})).toEqual([
    "run `npm run release:version`, because code has changed in @titan/node",
  ]);
});

test("the version that `npm run release:next` begins cannot be published", () => {
  const next = manifest("Example/kv", "1.2.1");
  const root = archive("Example/kv", { "package.json": next, "apps/node/package.json": next });
  expect(releaseProblems(root, {})).toEqual([
    "no changelog has @titan/node@1.2.1: add a changeset and run `npm run release:version`",
  ]);
});

test("a release is refused while any copy of the placeholder remains", () => {
  const env = { ...WORKFLOW, GITHUB_REPOSITORY: PLACEHOLDER };
  expect(releaseProblems(archive(PLACEHOLDER), env).join()).toContain("is the placeholder");
  const root = archive("Example/kv", { "README.md": `https://github.com/${PLACEHOLDER}` });
  expect(releaseProblems(root, WORKFLOW)).toEqual(["run `npm run metadata` to update README.md"]);
});

test("a repository can move away from GitHub, and on to another host", () => {
  const root = archive("old/kv", {
    "README.md": "https://github.com/old/kv/a ghcr.io/old/kv:1.2.0",
  });
  for (const location of ["git.example.com/team/tools/kv", "example.org/new/kv"]) {
    const moved = manifest("old/kv").replace("github.com/old/kv", location);
    writeFileSync(join(root, "package.json"), moved);
    for (const [file, text] of findStaleFiles(root)) writeFileSync(join(root, file), text);
    const readme = readFileSync(join(root, "README.md"), "utf8");
    expect(readme).toBe(`https://${location}/a ${location}:1.2.0`);
    expect(releaseProblems(root, {})).toEqual([]);
  }
});

test("the notice about an unpublished package goes when the repository has its address", () => {
  const page = "# Ring\n\nThe package is not on npm yet, so use a clone.\n\nIt hashes.\n";
  const staleIn = (repository: string) => findStaleFiles(archive(repository, { "a.md": page }));
  expect(staleIn(PLACEHOLDER).size).toBe(0);
  expect(staleIn("Example/kv").get("a.md")).toBe("# Ring\n\nIt hashes.\n");
});

test.each([
  ["npm", { code: "ENEEDAUTH" }, {}, true, "not logged in"],
  ["other", { code: "E401" }, {}, true, "not logged in"],
  ["other", { code: "ECONNREFUSED" }, {}, true, "cannot be reached"],
  ["other", { code: "E404" }, {}, false, "does not report who"],
  ["npm", { output: "titan" }, {}, false, "titan owns @titan"],
  ["npm", { output: "ada" }, { output: '{ "ada": "owner" }' }, false, "ada is a member"],
  ["npm", { output: "ada" }, { output: '{ "bob": "owner" }' }, true, "ada is no member"],
  ["npm", { output: "ada" }, { code: "E404" }, true, "ada is no member"],
  ["npm", { output: "ada" }, { code: "E403" }, false, "does not report the members"],
  ["other", { output: "ada" }, { code: "E404" }, false, "does not report the members"],
])("the rights on %s, with login %j and members %j", (kind, login, members, isRefused, words) => {
  const registry = kind === "npm" ? "https://registry.npmjs.org/" : "https://npm.example.com/";
  const rights = checkRights("@titan", registry, (call) => (call === "whoami" ? login : members));
  expect(rights).toEqual({ isRefused, message: expect.stringContaining(words) });
});

test("a refused upload from the workflow names the expiry of its trusted publisher", () => {
  const explain = (isTrusted: boolean) =>
    explainRefusal("@titan/ring", "https://registry.test/", { isTrusted });
  expect(explain(true)).toMatch(/trusted publisher of @titan\/ring, or .* expired.* two days/);
  expect(explain(false)).toMatch(/lack the rights to @titan\/ring on https:\/\/registry.test/);
});

test("without git, the repository's files are those that git would not ignore", () => {
  const ignored = ["node_modules/a.js", "a/node_modules/b.js", "data/c", "a/d.log", "a/out/e"];
  const kept = ["a/data/f", "a/dialog", "out/g"];
  const root = archive("Example/kv", {
    ...Object.fromEntries([...ignored, ...kept].map((file) => [file, ""])),
    ".gitignore": "# Comment\nnode_modules/\n/data/\n*.log\n",
    "a/.gitignore": "/out/\n",
  });
  const files = listFiles(root);
  expect([...ignored, ...kept].filter((file) => files.includes(file))).toEqual(kept);
});
