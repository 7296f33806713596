/**
 * Sets the versions of the published packages. Between releases, the server and the CLI have the next
 * patch version, so that no build reports the version of an earlier release.
 *
 *   node scripts/release/version.mjs          applies the changesets, for a release
 *   node scripts/release/version.mjs --next   begins the version after the last release
 */
import { existsSync, globSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { ensureInstalled, pnpm, ROOT } from "../toolchain.mjs";
import { writeRecord } from "./contents.mjs";
import { extendRecord, isReleaseOpen } from "./open-release.mjs";
import { prepareRelease, readFixedGroup, setVersions } from "./plan.mjs";
import { readManifest, readPackages } from "./published.mjs";

async function run(...args) {
  if ((await pnpm(...args)) !== 0) throw new Error(`\`pnpm ${args.join(" ")}\` failed`);
}

/** The files that a release changes, apart from those of `npm run metadata`. */
function releaseFiles() {
  const inPackages = readPackages(ROOT).flatMap(({ folder }) =>
    ["package.json", "CHANGELOG.md"].map((name) => join(folder, name)),
  );
  const changesets = globSync(".changeset/**/*.{json,md}", { cwd: ROOT });
  const inRoot = ["pnpm-lock.yaml", ...changesets].map((file) => join(ROOT, file));
  return [...inPackages, ...inRoot].filter((file) => existsSync(file));
}

function beginNext() {
  const { version } = readManifest(join(ROOT, "apps/node"));
  // After a prerelease, changesets goes on counting from its version.
  if (version.includes("-") || !isReleaseOpen(ROOT)) return;
  const next = version.replace(/\d+$/, (patch) => String(Number(patch) + 1));
  setVersions(ROOT, new Map(readFixedGroup(ROOT).map((name) => [name, next])));
}

async function applyChangesets() {
  const wasOpen = isReleaseOpen(ROOT);
  const released = await prepareRelease(ROOT);
  await run("exec", "changeset", "version");
  if (wasOpen) {
    extendRecord(ROOT, released);
    console.log("`npm run release:next` has not run, so these versions join the last release:");
  } else writeRecord(ROOT, released);
  for (const [name, version] of Object.entries(released)) console.log(`${name}@${version}`);
}

const { values } = parseArgs({ options: { next: { type: "boolean" } } });
await ensureInstalled();
const original = new Map(releaseFiles().map((file) => [file, readFileSync(file)]));
try {
  if (values.next) beginNext();
  else await applyChangesets();
  await run("install", "--lockfile-only", "--no-frozen-lockfile", "--prefer-offline");
} catch (error) {
  for (const file of releaseFiles()) if (!original.has(file)) rmSync(file);
  for (const [file, bytes] of original) writeFileSync(file, bytes);
  console.error(`No version was changed: ${error.message}`);
  process.exit(1);
}
await import("./metadata.mjs");
