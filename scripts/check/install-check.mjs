/**
 * Installs Titan into empty folders, as the README says and from tarballs and a git URL, with npm, pnpm
 * and Yarn. In each it starts the server and runs the first program of each library's README, as an ES
 * module and as CommonJS. Needs a build, and the registry for third-party dependencies. Clones and the
 * git URL have this checkout's last commit. `mixed` combines the packages with those of the last release,
 * and `registry` installs two trial releases from a registry on loopback.
 *
 *   node scripts/check/install-check.mjs [readme] [npm-tarballs] [pnpm-tarballs] [yarn-pnp] [npm-git] [pnpm-git] [mixed] [registry] [jest]
 */
import { deepStrictEqual, doesNotMatch, match, ok, strictEqual } from "node:assert";
import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, resolve as resolvePath } from "node:path";
import { pathToFileURL } from "node:url";
import { stripVTControlCharacters } from "node:util";
import { buildRelease, canBuildRelease, pnpmOf } from "../../test/released/build-release.mjs";
import { readReleases } from "../project.mjs";
import { PUBLISHED, withDependencies } from "../release/published.mjs";
import { manifestFor, pack } from "../release/tarballs.mjs";
import { execute, pnpmScript, ROOT, TSC } from "../toolchain.mjs";
import { tryReleases } from "./trial-release.mjs";

const START_TIMEOUT_MS = 240_000;
const STOP_TIMEOUT_MS = 20_000;
const COMMAND_TIMEOUT_MS = 1_200_000;
const DOCUMENTED_ENDPOINT = /\b(127\.0\.0\.1|localhost):7420\b/g;
const LIBRARIES = ["bitcask", "raft", "ring", "versions", "proto", "client", "collections"];
/** The compiler that most users have. It is slow, so it checks one of the installations. */
const USERS_TSC = join(ROOT, "node_modules", "typescript", "bin", "tsc");
const YARN = ["--yes", "--prefer-offline", "--package", "@yarnpkg/cli-dist@4.19.0", "yarn"];
const WITH_YARN_1 = ["--yes", "--prefer-offline", "--package", "yarn@1.22.22"];
const JEST = ["jest@30.5.2", "jest-environment-jsdom@30.5.2"];
const GIT_URL = `git+${pathToFileURL(ROOT).href}`;
const GIT_DIR = execute("git", ["rev-parse", "--git-common-dir"], { cwd: ROOT, encoding: "utf8" });
const ENV = {
  // The clones take their builds from turbo's cache, which a worktree shares with its main checkout.
  TURBO_CACHE_DIR:
    process.env.TURBO_CACHE_DIR ?? resolvePath(ROOT, GIT_DIR.trim(), "../.turbo/cache"),
  npm_config_audit: "false",
  npm_config_prefer_offline: "true",
};

function run(cwd, command, ...args) {
  return runWith({}, cwd, command, ...args);
}

function runWith(variables, cwd, command, ...args) {
  try {
    const env = { ...process.env, ...ENV, ...variables };
    const timeout = COMMAND_TIMEOUT_MS;
    return execute(command, args, { cwd, env, timeout, encoding: "utf8" }).trim();
  } catch (error) {
    console.error(error.stdout);
    throw error;
  }
}

function npmInstall(folder, ...specifiers) {
  run(folder, "npm", "install", "--no-audit", "--no-fund", ...specifiers);
}

function pnpmAdd(folder, settings, ...specifiers) {
  // pnpm edits this file, which it cannot do if the whole file is one JSON object.
  const lines = Object.entries(settings).map(
    ([key, value]) => `${key}: ${JSON.stringify(value)}\n`,
  );
  writeFileSync(join(folder, "pnpm-workspace.yaml"), lines.join(""));
  run(folder, process.execPath, pnpmScript(), "add", ...specifiers);
}

/** The first program of a library's README, and what the README says that it prints. */
function firstProgram(library) {
  const readme = readFileSync(join(ROOT, "packages", library, "README.md"), "utf8");
  const fence = /^```ts\n(?<program>.*?)^```\s+```text\n(?<output>.*?)\n```$/ms.exec(readme);
  if (fence === null) throw new Error(`${library}: its README has no program with output`);
  return fence.groups;
}

/** "collections-on-cluster" is the program of the collections, with the SDK instead of the store. */
function programFor(name) {
  if (name !== "collections-on-cluster") return firstProgram(name);
  const { program, output } = firstProgram("collections");
  const onCluster = program
    .replace('{ Bitcask } from "@titan/bitcask"', '{ TitanClient } from "@titan/client"')
    .replace(/await Bitcask\.open\(.*\)/, 'new TitanClient({ endpoints: ["127.0.0.1:7420"] })');
  doesNotMatch(onCluster, /Bitcask/);
  return { program: onCluster, output };
}

/** Writes a program as an ES module and as CommonJS. Returns the names of the two files. */
function writeProgram(folder, name, program) {
  const imports = /^import [^;]*;$/gm;
  writeFileSync(join(folder, `${name}.mts`), program);
  // CommonJS has no top-level await, so wrap the statements in an async function.
  writeFileSync(
    join(folder, `${name}.cts`),
    `${program.match(imports).join("\n")}\n` +
      `void (async () => {\n${program.replaceAll(imports, "")}\n})();\n`,
  );
  return [`${name}.mts`, `${name}.cts`];
}

/** The installed server's command. On Windows it is a batch file, which passes on no IPC channel. */
function serverIn(folder) {
  if (process.platform !== "win32") return [join(folder, "node_modules/.bin/titan-node")];
  const script = ["@titan/node", "@titan/kv/apps/node"]
    .map((name) => join(folder, "node_modules", name, "bin/titan-node.js"))
    .find((file) => existsSync(file));
  return [process.execPath, script];
}

async function startNode(folder, [command, ...args]) {
  const server = spawn(
    command,
    [...args, "--grpc-addr", "127.0.0.1:0", "--data-dir", mkdtempSync(join(folder, "data-"))],
    { stdio: ["ignore", "ignore", "inherit", "ipc"] },
  );
  const late = setTimeout(() => server.kill("SIGKILL"), START_TIMEOUT_MS);
  const address = await new Promise((resolve, reject) => {
    server.once("error", reject);
    server.once("exit", (code, signal) => reject(new Error(`titan-node ended: ${code ?? signal}`)));
    server.on("message", (message) => message.type === "listening" && resolve(message.address));
  });
  clearTimeout(late);
  return { server, address };
}

/** Resolves once the node has ended, so that nothing still writes to the folder that is then removed. */
async function stopNode(server) {
  if (server === undefined || server.exitCode !== null || server.signalCode !== null) return;
  const ended = once(server, "exit");
  server.kill("SIGTERM");
  const late = setTimeout(() => server.kill("SIGKILL"), STOP_TIMEOUT_MS);
  await ended;
  clearTimeout(late);
}

/**
 * Tests an installation by running the server, the READMEs' programs and the CLI. `cli` is the npx
 * argument that runs the CLI. `pnp` is for Plug'n'Play: the command that runs Node with its hooks,
 * and the server's script. `serverOf` is a built checkout whose server runs instead of the installed one.
 */
async function use(folder, options) {
  const { libraries, cli, pnp, serverOf, hasTypes = true, prefix = "@titan/", tsc = TSC } = options;
  const node = pnp?.node ?? [process.execPath];
  const script = serverOf ? join(serverOf, "apps/node/bin/titan-node.js") : pnp?.script;
  const titanNode = script ? [...node, script] : serverIn(folder);
  const { server, address } = await startNode(folder, titanNode);
  try {
    const outputs = new Map();
    for (const library of libraries) {
      const { program, output } = programFor(library);
      const adapted = program
        .replaceAll(DOCUMENTED_ENDPOINT, address)
        .replaceAll('"@titan/', `"${prefix}`);
      for (const file of writeProgram(folder, library, adapted)) outputs.set(file, output);
    }
    const files = [...outputs.keys()];
    const compilerOptions = {
      strict: true,
      module: "NodeNext",
      target: "ES2022",
      lib: ["ES2023", "ESNext.Disposable"],
      types: ["node"],
      typeRoots: [join(ROOT, "node_modules", "@types")],
      skipLibCheck: tsc !== USERS_TSC,
      // The compiler cannot look into Yarn's archives, and a release is built without declarations.
      noCheck: pnp !== undefined || !hasTypes,
    };
    writeFileSync(join(folder, "tsconfig.json"), JSON.stringify({ compilerOptions, files }));
    run(folder, process.execPath, tsc);
    for (const [file, output] of outputs) {
      const printed = run(folder, ...node, file.replace(/ts$/, "js"));
      strictEqual(stripVTControlCharacters(printed), output);
    }
    if (cli === undefined) return;
    const titan = ["--offline", "--yes=false", cli, "--endpoint", address, "--timeout", "2m"];
    run(folder, "npx", ...titan, "put", "installed", "yes");
    strictEqual(run(folder, "npx", ...titan, "get", "installed"), "yes");
  } finally {
    await stopNode(server);
  }
}

/** Without these, pnpm and Yarn would ask the registry for the packages that the tarballs depend on. */
function overridesFor(tarballs) {
  return Object.fromEntries(
    tarballs.map((file) => [`@titan/${basename(file).split("-")[1]}`, `file:${file}`]),
  );
}

/** The README's commands that create a project, its first program, and what that prints. */
function readmeSteps(clone) {
  const steps =
    /```sh\n(?<setup>TITAN=.*?)\n```[^`]*`(?<file>[\w-]+\.mjs)`[^`]*`(?<command>node [^`]+)`[^`]*```js\n(?<program>.*?)```\s*```text\n(?<output>.*?)\n```/s.exec(
      readFileSync(join(clone, "README.md"), "utf8"),
    );
  if (steps === null) throw new Error("the README has no program with commands and output");
  return steps.groups;
}

/** Adds the store to a member of a Yarn 1 workspace, and to a project in it that is no member. */
function addInYarnWorkspace(root, clone) {
  mkdirSync(root);
  writeFileSync(join(root, "package.json"), '{ "private": true, "workspaces": ["apps/*"] }');
  writeFileSync(join(root, "yarn.lock"), "");
  for (const [project, installedIn] of [
    [join(root, "apps/member"), root],
    [join(root, "other"), join(root, "other")],
  ]) {
    mkdirSync(project, { recursive: true });
    writeFileSync(join(project, "package.json"), '{ "name": "app", "version": "1.0.0" }');
    run(
      project,
      "npx",
      ...WITH_YARN_1,
      "--no-workspaces",
      "node",
      join(clone, "scripts/add.mjs"),
      "bitcask",
    );
    ok(existsSync(join(installedIn, "node_modules/@titan/bitcask")), `${project} lacks the store`);
  }
}

/** Follows the README beside a fresh clone, upgrades, and then reinstalls without the clone. */
function followReadme(folder) {
  const clone = join(folder, "with spaces/titan-main");
  const [logs, moved] = ["logs", "app"].map((path) => join(folder, path));
  const variables = {
    npm_config_logs_dir: logs,
    npm_config_logs_max: "99",
  };
  const type = (cwd, line) => runWith(variables, cwd, "sh", "-c", line);
  run(folder, "git", "clone", "--quiet", ROOT, clone);
  const { setup, file, program, command, output } = readmeSteps(clone);
  const project = type(clone, `set -e\n${setup}\npwd`).split("\n").at(-1);
  writeFileSync(join(project, file), program);
  strictEqual(type(project, command), output);
  const { packages } = JSON.parse(readFileSync(join(project, "package-lock.json"), "utf8"));
  deepStrictEqual(Object.keys(packages), ["", "node_modules/@titan/bitcask"]);
  addInYarnWorkspace(join(folder, "yarn-workspace"), clone);

  // A package changes and keeps its version, as after `git pull`. This file is no input of the build.
  const added = "@titan/bitcask/dist/upgraded.js";
  writeFileSync(join(clone, added.replace("@titan", "packages")), "");
  type(project, "node ../titan-main/scripts/add.mjs collections node cli");
  ok(existsSync(join(project, "node_modules", added)), "the store was not upgraded");
  const tarballs = readdirSync(join(project, "vendor/titan"));
  strictEqual(tarballs.filter((name) => name.includes("bitcask")).length, 1);

  for (const gone of [clone, join(project, "node_modules")]) rmSync(gone, { recursive: true });
  renameSync(project, moved);
  type(moved, "npm ci");
  strictEqual(type(moved, command), output);
  for (const log of readdirSync(logs))
    doesNotMatch(readFileSync(join(logs, log), "utf8"), /https?:\/\/\S*@titan\b/);
  return use(moved, { libraries: LIBRARIES, cli: "titan" });
}

/**
 * Runs one version's collections and server with the other version's store and SDK, both ways round.
 * These are the packages that meet in a program without a range between them.
 */
async function mixWithLastRelease(folder, tarballs) {
  const { commit } = readReleases().at(-1);
  if (!canBuildRelease(commit)) return;
  const stores = ["@titan/bitcask", ...withDependencies("@titan/client")];
  const released = buildRelease(commit).folder;
  const filters = ["@titan/collections", ...stores].map((name) => `--filter=${name}`);
  const flags = ["--config.ignore-scripts=true", "--pack-destination", folder, "--json"];
  const packed = run(released, "npx", ...pnpmOf(released), ...filters, "pack", ...flags);
  const last = { root: released, files: JSON.parse(packed).map(({ filename }) => filename) };
  const current = { root: ROOT, files: tarballs };
  const tarballOf = ({ files }, name) =>
    files.find((file) => basename(file).split("-")[1] === basename(name));
  for (const [one, other] of [
    [current, last],
    [last, current],
  ]) {
    const project = mkdtempSync(join(folder, "project-"));
    const files = stores.map((name) => tarballOf(other, name));
    files.push(tarballOf(one, "@titan/collections"));
    writeFileSync(join(project, "package.json"), manifestFor(files));
    npmInstall(project);
    // Both builds can have the same version, so only the files show which one npm has installed.
    for (const [name, { root }] of Object.entries({
      bitcask: other,
      client: other,
      collections: one,
    })) {
      const entryIn = (packages) => readFileSync(join(packages, name, "dist/index.js"));
      const installed = entryIn(join(project, "node_modules/@titan"));
      ok(installed.equals(entryIn(join(root, "packages"))), `${name} is not the build in ${root}`);
    }
    const libraries = ["client", "collections", "collections-on-cluster"];
    await use(project, { libraries, serverOf: one.root, hasTypes: false });
  }
}

/** Runs each program of the root README, and compares its output with the text below it, if any. */
async function runReadmePrograms(project, clone) {
  const readme = readFileSync(join(clone, "README.md"), "utf8");
  const fences = readme.matchAll(
    /^```js\n(?<program>.*?)^```$(\s+```text\n(?<output>.*?)\n```$)?/gms,
  );
  const first = readmeSteps(clone);
  const { server, address } = await startNode(project, serverIn(project));
  try {
    for (const { program, output } of [
      first,
      ...Array.from(fences, ({ groups }) => groups).slice(1),
    ]) {
      writeFileSync(join(project, first.file), program.replaceAll(DOCUMENTED_ENDPOINT, address));
      const printed = stripVTControlCharacters(run(project, process.execPath, first.file));
      if (output !== undefined) strictEqual(printed, output);
    }
  } finally {
    await stopNode(server);
  }
}

/** Installs all packages by name into a new project, and runs the programs of the READMEs. */
async function installFromRegistry(project, clone, registry) {
  mkdirSync(project);
  writeFileSync(join(project, "package.json"), '{ "private": true }\n');
  writeFileSync(join(project, ".npmrc"), `@titan:registry=${registry}\n`);
  // npm's cache may have the versions of an earlier release.
  npmInstall(
    project,
    "--prefer-offline=false",
    `--@titan:registry=${registry}`,
    ...PUBLISHED.keys(),
  );
  for (const name of PUBLISHED.keys()) {
    const installed = join(project, "node_modules", name);
    const source = join(clone, PUBLISHED.get(name).repository.directory);
    for (const file of ["CHANGELOG.md", "README.md"]) {
      strictEqual(
        readFileSync(join(installed, file), "utf8"),
        readFileSync(join(source, file), "utf8"),
      );
    }
    const index = readFileSync(join(installed, "docs/README.md"), "utf8");
    match(index, /\[whole manual\]\(https:/);
  }
  await runReadmePrograms(project, clone);
  await use(project, { libraries: LIBRARIES, cli: "titan" });
}

const WAYS = {
  readme: followReadme,
  "npm-tarballs"(folder, tarballs) {
    npmInstall(folder, ...tarballs);
    run(folder, "npx", "--offline", "--yes=false", "@titan/node", "--version");
    return use(folder, { libraries: LIBRARIES, cli: "@titan/cli", tsc: USERS_TSC });
  },
  "pnpm-tarballs"(folder, tarballs) {
    // In pnpm's strictest layout a package finds only what it has declared.
    const settings = { hoist: false, allowBuilds: { protobufjs: false } };
    pnpmAdd(folder, { ...settings, overrides: overridesFor(tarballs) }, ...tarballs);
    return use(folder, { libraries: ["bitcask", "client"], cli: "titan" });
  },
  "yarn-pnp"(folder, tarballs) {
    const dependencies = overridesFor(tarballs);
    const registry = run(folder, "npm", "config", "get", "registry").replace(/\/$/, "");
    const settings = {
      npmRegistryServer: registry,
      unsafeHttpWhitelist: [new URL(registry).hostname],
      enableImmutableInstalls: false,
      enableScripts: false,
      enableTelemetry: false,
      pnpFallbackMode: "none",
    };
    const manifest = { private: true, dependencies, resolutions: dependencies };
    writeFileSync(join(folder, ".yarnrc.yml"), JSON.stringify(settings));
    writeFileSync(join(folder, "package.json"), JSON.stringify(manifest));
    run(folder, "npx", ...YARN, "install");
    const hooks = ["--require", join(folder, ".pnp.cjs"), "--no-warnings", "--experimental-loader"];
    const node = [process.execPath, ...hooks, pathToFileURL(join(folder, ".pnp.loader.mjs")).href];
    const script = run(folder, "npx", ...YARN, "bin", "titan-node");
    return use(folder, { libraries: LIBRARIES, pnp: { node, script } });
  },
  "npm-git"(folder) {
    npmInstall(folder, "--allow-git=root", GIT_URL);
    return use(folder, { libraries: ["bitcask", "client"], cli: "titan", prefix: "@titan/kv/" });
  },
  "pnpm-git"(folder) {
    const commit = run(ROOT, "git", "rev-parse", "HEAD");
    const url = `${GIT_URL}#${commit}&path:packages/bitcask`;
    pnpmAdd(folder, { allowBuilds: { [`@titan/bitcask@${url}`]: true } }, url);
    return use(folder, { libraries: ["bitcask"], serverOf: ROOT });
  },
  mixed: mixWithLastRelease,
  registry: (folder) => tryReleases(folder, runWith, installFromRegistry),
  async jest(folder, tarballs) {
    npmInstall(folder, ...(existsSync(join(folder, "node_modules")) ? [] : tarballs), ...JEST);
    copyFileSync(join(ROOT, "scripts/check/in-jest.cjs"), join(folder, "titan.test.js"));
    const { server, address } = await startNode(folder, serverIn(folder));
    try {
      const jest = ["node_modules/jest/bin/jest.js", "--globals", JSON.stringify({ address })];
      for (const environment of ["node", "jsdom"])
        run(folder, process.execPath, ...jest, "--env", environment);
    } finally {
      await stopNode(server);
    }
  },
};

const asked = process.argv.slice(2);
if (!asked.every((way) => Object.hasOwn(WAYS, way))) {
  console.error(`choose from: ${Object.keys(WAYS).join(", ")}`);
  process.exit(2);
}
const scratch = mkdtempSync(join(tmpdir(), "titan-install-"));
try {
  const tarballs = pack(scratch);
  for (const way of Object.keys(WAYS).filter((one) => asked.length === 0 || asked.includes(one))) {
    const startMs = performance.now();
    // Jest runs last and is added to npm's installation, if there is one.
    const folder = join(scratch, way === "jest" ? "npm-tarballs" : way);
    if (!existsSync(folder)) {
      mkdirSync(folder);
      writeFileSync(join(folder, "package.json"), '{ "private": true }\n');
    }
    await WAYS[way](folder, tarballs);
    console.log(
      `${way}: installs and runs (${Math.round((performance.now() - startMs) / 1000)} s)`,
    );
  }
} finally {
  rmSync(scratch, { recursive: true, force: true });
}
