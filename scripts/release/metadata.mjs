/**
 * `npm run metadata`: writes the repository URL, image name and version into the files that repeat
 * them, and prints the values as NAME=VALUE lines for the workflows. Once the URL is no longer the
 * placeholder, it also removes the notices about unpublished packages.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { findStaleFiles, readProject } from "../project.mjs";
import { ROOT } from "../toolchain.mjs";

for (const [file, text] of findStaleFiles()) {
  writeFileSync(join(ROOT, file), text);
  console.error(`updated ${file}`);
}
for (const [name, value] of Object.entries(readProject())) console.log(`${name}=${value}`);
