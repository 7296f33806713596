/** Bundles the console into `dist`, with the licences of the libraries that it contains. */
import { cp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

process.chdir(fileURLToPath(new URL("..", import.meta.url)));

await rm("dist", { recursive: true, force: true });
await cp("public", "dist", { recursive: true });
const { metafile } = await build({
  absWorkingDir: process.cwd(),
  entryPoints: [
    { in: "src/main.tsx", out: "console" },
    { in: "src/styles/index.css", out: "console" },
  ],
  outdir: "dist",
  bundle: true,
  minify: true,
  format: "esm",
  target: ["chrome123", "firefox124", "safari17.5"],
  mainFields: ["module", "main"],
  loader: { ".woff2": "file", ".svg": "file" },
  assetNames: "[name]",
  banner: { js: "/*! Third-party licences: licenses.txt */" },
  metafile: true,
  logLevel: "warning",
});

const libraries = new Set(
  Object.keys(metafile.inputs).flatMap(
    (path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? [],
  ),
);
const notices = await Promise.all([...libraries].map(readNotice));
notices.sort((a, b) => a.localeCompare(b, "en"));
const heading = "The Titan console contains the following third-party software.\n";
await writeFile("dist/licenses.txt", [heading, ...notices].join(`\n${"=".repeat(80)}\n`));

async function readNotice(directory) {
  const { name, version } = JSON.parse(await readFile(join(directory, "package.json"), "utf8"));
  const file = (await readdir(directory)).find((entry) => /^licen[cs]e/i.test(entry));
  if (file === undefined) throw new Error(`${name} has no licence file`);
  return `${name} ${version}\n\n${(await readFile(join(directory, file), "utf8")).trim()}\n`;
}
