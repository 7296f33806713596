/** Installs a release from its archive, if this folder has one, or else from a build of its commit. */
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { brotliDecompressSync } from "node:zlib";
import { buildRelease, canBuildRelease } from "../../../../test/released/build-release.mjs";

const ROOT = join(import.meta.dirname, "..", "..", "..", "..");

const archiveOf = (release) => join(import.meta.dirname, `${release}-packages.json.br`);

/** Whether tests can run the release. If not, the reason is printed; in CI, it is thrown. */
export function canInstallRelease(release) {
  return existsSync(archiveOf(release)) || canBuildRelease(release);
}

/** Does the slow part of an installation in advance. */
export function prepareRelease(release) {
  if (!existsSync(archiveOf(release)) && canBuildRelease(release)) buildRelease(release);
}

function place(modules, path) {
  mkdirSync(dirname(join(modules, path)), { recursive: true });
  return join(modules, path);
}

/** An archive has manifests and modules by path. Its dependencies are this checkout's. */
function unpack(release, modules) {
  const files = JSON.parse(brotliDecompressSync(readFileSync(archiveOf(release))));
  for (const [path, text] of Object.entries(files)) {
    writeFileSync(place(modules, path), text, { mode: 0o755 });
    if (!path.endsWith("/package.json")) continue;
    const { dependencies = {}, repository } = JSON.parse(text);
    for (const name of Object.keys(dependencies)) {
      if (name.startsWith("@titan/") || existsSync(join(modules, name))) continue;
      const today = join(ROOT, repository.directory, "node_modules", name);
      symlinkSync(today, place(modules, name), "junction");
    }
  }
}

function linkBuild(release, modules) {
  const { folder, files } = buildRelease(release);
  for (const manifest of files) {
    if (!/^(packages\/[^/]+|apps\/node)\/package\.json$/.test(manifest)) continue;
    const { name } = JSON.parse(readFileSync(join(folder, manifest), "utf8"));
    if (existsSync(join(modules, name))) continue;
    symlinkSync(join(folder, dirname(manifest)), place(modules, name), "junction");
  }
}

/** @returns the paths of its server, its SDK and its store */
export function installRelease(release, folder) {
  const modules = join(folder, "node_modules");
  if (existsSync(archiveOf(release))) unpack(release, modules);
  else linkBuild(release, modules);
  return {
    server: join(modules, "@titan/node/bin/titan-node.js"),
    sdk: join(modules, "@titan/client/dist/index.js"),
    store: join(modules, "@titan/bitcask/dist/index.js"),
  };
}
