/**
 * Runs each release's own tests of the public API, as `select-tests.mjs` chooses them, against
 * today's build. Arguments select files by a part of their path.
 *
 * A test file is left out while this checkout has all of it and its support files unchanged, because
 * this checkout's own tests run it. It is also left out if it has just run unchanged for a later
 * release. If only some of its tests have changed, the others are left out. `--all` runs
 * everything, and `--release` selects one release. `comparable-code.mjs` defines what counts as a
 * change.
 */
import { execFileSync, spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, relative } from "node:path";
import { parseArgs } from "node:util";
import { canBuildRelease } from "./build-release.mjs";
import { changedParts, partsOf } from "./comparable-code.mjs";
import { EXCLUSIONS } from "./exclusions.mjs";

const ROOT = join(import.meta.dirname, "..", "..");
const VITEST = join(ROOT, "node_modules", "vitest", "vitest.mjs");
const RELEASES = Object.keys(EXCLUSIONS);
/** Files that a released test names in a string, and where they are today. */
const MOVED_SOURCES = {
  "src/services/join/enter-cluster.ts": "src/cluster/join/enter-cluster.ts",
  "scripts/published.mjs": "scripts/release/published.mjs",
};
/** Folders and files of released tests, and where they have moved. */
const MOVED_TESTS = [
  ["examples/test/", "packages/backend-tests/test/"],
  ["examples/test/", "packages/client/test/"],
  ["examples/test/collections/", "packages/collections/test/"],
  ["examples/test/collections/", "examples/test/issue-tracker/"],
  ["apps/node/test/histories/judges", "apps/node/test/histories/checkers"],
  ["apps/node/test/history-judges", "apps/node/test/history-checkers"],
  ["apps/node/test/cluster/founding", "apps/node/test/cluster/bootstrap"],
  ["packages/bitcask/test/behaviour/bench-store", "packages/bitcask/test/behaviour/store-fixture"],
];
/** A released test compiles today's doc comments, so its list of imports needs the later exports too. */
const ADDED_IMPORTS = {
  '"@titan/collections";\ndeclare const error':
    '"@titan/collections";\nimport { openQueue } from "@titan/collections/queue";\ndeclare const error',
};
const { values: flags, positionals: filters } = parseArgs({
  options: { all: { type: "boolean" }, release: { type: "string" } },
  allowPositionals: true,
});

function write(file, bytes) {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, bytes);
}

/** Links what `today` has and `folder` lacks, such as builds, commands and dependencies. */
function linkMissing(folder, today) {
  mkdirSync(folder, { recursive: true });
  for (const name of existsSync(today) ? readdirSync(today) : []) {
    if (name.startsWith(".vite") || name === ".git" || existsSync(join(folder, name))) continue;
    symlinkSync(join(today, name), join(folder, name), "junction");
  }
}

function unpack({ folders, tools, standIns, files }, root) {
  for (const [path, text] of Object.entries(files))
    write(join(root, path), Buffer.from(text, "latin1"));
  for (const [path, statements] of Object.entries(standIns)) {
    const today = relative(dirname(join(root, path)), ROOT).replaceAll("\\", "/");
    write(join(root, path), statements.join("\n").replaceAll("@today", today));
  }
  for (const folder of [...folders, ...tools]) {
    const scope = join(root, folder, "node_modules", "@titan");
    mkdirSync(scope, { recursive: true });
    for (const tool of tools)
      symlinkSync(join(root, tool), join(scope, tool.split("/")[1]), "junction");
    for (const part of ["node_modules/@titan", "node_modules", "test/gen", "."])
      linkMissing(join(root, folder, part), join(ROOT, folder, part));
  }
  // The tests that moved out of the examples took their dependencies with them.
  const movedDependencies = join(ROOT, "packages/backend-tests/node_modules");
  linkMissing(join(root, "examples/node_modules"), movedDependencies);
  for (const part of ["apps", "docs", "scripts", "."])
    linkMissing(join(root, part), join(ROOT, part));
}

/** The paths that a released file may have in a later commit, starting with its own. */
function laterPaths(path) {
  const moves = MOVED_TESTS.filter(([before]) => path.startsWith(before));
  const places = [path, ...moves.map(([before, after]) => path.replace(before, after))];
  return places.flatMap((place) => [place, place.replace(/\.test\.ts$/, ".long.test.ts")]);
}

function readToday(path) {
  const found = laterPaths(path).find((later) => existsSync(join(ROOT, later)));
  return found && readFileSync(join(ROOT, found), "latin1");
}

function isUnchanged(paths, files, readLater) {
  return paths.every((path) => changedParts(files[path], readLater(path)).length === 0);
}

/** The later releases that were checked, each with its files and the test files that ran. */
const checked = [];

/**
 * Returns a file reader for this checkout, and one for each later release whose copy of the test
 * file has run.
 */
function laterReaders(test) {
  const readers = checked
    .filter(({ ran }) => laterPaths(test).some((path) => ran.has(path)))
    .map((later) => (path) => later.files[laterPaths(path).find((one) => one in later.files)]);
  return [readToday, ...readers];
}

function isCovered(test, { tests, files }) {
  return laterReaders(test).some((read) => isUnchanged(tests[test], files, read));
}

/**
 * Returns a test file's text without the tests that a later copy runs with unchanged support code.
 */
function uncoveredPart(test, { tests, files }) {
  const text = files[test];
  const support = tests[test].filter((path) => path !== test);
  const changesByCopy = laterReaders(test)
    .filter((read) => isUnchanged(support, files, read))
    .map((read) => changedParts(text, read(test)))
    .filter((changes) => changes.every(({ isTest }) => isTest));
  return partsOf(text)
    .filter((part) => part.isTest && changesByCopy.some((changes) => !changes.includes(part)))
    .reduceRight((rest, { start, end }) => rest.slice(0, start) + rest.slice(end), text);
}

function testsOf(release) {
  const args = [join(import.meta.dirname, "select-tests.mjs"), release];
  const options = { stdio: ["ignore", "pipe", "inherit"], maxBuffer: 256 * 1024 * 1024 };
  return JSON.parse(execFileSync(process.execPath, args, options));
}

/**
 * A race in a release's copy of a test cannot be corrected, so files that fail as a group run once
 * more, one at a time. All of them do, because an unhandled error fails no particular file.
 */
function passes(cwd, mode, tests, exclusions) {
  if (tests.length === 0) return true;
  const titles = exclusions.map(({ test }) => test.replaceAll(/[^\w ]/g, "\\$&"));
  const skip = titles.length === 0 ? [] : ["--testNamePattern", `^(?!.*(${titles.join("|")}))`];
  const args = [VITEST, "run", "--mode", mode, "--passWithNoTests", ...skip, ...tests];
  const env = { ...process.env, XDG_STATE_HOME: join(cwd, "node_modules", ".state") };
  const run = (...more) =>
    spawnSync(process.execPath, [...args, ...more], { cwd, env, stdio: "inherit" }).status === 0;
  if (run()) return true;
  process.stderr.write(`NOTICE: the ${mode} tests of ${cwd} have failed, and run once more\n`);
  return run("--no-file-parallelism");
}

/** @returns the number of test files that the arguments select */
function check(release, root) {
  const packed = testsOf(release);
  for (const [before, today] of Object.entries({ ...MOVED_SOURCES, ...ADDED_IMPORTS })) {
    for (const test of Object.keys(packed.tests))
      packed.files[test] = packed.files[test].replaceAll(before, today);
  }
  unpack(packed, root);
  const selected = Object.keys(packed.tests).filter(
    (test) => filters.length === 0 || filters.some((part) => test.includes(part)),
  );
  const ran = new Set();
  for (const folder of packed.folders) {
    const own = selected.filter((test) => test.startsWith(`${folder}/`));
    const changed = own.filter((test) => flags.all || !isCovered(test, packed));
    const exclusions = (EXCLUSIONS[release] ?? []).filter((one) => own.includes(one.file));
    for (const test of changed) ran.add(test);
    const hasModes = packed.files[`${folder}/vitest.config.ts`].includes("preset(");
    for (const test of flags.all ? [] : changed)
      write(join(root, test), Buffer.from(uncoveredPart(test, packed), "latin1"));
    const paths = changed.map((test) => join(root, test));
    for (const mode of hasModes ? ["quick", "long"] : ["quick"]) {
      if (passes(join(root, folder), mode, paths, exclusions)) continue;
      process.stderr.write(`FAILED: ${mode} tests of ${folder} from release ${release}\n`);
      process.exitCode = 1;
    }
  }
  checked.push({ files: packed.files, ran });
  return selected.length;
}

const releases = (flags.release ? [flags.release] : RELEASES.toReversed()).filter(canBuildRelease);
let matches = 0;
for (const release of releases) {
  const root = realpathSync(mkdtempSync(join(tmpdir(), "titan-released-tests-")));
  try {
    matches += check(release, root);
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}
if (matches === 0 && releases.length > 0)
  throw new Error(`no release has a test of ${filters.join(", ")}`);
