/** The packages that are published. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../toolchain.mjs";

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
