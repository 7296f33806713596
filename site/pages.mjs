/** Collects the manual's pages, and translates the links that they have on GitHub. */
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, posix } from "node:path";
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

function pageOf(source) {
  if (MOVED.has(source)) return MOVED.get(source);
  if (!source.startsWith("docs/")) return undefined;
  return source.slice("docs/".length).replace(/README\.md$/, "index.md");
}

export function readPage(page) {
  return readFileSync(join(PAGES, page), "utf8");
}

/** A link in the file `source` leads to a page if its target has one, and otherwise to GitHub. */
function translate(link, source) {
  if (/^([a-z]+:|#)/.test(link)) return link;
  const [path, anchor = ""] = link.split(/(?=#)/);
  const target = posix.join(path.startsWith("/") ? "." : posix.dirname(source), path);
  if (!existsSync(join(ROOT, decodeURI(target)))) throw new Error(`${source}: dead link ${link}`);
  const page = /\.(md|png|svg|jpe?g|webp)$/.test(target) ? pageOf(target) : undefined;
  return page === undefined ? `${PROJECT.url}/blob/main/${target}${anchor}` : `/${page}${anchor}`;
}

/** Code, which is kept, or the text before a link's target and that target. */
const CODE_OR_LINK = /^ *```[^]*?^ *```|`[^`]*`|(\]\(|^\[[^\]^]+\]: +)([^)\s]+)/gm;

export function collectPages() {
  const docs = join(ROOT, "docs");
  rmSync(PAGES, { recursive: true, force: true });
  cpSync(docs, PAGES, { recursive: true, filter: (file) => !file.endsWith(".md") });
  for (const source of [...MOVED.keys(), ...filesIn(docs, ".md").map((file) => `docs/${file}`)]) {
    const text = readFileSync(join(ROOT, source), "utf8").replaceAll(
      CODE_OR_LINK,
      (code, before, link) => (link === undefined ? code : before + translate(link, source)),
    );
    writeFileSync(join(PAGES, pageOf(source)), text);
  }
  cpSync(join(import.meta.dirname, "public"), join(PAGES, "public"), { recursive: true });
}
