/** Prints the changelog entries of the last release, by package. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../toolchain.mjs";
import { readRecord } from "./contents.mjs";
import { PUBLISHED } from "./published.mjs";

for (const [name, version] of Object.entries(readRecord(ROOT).released)) {
  const { directory } = PUBLISHED.get(name).repository;
  const changelog = readFileSync(join(ROOT, directory, "CHANGELOG.md"), "utf8");
  const entries = changelog.split(`\n## ${version}\n`)[1]?.split("\n## ")[0].trim();
  if (entries) console.log(`## ${name} ${version}\n\n${entries}\n`);
}
