/**
 * The build behind `npm start`: the commands, the console and the libraries as ES modules. It has no
 * declarations, CommonJS libraries or test support, and uses the committed gRPC code.
 *
 * A package whose full build is in turbo's cache gets that instead. Light output never enters the
 * cache, so turbo replaces it the next time that a task needs the package.
 */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { PUBLISHED } from "../release/published.mjs";
import { plannedTasks, ROOT, turbo } from "../toolchain.mjs";

const CONSOLE = "@titan/console";
const STAMP = ".turbo/light-build";
const UNNEEDED_ENTRY = /^src\/(testing|sim|fetch)\//;

/** The build tasks of the console and the published packages, each after those that it needs. */
function buildTasks() {
  const tasks = new Map(plannedTasks("build").map((task) => [task.taskId, task]));
  const ordered = new Set();
  const add = (id) => {
    const task = tasks.get(id);
    if (ordered.has(task)) return;
    task.dependencies.forEach(add);
    ordered.add(task);
  };
  const wanted = [CONSOLE, ...PUBLISHED.keys()].map((name) => `${name}#build`);
  wanted.forEach(add);
  return [...ordered].filter(({ taskId }) => wanted.includes(taskId));
}

/**
 * Returns a fingerprint that changes when the package's inputs change or another build writes its
 * output.
 */
function stampOf(task) {
  const hash = createHash("sha256").update(task.hash);
  for (const entry of readdirSync("dist", { recursive: true, withFileTypes: true })) {
    if (entry.isFile()) hash.update(readFileSync(join(entry.parentPath, entry.name)));
  }
  return hash.digest("hex");
}

function isCurrent(task) {
  return existsSync("dist") && existsSync(STAMP) && readFileSync(STAMP, "utf8") === stampOf(task);
}

/** Runs tsup in the current folder. */
async function tsup(options) {
  const { build } = await import("tsup");
  const esbuildOptions = (settings, context) => {
    // esbuild's default is the folder in which it was loaded.
    settings.absWorkingDir = process.cwd();
    options.esbuildOptions?.(settings, context);
  };
  await build({ ...options, esbuildOptions, config: false, clean: false, silent: true });
}

/** The builds that the package's tsup configuration lists. */
async function fullBuilds() {
  await tsup({ entry: ["tsup.config.ts"], format: "esm", outDir: ".turbo", external: ["tsup"] });
  const { default: config } = await import(pathToFileURL(resolve(".turbo/tsup.config.js")).href);
  return [typeof config === "function" ? config({}) : config].flat();
}

/**
 * Reduces a full build's options to what `npm start` needs, if anything. For an app, that is its
 * CommonJS executable.
 */
function lighten(options, isApp) {
  const isLibrary = [options.format].flat().includes("esm");
  if (isApp) {
    // The command could not `require` a library that has only ES modules.
    const noExternal = [...(options.noExternal ?? []), /^@titan\//];
    return isLibrary ? [] : [{ ...options, noExternal }];
  }
  const entry = options.entry.filter((file) => !UNNEEDED_ENTRY.test(file));
  return isLibrary && entry.length > 0 ? [{ ...options, entry, format: "esm" }] : [];
}

async function buildPackage(task) {
  process.chdir(join(ROOT, task.directory));
  if (isCurrent(task)) return;
  console.log(`Building ${task.package}...`);
  rmSync("dist", { recursive: true, force: true });
  if (task.package === CONSOLE) {
    execFileSync(process.execPath, ["scripts/build.mjs"], { stdio: "inherit" });
  } else {
    const isApp = task.directory.startsWith("apps");
    await Promise.all((await fullBuilds()).flatMap((one) => lighten(one, isApp)).map(tsup));
  }
  mkdirSync(".turbo", { recursive: true });
  writeFileSync(STAMP, stampOf(task));
}

const tasks = buildTasks();
const cached = tasks.filter(({ cache }) => cache.status === "HIT");
if (cached.length > 0) {
  const code = await turbo(...cached.map(({ taskId }) => taskId), "--output-logs=errors-only");
  if (code !== 0) process.exit(code);
}
try {
  for (const task of tasks) if (!cached.includes(task)) await buildPackage(task);
} catch (error) {
  // esbuild has printed its own errors.
  if (error.errors === undefined) throw error;
  process.exit(1);
}
