/**
 * Fetches the pinned pnpm through npx and installs from the frozen lockfile, each only when something
 * changed. After the first install no step needs the network.
 */
import { execFileSync, execSync, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import {
  copyFileSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { FailedOutput } from "./check/failed-output.mjs";

export const ROOT = dirname(dirname(fileURLToPath(import.meta.url)));
/** The path of the native TypeScript compiler's script, to run with Node. */
export const TSC = join(ROOT, "node_modules", "typescript-native", "bin", "tsc");
const TURBO = join(ROOT, "node_modules", "turbo", "bin", "turbo");
const PNPM_SCRIPT = "../pnpm/bin/pnpm.mjs";
const INSTALL_STAMP = join(ROOT, "node_modules", ".titan-install");

/** How much of a failed task's output is shown if none of it has been printed before. */
const HIDDEN_LINES = 1000;

const QUIET = { TURBO_TELEMETRY_DISABLED: "1", TURBO_NO_UPDATE_NOTIFIER: "1", DO_NOT_TRACK: "1" };

/** "pnpm@x.y.z", as package.json pins it. */
function pinnedPnpm() {
  return JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")).packageManager;
}

let pnpmBin;

/** The folder with the pinned pnpm's command. npx keeps it in npm's cache, so later runs are offline. */
function fetchPnpm() {
  // In an empty folder, because npx first reads every installed package, which takes seconds.
  const cwd = mkdtempSync(join(tmpdir(), "titan-npx-"));
  try {
    writeFileSync(join(cwd, "package.json"), "{}");
    if (existsSync(join(ROOT, ".npmrc"))) copyFileSync(join(ROOT, ".npmrc"), join(cwd, ".npmrc"));
    const npx = `npx --yes --prefer-offline --package ${pinnedPnpm()}`;
    const path = execSync(`${npx} --call "node -p process.env.PATH"`, { cwd, encoding: "utf8" });
    const folders = path.trim().split("\n").at(-1).split(delimiter);
    const bin = folders.find((folder) => existsSync(join(folder, PNPM_SCRIPT)));
    if (bin === undefined) throw new Error(`npx did not install ${pinnedPnpm()}`);
    return bin;
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}

/**
 * Returns the path of the pinned pnpm's script, to run with Node. Also puts pnpm on the PATH, where
 * turbo looks for it.
 */
export function pnpmScript() {
  if (pnpmBin === undefined) {
    pnpmBin = fetchPnpm();
    process.env.PATH = `${pnpmBin}${delimiter}${process.env.PATH}`;
  }
  return join(pnpmBin, PNPM_SCRIPT);
}

/** Like `execFileSync`, but also runs npm and npx on Windows, where they are batch files. */
export function execute(command, args, options) {
  if (process.platform !== "win32" || !/^np[mx]$/.test(command)) {
    return execFileSync(command, args, options);
  }
  const quoted = args.map((word) => `"${word.replaceAll('"', '""')}"`);
  return execSync([command, ...quoted].join(" "), options);
}

/**
 * Runs Node.js in the root with this terminal. Resolves with its exit code.
 * @param {(line: string) => void} [onLine] takes the standard output instead of the terminal
 * @param {Record<string, string>} [env] further environment variables
 */
export function runNode(args, onLine, env = {}) {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, args, {
      cwd: ROOT,
      stdio: ["inherit", onLine === undefined ? "inherit" : "pipe", "inherit"],
      env: { ...process.env, ...QUIET, ...env },
    });
    if (onLine !== undefined) readToEnd(child, onLine);
    // Kill the child when this process exits, or a build would keep running.
    const end = () => child.kill();
    process.once("exit", end);
    child.once("exit", () => process.off("exit", end));
    child.once("error", reject);
    child.once("close", (code, signal) => resolve(signal === null ? code : 1));
  });
}

/**
 * Reads the child's output to its end. It forwards the first SIGINT or SIGTERM instead of exiting,
 * because turbo then prints the output of its unfinished tasks.
 */
function readToEnd(child, onLine) {
  createInterface({ input: child.stdout }).on("line", onLine);
  for (const signal of ["SIGINT", "SIGTERM"]) {
    const pass = () => child.kill(signal);
    process.once(signal, pass);
    child.once("close", () => process.off(signal, pass));
  }
}

/** Runs the pinned pnpm. */
export function pnpm(...args) {
  return runNode([pnpmScript(), ...args]);
}

/** What `turbo run` would do: each task with its hash, dependencies and cache status. */
export function plannedTasks(...args) {
  const printed = execFileSync(process.execPath, [TURBO, "run", ...args, "--dry=json"], {
    cwd: ROOT,
    env: { ...process.env, ...QUIET },
    encoding: "utf8",
    stdio: "pipe",
    maxBuffer: 64 * 1024 * 1024,
  });
  return JSON.parse(printed).tasks;
}

/** Runs tasks of turbo.json; turbo skips those whose inputs are unchanged. */
export function turbo(...args) {
  pnpmScript();
  return runNode([TURBO, "run", ...args]);
}

/**
 * Runs tasks that check something. If one fails, the output ends with what it printed.
 * @param {string[]} args for `turbo run`
 * @param {{ print?: (line: string) => void, env?: Record<string, string> }} [options] `print`
 *   takes every line instead of the terminal, also those of cached tasks
 * @returns {Promise<{ code: number, causes: string[] }>} `causes` has a few lines that say what failed
 */
export async function turboChecks(args, { print, env } = {}) {
  const failed = new FailedOutput(print === undefined ? undefined : HIDDEN_LINES);
  const output = [`--output-logs=${print ? "full" : "new-only"}`, "--log-order=grouped"];
  if (process.stdout.isTTY) output.push("--color");
  const onLine = (line) => {
    (print ?? console.log)(line);
    failed.add(line);
  };
  pnpmScript();
  const code = await runNode([TURBO, "run", ...output, ...args], onLine, env);
  for (const line of failed.lines()) console.log(line);
  return { code, causes: failed.causes() };
}

/** Changes when the lockfile or any manifest does. */
function manifestHash() {
  const hash = createHash("sha256").update(process.version);
  for (const file of [
    "package.json",
    "pnpm-lock.yaml",
    "pnpm-workspace.yaml",
    "examples/package.json",
  ]) {
    hash.update(readFileSync(join(ROOT, file)));
  }
  for (const folder of ["packages", "apps"]) {
    for (const name of readdirSync(join(ROOT, folder)).toSorted()) {
      const manifest = join(ROOT, folder, name, "package.json");
      if (existsSync(manifest))
        hash.update(manifest.slice(ROOT.length)).update(readFileSync(manifest));
    }
  }
  return hash.digest("hex");
}

/** Installs dependencies unless the last install was of the same manifests. Exits when it fails. */
export async function ensureInstalled() {
  const wanted = manifestHash();
  if (existsSync(INSTALL_STAMP) && readFileSync(INSTALL_STAMP, "utf8") === wanted) return;
  console.log("Installing dependencies...");
  const code = await pnpm("install", "--frozen-lockfile", "--prefer-offline", "--loglevel=error");
  if (code !== 0) {
    console.error(
      "\nInstalling failed. If a package.json changed, update the lockfile with\n" +
        `  npx --yes ${pinnedPnpm()} install\nand commit it.`,
    );
    process.exit(code);
  }
  writeFileSync(INSTALL_STAMP, wanted);
}
