/**
 * `node scripts/build/image-files.mjs DIR` collects the files of the container image from a built
 * checkout: the server, the CLI, the trace exporters and their dependencies. Unlike `pnpm deploy`,
 * it needs no registry and stores a package that both programs use once.
 */
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
} from "node:fs";
import { basename, dirname, join, relative, resolve } from "node:path";
import { writePackageDocs } from "../docs/package-docs.mjs";
import { ROOT } from "../toolchain.mjs";

const SERVER = join(ROOT, "apps/node");
const UNUSED =
  /^(node_modules|tests?|docs|browser|benchmarks?|build\/(esm|esnext))$|\.(map|md|[cm]?ts)$/;
/** Large entry points that no program loads: Titan's for applications, and OpenTelemetry's drafts. */
const UNUSED_ENTRIES = /^dist\/((fetch|sim|testing)$|experimental_|index-incubating)/;
const LEGAL = /^(licen[cs]e|notice)/i;
const OWN = /^($|bin|dist|package\.json)/;

const [given] = process.argv.slice(2);
if (given === undefined || (existsSync(given) && readdirSync(given).length > 0)) {
  console.error("Usage: node scripts/build/image-files.mjs EMPTY_DIRECTORY");
  process.exit(2);
}
// `npm start` builds no declarations, and leaves out other files of the image.
if (!["node/dist/index.d.ts", "cli/dist"].every((path) => existsSync(join(ROOT, "apps", path)))) {
  console.error("Run npm run build first.");
  process.exit(2);
}
const out = resolve(given);

/** @param {string} folder */
function manifestOf(folder) {
  return JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
}

/**
 * Where Node.js looks for a package, the nearest place first.
 * @param {string} name
 * @param {string} from
 * @returns {string[]}
 */
function searchPaths(name, from) {
  const above = dirname(from) === from ? [] : searchPaths(name, dirname(from));
  return [join(from, "node_modules", name), ...above];
}

/** @type {Map<string, string>} The source of each package, by its destination. */
const packages = new Map([
  [join(out, "node_modules/@titan/node"), SERVER],
  [join(out, "node_modules/@titan/cli"), join(ROOT, "apps/cli")],
]);

/** @type {(name: string, source: string, destination: string) => void} */
function addDependency(name, source, destination) {
  const installed = searchPaths(name, source).find((path) => existsSync(path));
  if (installed === undefined) throw new Error(`${source} needs ${name}, which is not installed`);
  const wanted = realpathSync(installed);
  const visible = searchPaths(name, destination).find((path) => packages.has(path));
  if (packages.get(visible) === wanted) return;
  // A second version of a package goes below the one that needs it.
  packages.set(join(visible === undefined ? out : destination, "node_modules", name), wanted);
}

for (const name of Object.keys(manifestOf(SERVER).devDependencies)) {
  if (name.startsWith("@opentelemetry/")) addDependency(name, SERVER, out);
}
mkdirSync(out, { recursive: true });
for (const [destination, source] of packages) {
  const {
    name,
    dependencies = {},
    peerDependencies = {},
    peerDependenciesMeta,
  } = manifestOf(source);
  const peers = Object.keys(peerDependencies).filter(
    (peer) => !peerDependenciesMeta?.[peer]?.optional,
  );
  for (const dependency of [...Object.keys(dependencies), ...peers]) {
    if (!dependency.startsWith("@types/")) addDependency(dependency, source, destination);
  }
  const isNeeded = (path) =>
    LEGAL.test(path) || (!UNUSED.test(path) && (!name.startsWith("@titan/") || OWN.test(path)));
  const isUnusedEntry = (path) =>
    /^@titan\/|\/semantic-conventions$/.test(name) && UNUSED_ENTRIES.test(path);
  cpSync(source, destination, {
    recursive: true,
    filter: (path) => isNeeded(relative(source, path)) && !isUnusedEntry(relative(source, path)),
  });
  // Messages cite these pages.
  if (name.startsWith("@titan/")) writePackageDocs(name, destination);
}
for (const file of [
  "deploy/docker/entrypoint.sh",
  "deploy/docker/healthy.mjs",
  "apps/node/examples/tracing.mjs",
]) {
  cpSync(join(ROOT, file), join(out, basename(file)));
}
// Any user must be able to run the image, whatever the umask of the checkout.
chmodSync(out, 0o755);
for (const entry of readdirSync(out, { recursive: true, withFileTypes: true })) {
  const isProgram = entry.name.endsWith(".sh") || basename(entry.parentPath) === "bin";
  chmodSync(join(entry.parentPath, entry.name), entry.isDirectory() || isProgram ? 0o755 : 0o644);
}
