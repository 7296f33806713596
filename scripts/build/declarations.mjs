/**
 * Run in a package's folder: writes the declarations of the entry points that `exports` lists, as CommonJS,
 * which the ES modules re-export. The native compiler declares each file, which takes a tenth of what
 * tsup's own way through the JavaScript compiler does; tsup then only joins them
 * (docs/internals/releasing.md#toolchain).
 *
 * With `--import-main`, other entry points import the main one by the package's name. Otherwise, the types
 * that they share with it move to a chunk.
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

// Not below node_modules: what is there, tsup takes for somebody else's and does not join.
const PER_FILE = ".declarations";
const MANIFEST = JSON.parse(readFileSync("package.json", "utf8"));
const IMPORTS_MAIN = process.argv.includes("--import-main");
/** The entry points of the private packages that are bundled into the published ones. */
const BUNDLED = Object.entries({
  "@titan/backup": "packages/backup/src/index",
  "@titan/kv-common": "packages/kv-common/src/index",
  "@titan/kv-common/unstorage": "packages/kv-common/src/adapters/unstorage-driver",
  "@titan/platform": "packages/platform/src/index",
  "@titan/platform/option-table": "packages/platform/src/option-table",
  "@titan/platform/testing": "packages/platform/src/testing/index",
});

/** "level/index" for each subpath whose types are in dist/level/index.d.ts. */
function entryNames() {
  const { exports } = MANIFEST;
  const types = Object.values(exports).flatMap((target) => (target.import ?? target).types ?? []);
  return types.map((file) => file.replace(/^\.\/dist\/(.*)\.d\.ts$/, "$1"));
}

/** Declares the entry points and all that they import, each file beside the others. */
function declareFiles(names) {
  const config = {
    extends: "../tsconfig.json",
    compilerOptions: {
      noEmit: false,
      emitDeclarationOnly: true,
      declarationMap: false,
      // `npm run check` checks the types.
      noCheck: true,
      // Above the package: what is bundled into it may come from a private one beside it.
      rootDir: ROOT,
      outDir: ".",
      // The compiler declares nothing that it finds through node_modules.
      paths: Object.fromEntries(
        BUNDLED.map(([name, entry]) => [name, [join(ROOT, `${entry}.ts`)]]),
      ),
    },
    files: names.map((name) => `../src/${name}.ts`),
    include: [],
  };
  mkdirSync(PER_FILE, { recursive: true });
  writeFileSync(join(PER_FILE, "tsconfig.json"), JSON.stringify(config));
  execFileSync(process.execPath, [TSC, "-p", PER_FILE], { stdio: "inherit" });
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

/** The compiler's indentation is a third of the gRPC declarations. */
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
 * The compiler can name a type only through an entry point that it has loaded, so the others load the
 * main one. That must not make them depend on Node's types. The fetch client exports all of its own.
 */
function loadMainEntry(name) {
  const needsNode = (entry) => readFileSync(`dist/${entry}.d.cts`, "utf8").includes("'node:");
  if (name === "index" || name === "fetch/index" || IMPORTS_MAIN) return;
  if (needsNode("index") && !needsNode(name)) return;
  appendFileSync(`dist/${name}.d.cts`, 'import "../index.cjs";\n');
  appendFileSync(`dist/${name}.d.ts`, 'import "../index.js";\n');
}

/** An ES module can import CommonJS declarations, but not the other way round. */
function declareModule(name) {
  const hasDefault = /^export \{.*\bdefault\b/m.test(readFileSync(`dist/${name}.d.cts`, "utf8"));
  // The default export of CommonJS is the whole module, so such an entry point is copied.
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
