/** The packages that are published, and their tarballs. */
import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { pnpmScript, ROOT } from "../toolchain.mjs";

export function readManifest(folder) {
  // Trimming removes the byte order mark that some Windows editors write.
  return JSON.parse(readFileSync(join(folder, "package.json"), "utf8").trimStart());
}

/**
 * The packages and apps of a checkout, including the private ones.
 * @param {string} root
 */
export function readPackages(root) {
  return ["packages", "apps"]
    .filter((group) => existsSync(join(root, group)))
    .flatMap((group) => readdirSync(join(root, group)).map((name) => join(root, group, name)))
    .filter((folder) => existsSync(join(folder, "package.json")))
    .map((folder) => ({ folder, manifest: readManifest(folder) }));
}

/** The manifest of each published package by its name. */
export const PUBLISHED = new Map(
  readPackages(ROOT)
    .filter(({ manifest }) => manifest.private !== true)
    .map(({ manifest }) => [manifest.name, manifest]),
);

/** All Titan packages that a package needs at run time, each before its users, and then itself. */
export function withDependencies(name) {
  const needed = Object.keys(PUBLISHED.get(name).dependencies ?? {});
  return [...needed.filter((one) => PUBLISHED.has(one)).flatMap(withDependencies), name];
}

/** Packs built packages as they would be published. Returns the paths of the tarballs. */
export function pack(destination, names = [...PUBLISHED.keys()]) {
  for (const name of names) {
    const { repository, types = "dist" } = PUBLISHED.get(name);
    // `npm start` builds no declarations.
    if (!existsSync(join(ROOT, repository.directory, types)))
      throw new Error(`${name} is not fully built: run \`npm run build\``);
  }
  const filters = names.map((name) => `--filter=${name}`);
  const flags = ["--config.ignore-scripts=true", "--pack-destination", destination, "--json"];
  const printed = execFileSync(process.execPath, [pnpmScript(), ...filters, "pack", ...flags], {
    cwd: ROOT,
    encoding: "utf8",
    maxBuffer: 64 * 1024 * 1024,
  });
  return [JSON.parse(printed)].flat().map(({ filename }) => filename);
}

/**
 * The text of a package.json that installs these tarballs. Without its overrides, npm would also ask
 * the registry for the packages that they depend on.
 */
export function manifestFor(tarballs) {
  const dependencies = Object.fromEntries(
    tarballs.map((file) => [`@titan/${basename(file).split("-")[1]}`, `file:${file}`]),
  );
  const overrides = Object.fromEntries(Object.keys(dependencies).map((name) => [name, `$${name}`]));
  return `${JSON.stringify({ private: true, dependencies, overrides }, undefined, 2)}\n`;
}
