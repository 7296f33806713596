/**
 * Installs packages of this clone into the project in the current directory: builds them, packs them
 * into the project's vendor/titan and has its package manager install those files. The project does
 * not need the clone afterwards. Titan packages that it already lists are upgraded with them.
 *
 *   node ../titan/scripts/add.mjs bitcask collections
 */
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, posix } from "node:path";
import { PUBLISHED, readManifest, withDependencies } from "./release/published.mjs";
import { stage } from "./release/tarballs.mjs";
import { ensureInstalled, execute, ROOT, turbo } from "./toolchain.mjs";

const VENDOR = "vendor/titan";
const SECTIONS = ["dependencies", "devDependencies", "optionalDependencies"];
const MANAGERS = [
  { name: "npm", files: ["package-lock.json", "npm-shrinkwrap.json"], flags: ["--no-audit"] },
  {
    name: "pnpm",
    files: ["pnpm-lock.yaml", "pnpm-workspace.yaml"],
    flags: ["--no-frozen-lockfile"],
  },
  { name: "yarn", files: ["yarn.lock", ".yarnrc.yml"], flags: [] },
  { name: "bun", files: ["bun.lock", "bun.lockb"], flags: [] },
];
const USAGE = `Usage, in your project's directory: node <clone>/scripts/add.mjs [package...]
Packages: ${[...PUBLISHED.keys()].map((name) => posix.basename(name)).join(", ")}
Titan packages that the project already has are upgraded too.`;

const project = process.cwd();

/**
 * @param {string} message
 * @returns {never}
 */
function fail(message) {
  console.error(message);
  process.exit(1);
}

/**
 * A directory and those above it, nearest first.
 * @param {string} directory
 * @returns {string[]}
 */
function upwardsFrom(directory) {
  const parent = dirname(directory);
  return parent === directory ? [directory] : [directory, ...upwardsFrom(parent)];
}

/** @param {string} directory */
function manifestIn(directory) {
  try {
    return readManifest(directory);
  } catch (error) {
    if (error.code === "ENOENT") return undefined;
    return fail(`Cannot read ${join(directory, "package.json")}: ${error.message}`);
  }
}

function checkDirectory() {
  if (upwardsFrom(project).includes(ROOT))
    fail("This directory is part of Titan's clone. Run the command in your own project.");
  const nearest = upwardsFrom(project).find((one) => existsSync(join(one, "package.json")));
  if (nearest === project || (nearest === undefined && !upwardsFrom(ROOT).includes(project)))
    return;
  fail(
    `There is no package.json in ${project}. Run the command in ` +
      `${nearest ?? "your project's directory"}, or run \`npm init -y\` first to start a project here.`,
  );
}

/** The package manager of the project or of its workspace. The default is npm. */
function findManager() {
  for (const directory of upwardsFrom(project)) {
    const { packageManager = "", workspaces } = manifestIn(directory) ?? {};
    const has = (file) => existsSync(join(directory, file));
    if (directory !== project && workspaces === undefined && !has("pnpm-workspace.yaml")) continue;
    const manager =
      MANAGERS.find(({ name }) => packageManager.startsWith(`${name}@`)) ??
      MANAGERS.find(({ files }) => files.some(has));
    if (manager !== undefined) return manager;
  }
  return MANAGERS[0];
}

/**
 * Yarn 1 resolves a tarball's path wrongly when it runs in a member of a workspace, so it has to run
 * in the root. `workspaces info` fails outside the members, and in later versions of Yarn.
 * @param {string} manager
 */
function installDirectory(manager) {
  if (manager !== "yarn") return project;
  const root = upwardsFrom(project).find((one) => manifestIn(one)?.workspaces !== undefined);
  if (root === undefined) return project;
  const { status } = spawnSync("yarn workspaces info", { shell: true, stdio: "ignore" });
  return status === 0 ? root : project;
}

/** @param {string[]} names */
async function build(names) {
  // With "production", pnpm would leave out the build tools.
  delete process.env.NODE_ENV;
  await ensureInstalled();
  console.log(`Building ${names.join(", ")}...`);
  const filters = names.map((name) => `--filter=${name}`);
  if ((await turbo("build", ...filters, "--output-logs=errors-only")) !== 0)
    fail("The build failed. Your project is unchanged.");
}

/**
 * Copies the files that a package publishes. The Titan packages that it needs become optional peers:
 * package managers take those from the project, but would look a dependency up in the registry.
 * @param {string} name
 * @param {string} directory
 */
function stageForVendor(name, directory) {
  const manifest = stage(name, directory);
  for (const needed of Object.keys(manifest.dependencies ?? {})) {
    if (!PUBLISHED.has(needed)) continue;
    delete manifest.dependencies[needed];
    (manifest.peerDependencies ??= {})[needed] = "*";
    (manifest.peerDependenciesMeta ??= {})[needed] = { optional: true };
  }
  writeFileSync(join(directory, "package.json"), `${JSON.stringify(manifest, undefined, 2)}\n`);
}

/**
 * Packs a built package into the project, and returns the file's name. That includes a hash of the
 * content, because lockfiles and caches keep the old content of a file whose name is unchanged.
 * @param {string} name
 */
function vendor(name) {
  const cwd = mkdtempSync(join(tmpdir(), "titan-add-"));
  try {
    stageForVendor(name, cwd);
    execute("npm", ["pack", "--loglevel=error"], { cwd });
    const tarball = readFileSync(
      join(
        cwd,
        readdirSync(cwd).find((one) => one.endsWith(".tgz")),
      ),
    );
    const hash = createHash("sha256").update(tarball).digest("hex").slice(0, 8);
    const file = `titan-${posix.basename(name)}-${PUBLISHED.get(name).version}-${hash}.tgz`;
    mkdirSync(VENDOR, { recursive: true });
    writeFileSync(join(VENDOR, file), tarball);
    // The usual .gitignore of a Node.js project excludes tarballs.
    writeFileSync(join(VENDOR, ".gitignore"), "!*.tgz\n");
    return file;
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}

/** @param {string} name */
function sectionsWith(manifest, name) {
  return SECTIONS.filter((section) => manifest[section]?.[name] !== undefined);
}

/**
 * Points package.json at the tarballs. Keeps its formatting, and the section that a package is in.
 * @param {Map<string, string>} tarballs by package name
 */
function saveDependencies(tarballs) {
  const manifest = manifestIn(project) ?? { private: true };
  for (const [name, file] of tarballs) {
    const sections = sectionsWith(manifest, name);
    for (const section of sections.length > 0 ? sections : ["dependencies"])
      (manifest[section] ??= {})[name] = `file:${VENDOR}/${file}`;
  }
  const before = existsSync("package.json") ? readFileSync("package.json", "utf8") : "";
  const text = `${JSON.stringify(manifest, undefined, /^[ \t]+(?=")/m.exec(before)?.[0] ?? 2)}\n`;
  writeFileSync("package.json", before.includes("\r\n") ? text.replaceAll("\n", "\r\n") : text);
}

/** @param {string[]} words */
function packagesFor(words) {
  const asked = words.map((word) => (word.startsWith("@") ? word : `@titan/${word}`));
  const unknown = words.find((_, at) => !PUBLISHED.has(asked[at]));
  if (unknown !== undefined) fail(`Titan has no package "${unknown}".\n${USAGE}`);
  const manifest = manifestIn(project) ?? {};
  const present = [...PUBLISHED.keys()].filter((name) => sectionsWith(manifest, name).length > 0);
  const names = new Set([...asked, ...present].flatMap(withDependencies));
  if (names.size === 0) fail(`Name the packages to install.\n${USAGE}`);
  return [...names].toSorted((a, b) => a.localeCompare(b));
}

/** @param {string[]} words */
async function add(words) {
  checkDirectory();
  const names = packagesFor(words);
  const manager = findManager();
  const cwd = installDirectory(manager.name);
  // The build changes the environment, and puts Titan's own pnpm on the PATH.
  const env = { ...process.env, YARN_ENABLE_IMMUTABLE_INSTALLS: "false" };
  await build(names);
  const tarballs = new Map(names.map((name) => [name, vendor(name)]));
  saveDependencies(tarballs);
  // Through a shell, because package managers are batch files on Windows.
  const command = [manager.name, "install", ...manager.flags].join(" ");
  if (spawnSync(command, { cwd, env, shell: true, stdio: "inherit" }).status !== 0) {
    fail(
      `\nThe packages are in ${VENDOR} and package.json, but \`${manager.name} install\` failed in ${cwd}. ` +
        "Fix the problem above and run it again.",
    );
  }
  const current = new Set(tarballs.values());
  for (const file of readdirSync(VENDOR)) {
    if (/^titan-.*-[\da-f]{8}\.tgz$/.test(file) && !current.has(file)) rmSync(join(VENDOR, file));
  }
  console.log(`\nInstalled ${names.join(", ")}. Commit ${VENDOR} with your project.`);
}

const words = process.argv.slice(2);
if (words.includes("--help") || words.includes("-h")) console.log(USAGE);
else await add(words);
