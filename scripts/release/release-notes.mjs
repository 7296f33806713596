/** Prints the changelog entries of the current version, by package. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../toolchain.mjs";
import { PUBLISHED } from "./published.mjs";

for (const { name, version, repository } of PUBLISHED.values()) {
  const changelog = readFileSync(join(ROOT, repository.directory, "CHANGELOG.md"), "utf8");
  const entries = changelog.split(`\n## ${version}\n`)[1]?.split("\n## ")[0].trim();
  if (entries) console.log(`## ${name}\n\n${entries}\n`);
}
