/** Collects the manual's pages, and translates the links that they have on GitHub. */
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, posix } from "node:path";
import { findInDocs, readSource } from "../scripts/docs/contents.mjs";
import { REPOSITORY_FILES, rewriteLinks } from "../scripts/docs/links.mjs";
import { readProject } from "../scripts/project.mjs";
import { ROOT } from "../scripts/toolchain.mjs";

/** VitePress's sources: a copy of docs/, with the generated pages. */
export const PAGES = join(import.meta.dirname, ".pages");
export const DIST = join(import.meta.dirname, "dist");
/** The path that the site is served under. GitHub Pages uses the name of the repository. */
export const BASE = posix.join("/", process.env.SITE_BASE ?? "", "/");
export const PROJECT = readProject();

/** The pages whose place differs from that of their source below docs/. */
const MOVED = new Map([
  ["README.md", "index.md"],
  ["CONTRIBUTING.md", "contributing.md"],
  ["docs/README.md", "contents.md"],
]);

export function filesIn(folder, extension) {
  return readdirSync(folder, { recursive: true })
    .filter((file) => file.endsWith(extension))
    .map((file) => file.replaceAll("\\", "/"))
    .toSorted((a, b) => a.localeCompare(b));
}

export function pageOf(source) {
  if (MOVED.has(source)) return MOVED.get(source);
  if (!source.startsWith("docs/")) return undefined;
  return source.slice("docs/".length).replace(/README\.md$/, "index.md");
}

export function readPage(page) {
  return readFileSync(join(PAGES, page), "utf8");
}

/**
 * Writes the pages. A link leads to a page if its target has one, and otherwise to GitHub.
 * @param {string} folder
 * @param {string} root what links have before the path of a page
 */
export function writePages(folder, root) {
  const translate = ({ label, target, anchor }) => {
    const page = /\.(md|png|svg|jpe?g|webp)$/.test(target) ? pageOf(target) : undefined;
    return `${label}(${page === undefined ? REPOSITORY_FILES + target : root + page}${anchor})`;
  };
  cpSync(join(ROOT, "docs"), folder, { recursive: true, filter: (file) => !file.endsWith(".md") });
  for (const source of [...MOVED.keys(), ...findInDocs("**/*.md")]) {
    writeFileSync(
      join(folder, pageOf(source)),
      rewriteLinks(readSource(source), source, translate),
    );
  }
}

export function collectPages() {
  rmSync(PAGES, { recursive: true, force: true });
  writePages(PAGES, "/");
  cpSync(join(import.meta.dirname, "public"), join(PAGES, "public"), { recursive: true });
}
