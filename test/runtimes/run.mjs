/**
 * Runs `suite.mjs` on every supported runtime, against the packages as users install them.
 * Needs a build, `micromamba` for Node.js, and `wine` for its Windows version.
 *
 *   node test/runtimes/run.mjs [RUNTIME...]
 */
import { spawnSync } from "node:child_process";
import {
  closeSync,
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { manifestFor, pack } from "../../scripts/release/tarballs.mjs";
import { ROOT } from "../../scripts/toolchain.mjs";

const TIMEOUT_MS = 600_000;
const NPM_FLAGS = ["--no-audit", "--no-fund"];
const PACKAGES = { bitcask: "packages", client: "packages", cli: "apps", node: "apps" };
const DENO_PERMISSIONS = ["read", "write", "env", "sys", "net", "run"].map(
  (one) => `--allow-${one}`,
);

const scratch = mkdtempSync(join(tmpdir(), "titan-runtimes-"));
/** Node.js 26 does not start under Wine 8, so Node.js 22 runs with the later built-ins of core-js. */
const WINE = {
  NODE_OPTIONS: "--require core-js/actual",
  NODE_PATH: `Z:${join(scratch, "runtime/node_modules")}`,
  WINEPREFIX: join(scratch, "wine"),
  WINEDEBUG: "-all",
  WINEDLLOVERRIDES: "mscoree,mshtml=",
};
const DENO = { DENO_DIR: join(scratch, "deno-cache"), DENO_NO_UPDATE_CHECK: "1" };

/** Deno and Bun come from their makers' npm packages, because conda-forge lacks their latest releases. */
function deno(version) {
  const npm = `@deno/${process.platform}-${process.arch}${process.platform === "linux" ? "-glibc" : ""}`;
  return {
    npm: `${npm}@${version}`,
    program: `node_modules/${npm}/deno`,
    args: ["run", "--no-prompt", ...DENO_PERMISSIONS],
    env: { ...DENO, WITHOUT_PROC: "1" },
  };
}

function bun(version) {
  const npm = `@oven/bun-${process.platform}-${process.arch === "arm64" ? "aarch64" : process.arch}`;
  return {
    npm: `${npm}@${version}`,
    program: `node_modules/${npm}/bin/bun`,
    env: { DO_NOT_TRACK: "1" },
  };
}

/** The oldest versions are those that docs/reference/platforms.md names. */
const RUNTIMES = {
  node: { install: "nodejs>=26", program: "bin/node" },
  "deno-oldest": deno("2.8.0"),
  deno: deno("latest"),
  "deno-linked": { ...deno("latest"), args: ["run", "-A"], env: DENO, isLinked: true },
  "bun-oldest": bun("1.5.0"),
  bun: bun("latest"),
  windows: {
    install: "nodejs=22",
    platform: "win-64",
    npm: "core-js@3",
    program: "node.exe",
    env: WINE,
  },
};

/** Output goes through a file, because Node.js under Wine cannot write to a pipe of its host. */
function run(cwd, env, command, ...args) {
  const log = join(scratch, "output");
  const output = openSync(log, "w");
  const { status, error } = spawnSync(command, args, {
    cwd,
    env: { ...process.env, ...env },
    stdio: ["ignore", output, output],
    timeout: TIMEOUT_MS,
  });
  closeSync(output);
  const printed = readFileSync(log, "utf8").trim();
  if (status !== 0) throw new Error(`${command} ${args.join(" ")}\n${error ?? ""}${printed}`);
  return printed;
}

function project(name) {
  const folder = join(scratch, name);
  mkdirSync(folder);
  for (const file of ["suite.mjs", "holder.mjs"])
    copyFileSync(join(import.meta.dirname, file), join(folder, file));
  return folder;
}

function installedProject() {
  const folder = project("installed");
  writeFileSync(join(folder, "package.json"), manifestFor(pack(scratch)));
  run(folder, {}, "npm", "install", ...NPM_FLAGS, "--prefer-offline");
  return folder;
}

/** Creates a project that links to the packages, as `npm install` does for a local clone. */
function linkedProject() {
  const folder = project("linked");
  mkdirSync(join(folder, "node_modules/@titan"), { recursive: true });
  const dependencies = {};
  for (const [name, group] of Object.entries(PACKAGES)) {
    symlinkSync(join(ROOT, group, name), join(folder, "node_modules/@titan", name));
    dependencies[`@titan/${name}`] = `file:${join(ROOT, group, name)}`;
  }
  writeFileSync(join(folder, "package.json"), JSON.stringify({ private: true, dependencies }));
  return folder;
}

function check(name, folder) {
  const { install, npm, platform, program, args = [], env = {} } = RUNTIMES[name];
  const prefix = join(scratch, "runtime");
  const flags = ["--yes", "--quiet", "--prefix", prefix, "--channel", "conda-forge"];
  if (platform !== undefined) flags.push("--platform", platform);
  const command = [...(env === WINE ? ["wine"] : []), join(prefix, program)];
  try {
    if (install !== undefined) run(scratch, {}, "micromamba", "create", ...flags, install);
    if (npm !== undefined)
      run(scratch, {}, "npm", "install", ...NPM_FLAGS, "--prefix", prefix, npm);
    // Node.js refuses to start on the Windows 7 that Wine imitates by default.
    if (env === WINE) run(scratch, env, "wine", "winecfg", "-v", "win10");
    const version = run(folder, env, ...command, "--version").split("\n")[0];
    const variables = { ...env, RUNTIME_ARGUMENTS: JSON.stringify(args) };
    return `${version}\n${run(folder, variables, ...command, ...args, "suite.mjs")}`;
  } finally {
    if (env === WINE) spawnSync("wineserver", ["--kill"], { env: { ...process.env, ...env } });
    rmSync(prefix, { recursive: true, force: true });
  }
}

const asked = process.argv.slice(2);
try {
  if (!asked.every((name) => Object.hasOwn(RUNTIMES, name)))
    throw new Error(`choose from: ${Object.keys(RUNTIMES).join(", ")}`);
  const [installed, linked] = [installedProject(), linkedProject()];
  for (const name of asked.length > 0 ? asked : Object.keys(RUNTIMES)) {
    const startMs = performance.now();
    try {
      const report = check(name, RUNTIMES[name].isLinked ? linked : installed);
      console.log(`${name} (${Math.round((performance.now() - startMs) / 1000)} s): ${report}\n`);
    } catch (error) {
      console.error(`Error: ${name} failed: ${error.message}\n`);
      process.exitCode = 1;
    }
  }
} finally {
  rmSync(scratch, { recursive: true, force: true });
}
