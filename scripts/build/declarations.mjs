/**
 * Builds the type declarations for each entry point in a package's `exports`. Run it in the package's
 * folder. The declarations are CommonJS (.d.cts), and the ES module ones (.d.ts) re-export them.
 *
 * The native TypeScript compiler emits one declaration file per source file, and tsup only bundles
 * them. That is ten times faster than letting tsup emit them (docs/internals/releasing.md#toolchain).
 *
 * With `--import-main`, secondary entry points import the main one by the package's name. Otherwise,
 * tsup moves the shared types to a separate chunk file.
 */
import { execFileSync } from "node:child_process";
import {
  appendFileSync,
  copyFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { build } from "tsup";
import { ROOT, TSC } from "../toolchain.mjs";

// The temporary folder for unbundled declarations. It must be outside node_modules, because tsup
// treats files there as external and does not bundle them.
const PER_FILE = ".declarations";
const MANIFEST = JSON.parse(readFileSync("package.json", "utf8"));
const IMPORTS_MAIN = process.argv.includes("--import-main");
/** The entry points of the private packages that are bundled into the published ones. */
const BUNDLED = ["packages/backup", "packages/kv-common", "packages/platform"].flatMap((folder) => {
  const { name, exports } = JSON.parse(readFileSync(join(ROOT, folder, "package.json"), "utf8"));
  return Object.entries(exports)
    .filter(([, source]) => source.endsWith(".ts"))
    .map(([subpath, source]) => [name + subpath.slice(1), folder + source.slice(1, -".ts".length)]);
});

/** Returns the names of the entry points, such as "level/index" for dist/level/index.d.ts. */
function entryNames() {
  const { exports } = MANIFEST;
  const types = Object.values(exports).flatMap((target) => (target.import ?? target).types ?? []);
  return types.map((file) => file.replace(/^\.\/dist\/(.*)\.d\.ts$/, "$1"));
}

/**
 * Emits a declaration file into `PER_FILE` for each entry point and each source file that it imports.
 */
function declareFiles(names) {
  const config = {
    extends: "../tsconfig.json",
    compilerOptions: {
      noEmit: false,
      emitDeclarationOnly: true,
      declarationMap: false,
      // `npm run check` checks the types.
      noCheck: true,
      // Use the repository's root, because sources of private sibling packages are compiled too.
      rootDir: ROOT,
      outDir: ".",
      // Resolve bundled packages to their sources, since nothing is emitted for files in node_modules.
      paths: Object.fromEntries(
        BUNDLED.map(([name, entry]) => [name, [join(ROOT, `${entry}.ts`)]]),
      ),
    },
    files: names.map((name) => `../src/${name}.ts`),
    include: [],
  };
  mkdirSync(PER_FILE, { recursive: true });
  writeFileSync(join(PER_FILE, "tsconfig.json"), JSON.stringify(config));
  // Several threads would each resolve the same types, and other builds need the other cores.
  execFileSync(process.execPath, [TSC, "-p", PER_FILE, "--singleThreaded"], { stdio: "inherit" });
}

/**
 * Makes imports of bundled packages relative, so that tsup inlines the types that they name, and
 * drops the default type argument of typed arrays, which TypeScript before 5.7 cannot read.
 */
function makePortable() {
  for (const file of readdirSync(PER_FILE, { recursive: true })) {
    if (!file.endsWith(".d.ts")) continue;
    const path = join(PER_FILE, file);
    let text = readFileSync(path, "utf8").replaceAll("Array<ArrayBufferLike>", "Array");
    for (const [name, entry] of BUNDLED) {
      const target = relative(dirname(file), `${entry}.js`).replaceAll("\\", "/");
      text = text.replaceAll(`"${name}"`, `"./${target}"`);
    }
    if (IMPORTS_MAIN) text = text.replaceAll('"../index.js"', `"${MANIFEST.name}"`);
    writeFileSync(path, text);
  }
}

/** Indents with tabs to reduce the package size: spaces make up a third of the gRPC declarations. */
function indentWithTabs() {
  for (const file of readdirSync("dist", { recursive: true })) {
    if (!file.endsWith(".d.cts")) continue;
    const path = join("dist", file);
    writeFileSync(
      path,
      readFileSync(path, "utf8").replaceAll(/^(?: {4})+/gm, (spaces) =>
        "\t".repeat(spaces.length / 4),
      ),
    );
  }
}

/**
 * Adds an import of the main entry point to a secondary one, because a user's compiler can refer to an
 * inferred type only if it has loaded an entry point that exports it. The import is omitted if it
 * would add a dependency on Node's types, and for the fetch client, which exports all the types that
 * it uses.
 */
function loadMainEntry(name) {
  const needsNode = (entry) => readFileSync(`dist/${entry}.d.cts`, "utf8").includes("'node:");
  if (name === "index" || name === "fetch/index" || IMPORTS_MAIN) return;
  if (needsNode("index") && !needsNode(name)) return;
  appendFileSync(`dist/${name}.d.cts`, 'import "../index.cjs";\n');
  appendFileSync(`dist/${name}.d.ts`, 'import "../index.js";\n');
}

/** Writes an entry point's ES module declarations, as a re-export of its CommonJS declarations. */
function declareModule(name) {
  const hasDefault = /^export \{.*\bdefault\b/m.test(readFileSync(`dist/${name}.d.cts`, "utf8"));
  // A re-exported CommonJS default would be the whole module, so copy a file that has a default
  // export.
  if (hasDefault) copyFileSync(`dist/${name}.d.cts`, `dist/${name}.d.ts`);
  else writeFileSync(`dist/${name}.d.ts`, `export * from "./${basename(name)}.cjs";\n`);
}

try {
  const names = entryNames();
  declareFiles(names);
  makePortable();
  await build({
    config: false,
    entry: Object.fromEntries(
      names.map((name) => [
        name,
        join(PER_FILE, relative(ROOT, process.cwd()), "src", `${name}.d.ts`),
      ]),
    ),
    external: [MANIFEST.name],
    format: "cjs",
    dts: { only: true },
    silent: true,
  });
  indentWithTabs();
  names.forEach(declareModule);
  names.forEach(loadMainEntry);
} finally {
  rmSync(PER_FILE, { recursive: true, force: true });
}
