/**
 * Builds a release from its commit, with its own lockfile, for the tests that run its programs or
 * its manual. The result stays in the user's cache, so all checkouts share one build of each commit.
 * As a command, it prints the folder of the build:
 *
 *     node test/released/build-release.mjs COMMIT
 */
import { execFileSync, spawnSync } from "node:child_process";
import { copyFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { execute, ROOT } from "../../scripts/toolchain.mjs";

/** Raise the number when `build` changes what it produces, because builds outlive the checkout. */
const CACHE = join(process.env.XDG_CACHE_HOME || join(homedir(), ".cache"), "titan-releases-2");
/** Written last, so that an interrupted build is not used. It lists the files of the commit. */
const FILE_LIST = ".release-files";
const LOCK_WAIT_MS = 1_200_000;
const OUTPUT = { encoding: "utf8", maxBuffer: 64 * 1024 * 1024 };

const isBuilt = (commit) => existsSync(join(CACHE, commit, FILE_LIST));

const missing = new Set();

/**
 * Whether the release is built or can be built. If not, the reason is printed, and the caller skips
 * its tests.
 *
 * @throws if the variable `CI` is set, where no test may be skipped
 */
export function canBuildRelease(commit) {
  if (isBuilt(commit)) return true;
  const lookup = spawnSync("git", ["cat-file", "-e", `${commit}^{commit}`], { cwd: ROOT });
  if (lookup.status === 0) return true;
  const reason =
    `release ${commit} is built from its commit, which this checkout lacks; ` +
    "use a full clone, or run `git fetch --unshallow`";
  if (process.env.CI) throw new Error(reason);
  if (!missing.has(commit)) process.stderr.write(`Skipping tests: ${reason}\n`);
  missing.add(commit);
  return false;
}

function isRunning(pid) {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return error.code === "EPERM";
  }
}

/** Test files run in parallel, and the first one that needs a release builds it. */
function acquireLock(file) {
  const deadline = Date.now() + LOCK_WAIT_MS;
  while (Date.now() < deadline) {
    try {
      writeFileSync(file, String(process.pid), { flag: "wx" });
      return;
    } catch (error) {
      if (error.code !== "EEXIST") throw error;
    }
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 500);
    try {
      const holder = Number(readFileSync(file, "utf8"));
      if (holder > 0 && !isRunning(holder)) rmSync(file);
    } catch (error) {
      if (error.code !== "ENOENT") throw error;
    }
  }
  throw new Error(`another process is still building this release; if none is, remove ${file}`);
}

/** Writes the files of a commit. A separate index leaves this checkout's untouched. */
function extract(commit, folder) {
  const env = { ...process.env, GIT_INDEX_FILE: join(folder, ".release-index") };
  const git = (...args) => execFileSync("git", args, { ...OUTPUT, cwd: ROOT, env });
  git("read-tree", commit);
  git("checkout-index", "--all", `--prefix=${folder}/`);
  return git("ls-files");
}

/** The arguments with which npx runs the pnpm that a release pins, and for which its settings are written. */
export function pnpmOf(folder) {
  const { packageManager } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  return ["--yes", "--prefer-offline", "--package", packageManager, "--", "pnpm"];
}

/** Runs the release's own build of each package, except for the declarations, which no test needs. */
function build(commit, folder, files) {
  const pnpm = (...args) => {
    try {
      execute("npx", [...pnpmOf(folder), ...args], { ...OUTPUT, cwd: folder, stdio: "pipe" });
    } catch (cause) {
      const printed = `${cause.stdout}${cause.stderr}`;
      throw new Error(`pnpm ${args.join(" ")} failed in ${folder}:\n${printed}`, { cause });
    }
  };
  if (existsSync(join(ROOT, ".npmrc"))) copyFileSync(join(ROOT, ".npmrc"), join(folder, ".npmrc"));
  const packages = ["--filter=./packages/*", "--filter=@titan/node...", "--filter=@titan/cli"];
  pnpm("install", "--frozen-lockfile", "--prefer-offline", "--ignore-scripts", ...packages);
  for (const script of files.match(/^(.*\/)?scripts\/.*declarations\.mjs$/gm)) {
    writeFileSync(join(folder, script), "");
  }
  pnpm(...packages, "run", "build");
}

/** A branch or tag is stored under its commit, because it can move, or differ between checkouts. */
function commitOf(name) {
  if (/^[\da-f]{7,40}$/.test(name)) return name;
  return execFileSync("git", ["rev-parse", `${name}^{commit}`], { ...OUTPUT, cwd: ROOT }).trim();
}

/** @returns the folder of the built release, and the paths of the files in its commit */
export function buildRelease(name) {
  const commit = commitOf(name);
  const folder = join(CACHE, commit);
  if (!isBuilt(commit)) {
    if (!canBuildRelease(commit)) throw new Error(`this checkout lacks release ${commit}`);
    mkdirSync(CACHE, { recursive: true });
    const lock = `${folder}.lock`;
    acquireLock(lock);
    try {
      if (!isBuilt(commit)) {
        process.stderr.write(`Building release ${commit}...\n`);
        rmSync(folder, { recursive: true, force: true });
        mkdirSync(folder);
        const files = extract(commit, folder);
        build(commit, folder, files);
        writeFileSync(join(folder, FILE_LIST), files);
      }
    } finally {
      rmSync(lock, { force: true });
    }
  }
  return { folder, files: readFileSync(join(folder, FILE_LIST), "utf8").trim().split("\n") };
}

if (process.argv[1] === import.meta.filename) {
  process.stdout.write(`${buildRelease(process.argv[2]).folder}\n`);
}
