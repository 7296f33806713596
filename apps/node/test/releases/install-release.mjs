/** Installs a release from a build of its commit. */
import { mkdirSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { readReleases } from "../../../../scripts/project.mjs";
import { buildRelease } from "../../../../test/released/build-release.mjs";

export { canBuildRelease as canInstallRelease } from "../../../../test/released/build-release.mjs";

export const lastRelease = () => readReleases().at(-1).commit;

export const checkoutOf = (release) => buildRelease(release).folder;

/** @returns the paths of its server, its SDK and its store */
export function installRelease(release, folder) {
  const built = buildRelease(release);
  const modules = join(folder, "node_modules");
  mkdirSync(join(modules, "@titan"), { recursive: true });
  for (const manifest of built.files) {
    if (!/^(packages\/[^/]+|apps\/node)\/package\.json$/.test(manifest)) continue;
    const { name } = JSON.parse(readFileSync(join(built.folder, manifest), "utf8"));
    rmSync(join(modules, name), { force: true });
    symlinkSync(join(built.folder, dirname(manifest)), join(modules, name), "junction");
  }
  return {
    server: join(modules, "@titan/node/bin/titan-node.js"),
    sdk: join(modules, "@titan/client/dist/index.js"),
    store: join(modules, "@titan/bitcask/dist/index.js"),
  };
}

/** Imports the release's SDK and its backup functions. */
export async function importSdk(release) {
  const dist = join(checkoutOf(release), "packages/client/dist");
  const load = (path) => import(pathToFileURL(join(dist, path)).href);
  return { ...(await load("index.js")), ...(await load("backup/index.js")) };
}
