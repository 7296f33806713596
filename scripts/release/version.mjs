/**
 * Sets the version of the published packages. Between releases they have the next minor version, so
 * that no build reports the version of an earlier release.
 *
 *   node scripts/release/version.mjs          applies the changesets, for a release
 *   node scripts/release/version.mjs --next   begins the version after the last release
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { readProject, readReleases } from "../project.mjs";
import { pnpm, ROOT } from "../toolchain.mjs";
import { PUBLISHED } from "./published.mjs";

function setVersion(version) {
  for (const manifest of PUBLISHED.values()) {
    for (const name of Object.keys(manifest.dependencies ?? {})) {
      if (PUBLISHED.has(name)) manifest.dependencies[name] = `^${version}`;
    }
    const file = join(ROOT, manifest.repository.directory, "package.json");
    writeFileSync(file, `${JSON.stringify({ ...manifest, version }, undefined, 2)}\n`);
  }
}

async function run(...args) {
  const code = await pnpm(...args);
  if (code !== 0) process.exit(code);
}

const { values } = parseArgs({ options: { next: { type: "boolean" } } });
const last = readReleases().at(-1).version;
if (values.next) {
  const [major, minor] = last.split(".").map(Number);
  setVersion(`${major}.${minor + 1}.0`);
} else {
  // Changesets counts from the manifests, so it would skip a version that was never released.
  const changelog = readFileSync(join(ROOT, "apps/node/CHANGELOG.md"), "utf8");
  if (!changelog.includes(`\n## ${readProject().version}\n`)) setVersion(last);
  await run("exec", "changeset", "version");
}
await run("install", "--lockfile-only", "--no-frozen-lockfile", "--prefer-offline");
await import("./metadata.mjs");
