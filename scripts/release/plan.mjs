/** Turns the changesets and the changed sources into the versions of a release. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { findChanged, readContents } from "./contents.mjs";
import { readPackages } from "./published.mjs";

/** @param {string} root */
function readPublished(root) {
  return readPackages(root).filter(({ manifest }) => manifest.private !== true);
}

/**
 * The versions in a package's changelog, newest first.
 * @param {string} folder
 */
export function releasedVersions(folder) {
  const file = join(folder, "CHANGELOG.md");
  const headings = existsSync(file) ? readFileSync(file, "utf8").matchAll(/^## (\d\S+)$/gm) : [];
  return Array.from(headings, ([, version]) => version);
}

/**
 * Sets the versions of some packages, and the ranges that refer to them.
 * @param {string} root
 * @param {Map<string, string>} versions
 */
export function setVersions(root, versions) {
  for (const { folder, manifest } of readPublished(root)) {
    manifest.version = versions.get(manifest.name) ?? manifest.version;
    for (const name of Object.keys(manifest.dependencies ?? {})) {
      if (versions.has(name)) manifest.dependencies[name] = `^${versions.get(name)}`;
    }
    writeFileSync(join(folder, "package.json"), `${JSON.stringify(manifest, undefined, 2)}\n`);
  }
}

/**
 * The packages that share one version.
 * @param {string} root
 * @returns {string[]}
 */
export function readFixedGroup(root) {
  return JSON.parse(readFileSync(join(root, ".changeset/config.json"), "utf8")).fixed.flat();
}

/** @param {string} root */
async function readPlan(root) {
  // Imported late, because a fresh clone installs it first.
  const { default: getReleasePlan } = await import("@changesets/get-release-plan");
  return getReleasePlan(root);
}

/**
 * Refuses a changeset unless it names exactly one package, which is published. Changesets copies the
 * whole text to the changelog of each package, and keeps the file of a private one for ever.
 * @param {string} root
 */
export async function checkChangesets(root) {
  const contents = readContents(root);
  for (const { id, releases } of (await readPlan(root)).changesets) {
    if (releases.length !== 1) {
      throw new Error(
        `.changeset/${id}.md names ${releases.length} packages; write one changeset for each ` +
          "package, with only what its users notice",
      );
    }
    const [{ name }] = releases;
    if (contents.has(name)) continue;
    const containers = [...contents.keys()].filter((one) => contents.get(one).has(name));
    throw new Error(
      `.changeset/${id}.md names the private package ${name}; name the packages whose users ` +
        `notice the change. It is bundled into: ${containers.join(", ") || "none"}`,
    );
  }
}

function writeChangeset(root, { name, version }, summary) {
  // A prerelease keeps its changesets, so the next one needs other names.
  const file = join(root, `.changeset/contents-${basename(name)}-${version}.md`);
  writeFileSync(file, `---\n"${name}": patch\n---\n\n${summary}\n`);
}

/**
 * Writes a changeset for each package that contains a change, unless its changelog gets an entry
 * that covers it.
 * @param {string} root
 * @param {string[]} named the packages that the changesets name
 */
function addChangesets(root, named) {
  const published = new Map(readPublished(root).map(({ manifest }) => [manifest.name, manifest]));
  for (const [name, parts] of findChanged(root, named)) {
    const libraries = parts.filter((part) => part !== name && published.has(part));
    if (libraries.length === 0 && named.includes(name)) continue;
    const list = new Intl.ListFormat("en-GB").format(libraries.map((one) => `\`${one}\``));
    const summary = list === "" ? "Internal changes." : `Includes the changes of ${list}.`;
    writeChangeset(root, published.get(name), summary);
  }
}

/**
 * Prepares the manifests and changesets for `changeset version`. The caller restores them if it throws.
 * @param {string} root
 * @returns {Promise<Record<string, string>>} the new version of each package of the release
 */
export async function prepareRelease(root) {
  const before = readPublished(root);
  // Changesets counts from the manifests, so it would skip a version that was never released.
  const last = new Map();
  for (const { folder, manifest } of before) {
    const versions = releasedVersions(folder);
    if (versions.length > 0 && !versions.includes(manifest.version))
      last.set(manifest.name, versions[0]);
  }
  setVersions(root, last);

  await checkChangesets(root);
  const { changesets } = await readPlan(root);
  const bumps = changesets
    .flatMap(({ releases }) => releases)
    .filter(({ type }) => type !== "none");
  addChangesets(
    root,
    bumps.map(({ name }) => name),
  );

  const { releases } = await readPlan(root);
  const released = {};
  for (const { name, type, oldVersion, newVersion, changesets: entries } of releases) {
    if (type === "none" || !before.some(({ manifest }) => manifest.name === name)) continue;
    released[name] = newVersion;
    if (entries.length === 0 && readFixedGroup(root).includes(name)) {
      const summary = "No changes. The server and the CLI share one version.";
      writeChangeset(root, { name, version: oldVersion }, summary);
    }
  }
  if (Object.keys(released).length === 0)
    throw new Error("nothing has changed since the last release");
  // Imported late, because a fresh clone installs it first.
  const { default: semver } = await import("semver");
  for (const { name, version } of before.map(({ manifest }) => manifest)) {
    const next = released[name] ?? last.get(name) ?? version;
    // Without their prerelease parts, because 1.2.0-rc.0 may follow the unreleased 1.2.0.
    if (semver.lt(semver.coerce(next), semver.coerce(version))) {
      throw new Error(
        `${name} would go down from ${version} to ${next}; add a changeset that raises it`,
      );
    }
  }
  return released;
}
