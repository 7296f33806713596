/** The tarballs of the published packages. Each is packed from a copy, which gets its guides. */
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import { writePackageDocs } from "../docs/package-docs.mjs";
import { pnpmScript, ROOT } from "../toolchain.mjs";
import { PUBLISHED } from "./published.mjs";

/**
 * Copies the files that a built package publishes. Its manifest loses the scripts and development
 * dependencies, which work only in the repository.
 * @param {string} name
 * @param {string} folder
 * @returns the manifest of the copy
 */
export function stage(name, folder) {
  const { scripts: _, devDependencies: __, ...manifest } = structuredClone(PUBLISHED.get(name));
  const source = join(ROOT, manifest.repository.directory);
  // `npm start` builds no declarations.
  if (!existsSync(join(source, manifest.types ?? "dist")))
    throw new Error(`${name} is not fully built: run \`npm run build\``);
  for (const file of [...manifest.files.filter((one) => one !== "docs"), "LICENSE"])
    cpSync(join(source, file), join(folder, file), { recursive: true });
  writePackageDocs(name, folder);
  writeFileSync(join(folder, "package.json"), `${JSON.stringify(manifest, undefined, 2)}\n`);
  return manifest;
}

/**
 * Packs built packages as they would be published. Returns the paths of the tarballs.
 * @param {string} destination
 * @param {string[]} [names]
 * @returns {string[]}
 */
export function pack(destination, names = [...PUBLISHED.keys()]) {
  const command = [pnpmScript(), "pack", "--pack-destination", resolve(destination), "--json"];
  return names.map((name) => {
    const cwd = mkdtempSync(join(tmpdir(), "titan-stage-"));
    try {
      stage(name, cwd);
      const options = { cwd, encoding: "utf8", maxBuffer: 64 * 1024 * 1024 };
      return JSON.parse(execFileSync(process.execPath, command, options)).filename;
    } finally {
      rmSync(cwd, { recursive: true, force: true });
    }
  });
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
