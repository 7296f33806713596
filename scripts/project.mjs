/**
 * The project's public names and version, and their copies in other files. The names derive from
 * `repository.url` in the root package.json. The version is the server's; see `version.mjs`.
 */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { readManifest } from "./release/published.mjs";
import { ROOT } from "./toolchain.mjs";

export const PLACEHOLDER = "titan-kv/titan";
const VERSION = String.raw`\d+\.\d+\.\d+(?:-[\w-]+(?:\.[\w-]+)*)?`;
/** The end of a name, so that `owner/titan` does not match `owner/titan-tools`. */
const END = String.raw`(?![\w-]|\.(?!git\b)\w)`;

const escape = (text) => text.replaceAll(".", String.raw`\.`);

function repositoryOf(manifest) {
  const url = manifest.repository?.url ?? "";
  return /^(?:git\+)?https:\/\/github\.com\/([\w-]+\/[\w.-]+?)(?:\.git)?\/?$/.exec(url)?.[1];
}

function namesOf(repository) {
  // Registries accept only lower case, while provenance needs GitHub's exact spelling.
  const lower = repository.toLowerCase();
  return {
    url: `https://github.com/${repository}`,
    image: `ghcr.io/${lower}`,
    charts: `ghcr.io/${lower.split("/")[0]}/charts`,
  };
}

export function readProject(root = ROOT) {
  const repository = repositoryOf(readManifest(root));
  if (repository === undefined) {
    throw new Error("package.json: repository.url must be git+https://github.com/OWNER/NAME.git");
  }
  const { version } = readManifest(join(root, "apps/node"));
  return { repository, version, ...namesOf(repository) };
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

function update(file, original, project, formerRepositories) {
  let text = original;
  for (const former of formerRepositories) {
    for (const [kind, name] of Object.entries(namesOf(former))) {
      text = text.replaceAll(new RegExp(escape(name) + END, "g"), project[kind]);
    }
  }
  for (const prefix of versionPrefixes(file, project)) {
    const pinned = new RegExp(`(?<prefix>${prefix})${VERSION}`, "gm");
    text = text.replaceAll(pinned, `$<prefix>${project.version}`);
  }
  return text;
}

/** The correct text of each tracked file whose names or version are out of date. */
export function findStaleFiles(root = ROOT) {
  const project = readProject(root);
  const search = ["grep", "-IlzE", "github.com/|ghcr.io/|kubernetes.io/version|appVersion"];
  const files = execFileSync("git", search, { cwd: root, encoding: "utf8" })
    .split("\0")
    .filter((file) => file !== "" && existsSync(join(root, file)))
    .map((file) => [file, readFileSync(join(root, file), "utf8")]);
  // After a change in the root, the packages still have the previous name.
  const inPackages = files
    .filter(([file]) => /^(apps|packages)\/[^/]+\/package\.json$/.test(file))
    .flatMap(([, text]) => repositoryOf(JSON.parse(text)) ?? []);
  const former = new Set([PLACEHOLDER, ...inPackages]);
  const stale = new Map();
  for (const [file, text] of files) {
    const updated = update(file, text, project, former);
    if (updated !== text) stale.set(file, updated);
  }
  return stale;
}
