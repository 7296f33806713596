/** Writes the part of the manual that a package includes, with an index and links that work there. */
import { copyFileSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join, posix } from "node:path";
import { PLACEHOLDER, readProject } from "../project.mjs";
import { PUBLISHED } from "../release/published.mjs";
import { ROOT } from "../toolchain.mjs";
import { CONTENTS, findInDocs, listContents, readSource } from "./contents.mjs";
import { REPOSITORY_FILES, rewriteLinks } from "./links.mjs";
import { shippedPatterns } from "./shipped-pages.mjs";

/** While the repository's address is the placeholder, no link can lead to it. */
const HAS_ADDRESS = readProject().repository !== PLACEHOLDER;
const OWN_FILES = ["README.md", "CHANGELOG.md"];

/** @param {string} name */
function shippedFiles(name) {
  // Braces are expanded here, so that a page that has been renamed cannot drop out unnoticed.
  const patterns = shippedPatterns(name).flatMap((pattern) => {
    const [start, choices = "", end = ""] = pattern.split(/[{}]/);
    return choices.split(",").map((choice) => start + choice + end);
  });
  return patterns.flatMap((pattern) => {
    const files = findInDocs(pattern);
    if (files.length === 0) throw new Error(`${name} ships docs/${pattern}, which does not exist`);
    return files;
  });
}

/**
 * @param {string} source
 * @param {Map<string, string>} places the path in the package of each source that it includes
 */
function relink(source, places) {
  return rewriteLinks(readSource(source), source, ({ label, target, anchor }) => {
    const place = places.get(target);
    if (place !== undefined) {
      const path = posix.relative(posix.dirname(`/${places.get(source)}`), `/${place}`);
      // The package's index lacks some sections of the manual's.
      return `${label}(${path}${target === CONTENTS ? "" : anchor})`;
    }
    if (HAS_ADDRESS) return `${label}(${REPOSITORY_FILES}${target}${anchor})`;
    return `${label.replace(/^!?\[|\]$/g, "")} (\`${target}${anchor}\` in the repository)`;
  });
}

/**
 * @param {{ name: string, version: string }} manifest
 * @param {Map<string, string>} places
 */
function indexOf({ name, version }, places) {
  const contents = listContents((page) => places.get(page)?.slice("docs/".length));
  const manual = HAS_ADDRESS
    ? `The [whole manual](${REPOSITORY_FILES}${CONTENTS}) is in Titan's repository.`
    : "The whole manual is in `docs/` of Titan's repository.";
  return `# Guides of ${name} ${version}

These pages describe the installed version. The [README](../README.md) has a first example.
${manual}

${contents}`;
}

/**
 * Writes `docs/`, the README and the changelog of a published package.
 * @param {string} name
 * @param {string} folder the root of a copy of the package
 */
export function writePackageDocs(name, folder) {
  const manifest = PUBLISHED.get(name);
  const places = new Map([
    ...OWN_FILES.map((file) => [`${manifest.repository.directory}/${file}`, file]),
    ...[CONTENTS, ...shippedFiles(name)].map((file) => [file, file]),
  ]);
  for (const [source, place] of places) {
    const destination = join(folder, place);
    mkdirSync(dirname(destination), { recursive: true });
    // A registry shows the README on its own site, where only absolute links work.
    const isKept = !place.endsWith(".md") || (HAS_ADDRESS && OWN_FILES.includes(place));
    if (source === CONTENTS) writeFileSync(destination, indexOf(manifest, places));
    else if (isKept) copyFileSync(join(ROOT, source), destination);
    else writeFileSync(destination, relink(source, places));
  }
}
