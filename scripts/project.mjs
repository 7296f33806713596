/**
 * The project's public names and version, and their copies in other files. The names derive from
 * `repository.url` in the root package.json. The version is the server's; see `version.mjs`.
 */
import { readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { readTextFiles } from "./files.mjs";
import { withoutNotices } from "./release/notices.mjs";
import { readManifest } from "./release/published.mjs";
import { ROOT } from "./toolchain.mjs";

export const PLACEHOLDER = "titan-kv/titan";
const GITHUB = "github.com";
const VERSION = String.raw`\d+\.\d+\.\d+(?:-[\w-]+(?:\.[\w-]+)*)?`;
/** The end of a name, so that `owner/titan` does not match `owner/titan-tools`. */
const END = String.raw`(?![\w-]|\.(?!git\b)\w)`;

const escape = (text) => text.replaceAll(".", String.raw`\.`);

/** The host and path of the manifest's repository, as in `github.com/owner/name`. */
function locationOf(manifest) {
  const url = manifest.repository?.url ?? "";
  return /^(?:git\+)?https:\/\/([\w.:-]+(?:\/[\w.-]+?){2,}?)(?:\.git)?\/?$/.exec(url)?.[1];
}

function namesOf(location) {
  // Registries accept only lower case, while provenance needs GitHub's exact spelling.
  const [host, ...path] = location.toLowerCase().split("/");
  const owner = [host === GITHUB ? "ghcr.io" : host, ...path.slice(0, -1)].join("/");
  return {
    url: `https://${location}`,
    image: `${owner}/${path.at(-1)}`,
    charts: `${owner}/charts`,
  };
}

/** `repository` is `owner/name` on GitHub, and begins with the host elsewhere. */
export function readProject(root = ROOT) {
  const location = locationOf(readManifest(root));
  if (location === undefined) {
    throw new Error("package.json: repository.url must be git+https://HOST/OWNER/NAME.git");
  }
  const repository = location.replace(new RegExp(`^${escape(GITHUB)}/`), "");
  const { version } = readManifest(join(root, "apps/node"));
  return { repository, version, ...namesOf(location) };
}

/** The releases in the manual's version table, oldest first. */
export function readReleases() {
  const page = readFileSync(join(ROOT, "docs/operate/upgrade.md"), "utf8");
  const rows = page.matchAll(/^\| (\d+\.\d+\.\d+) \| `(\w+)` \|/gm);
  return Array.from(rows, ([, version = "", commit = ""]) => ({ version, commit }));
}

/** Patterns of the text before each version number that a file pins. */
function versionPrefixes(file, { image, charts }) {
  if (file === "package.json") return ['^  "version": "'];
  // These describe earlier releases.
  if (/(CHANGELOG|upgrade)\.md$/.test(file)) return [];
  const prefixes = [`${escape(image)}:`, `${escape(charts)}/titan .*--version `];
  if (basename(file) === "Chart.yaml") prefixes.push('^(?:version|appVersion): "?');
  if (file.startsWith("deploy/")) {
    prefixes.push('app\\.kubernetes\\.io/version: "?', 'helm\\.sh/chart: "?titan-');
  }
  return prefixes;
}

function update(file, original, project, formerLocations) {
  let text = original;
  for (const former of formerLocations) {
    for (const [kind, name] of Object.entries(namesOf(former))) {
      // Outside GitHub, the URL ends with the name of the image.
      const start = kind === "image" ? "(?<!https://)" : "";
      text = text.replaceAll(new RegExp(start + escape(name) + END, "g"), project[kind]);
    }
  }
  for (const prefix of versionPrefixes(file, project)) {
    const pinned = new RegExp(`(?<prefix>${prefix})${VERSION}`, "gm");
    text = text.replaceAll(pinned, `$<prefix>${project.version}`);
  }
  return file.endsWith(".md") && project.repository !== PLACEHOLDER ? withoutNotices(text) : text;
}

/** The correct text of each file whose names, version or notices are out of date. */
export function findStaleFiles(root = ROOT) {
  const project = readProject(root);
  const files = readTextFiles(root);
  // After a change in the root, the packages still have the previous name.
  const inPackages = files
    .filter(([file]) => /^(apps|packages)\/[^/]+\/package\.json$/.test(file))
    .flatMap(([, text]) => locationOf(JSON.parse(text)) ?? []);
  const former = new Set([`${GITHUB}/${PLACEHOLDER}`, ...inPackages]);
  const stale = new Map();
  for (const [file, text] of files) {
    const updated = update(file, text, project, former);
    if (updated !== text) stale.set(file, updated);
  }
  return stale;
}
