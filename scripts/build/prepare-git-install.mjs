/**
 * Makes the package in the current folder usable when it is installed from a git URL: builds it and
 * installs its dependencies into dist/node_modules, since the other Titan packages are not in the
 * registry. The root package becomes all published packages in one.
 *
 * It rewrites files, so it does nothing except in the temporary clone that npm or pnpm has made.
 */
import { mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, posix } from "node:path";
import { writePackageDocs } from "../docs/package-docs.mjs";
import { PUBLISHED, readManifest, withDependencies } from "../release/published.mjs";
import { manifestFor, pack } from "../release/tarballs.mjs";
import { execute, pnpm, ROOT, turbo } from "../toolchain.mjs";

/**
 * The path of the temporary clone, by lifecycle script: npm runs `prepare` in it, and pnpm runs
 * `prepack`. Its versions 10 and 12 name the clone differently.
 */
const CLONES = {
  prepare: /[\\/]_cacache[\\/]tmp[\\/]git-clone[^\\/]+$/,
  prepack: /[\\/](tmp[\\/]_tmp_[^\\/]+|\.tmp[A-Za-z0-9]{6})$/,
};

/** The dependencies' source maps, and the TypeScript sources that these refer to. */
const UNUSED = /\.[cm]?[jt]s\.map$|\/src\/.*(?<!\.d)\.ts$/;

function exitOnFailure(code) {
  if (code !== 0) process.exit(code);
}

function write(file, text) {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, `${text}\n`);
}

function installIntoDist(names) {
  const tarballs = pack(join(ROOT, "node_modules", ".tarballs"), names);
  const place = ["--prefix=dist", "--global=false", "--no-save", "--no-bin-links"];
  const flags = ["--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline"];
  write("dist/package.json", manifestFor(tarballs));
  execute("npm", ["install", ...place, ...flags], { stdio: "inherit" });
  rmSync("dist/package.json");
  // Remove unused files, because the installer compresses and unpacks everything again, which is
  // its slowest step.
  for (const file of readdirSync("dist/node_modules", { recursive: true })) {
    if (UNUSED.test(file.replaceAll("\\", "/"))) rmSync(join("dist/node_modules", file));
  }
}

/** Writes modules that re-export an entry point. Returns their entry for `exports`. */
function forwardEntry(specifier) {
  const file = specifier.replace("@titan", "./dist");
  for (const extension of ["js", "d.ts", "d.cts"]) {
    write(`${file}.${extension}`, `export * from "${specifier}";`);
  }
  write(`${file}.cjs`, `module.exports = require("${specifier}");`);
  return { import: `${file}.js`, require: `${file}.cjs` };
}

/** Offers each entry point "@titan/x" as the subpath "./x" of the root, and each command. */
function forwardAll(root) {
  root.exports = { "./package.json": "./package.json" };
  root.files = ["dist"];
  for (const { name, exports = {}, bin = {} } of PUBLISHED.values()) {
    for (const subpath of Object.keys(exports).filter((one) => one !== "./package.json")) {
      const specifier = posix.join(name, subpath);
      root.exports[specifier.replace("@titan", ".")] = forwardEntry(specifier);
    }
    for (const [command, file] of Object.entries(bin)) {
      const entry = root.bin[command];
      const target = posix.relative(dirname(entry), posix.join("dist/node_modules", name, file));
      write(entry, `#!/usr/bin/env node\nimport "${target}";`);
    }
  }
  root.exports["."] = root.exports["./bitcask"];
}

async function prepare(event) {
  const manifest = readManifest(".");
  const isRoot = !PUBLISHED.has(manifest.name);
  const names = [...new Set(isRoot ? PUBLISHED.keys() : withDependencies(manifest.name))];
  if (event === "prepare") {
    // npm has installed only the root's tools and has ignored the lockfile, so install again with
    // pnpm.
    rmSync(join(ROOT, "node_modules"), { recursive: true, force: true });
    const flags = ["--frozen-lockfile", "--prefer-offline", "--ignore-scripts", "--prod=false"];
    exitOnFailure(await pnpm("install", "--force=false", ...flags));
  }
  exitOnFailure(await turbo("build", ...names.map((name) => `--filter=${name}`)));
  if (isRoot || manifest.dependencies !== undefined) installIntoDist(names);
  if (isRoot) {
    forwardAll(manifest);
  } else {
    rmSync(join("dist", "node_modules", manifest.name), { recursive: true, force: true });
    writePackageDocs(manifest.name, ".");
  }
  for (const field of ["dependencies", "devDependencies", "scripts"]) delete manifest[field];
  write("package.json", JSON.stringify(manifest, undefined, 2));
}

const event = process.env.npm_lifecycle_event;
if (CLONES[event]?.test(ROOT)) await prepare(event);
