/** Checks the built pages for what VitePress does not: anchors, navigation, llms.txt and remote resources. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { BASE, DIST, filesIn } from "./pages.mjs";

const ORIGIN = "https://site.invalid";

export function linkProblems() {
  const pages = filesIn(DIST, ".html").map((page) => [
    page,
    readFileSync(join(DIST, page), "utf8"),
  ]);
  const anchors = new Set(
    pages.flatMap(([page, html]) =>
      Array.from(html.matchAll(/ id="([^"]*)"/g), ([, id]) => `${page}#${id}`),
    ),
  );
  const exists = ({ pathname, hash }) => {
    if (!pathname.startsWith(BASE)) return false;
    const file = decodeURI(pathname).replace(/\/$/, "/index.html").slice(BASE.length);
    return hash === "" ? existsSync(join(DIST, file)) : anchors.has(file + decodeURI(hash));
  };
  const problems = new Set();
  for (const [page, html] of pages) {
    for (const [, tag, link] of html.matchAll(/<(\w+)[^<>]*? (?:href|src)="(?!data:)([^"]*)"/g)) {
      const url = new URL(link, ORIGIN + BASE + page);
      if (url.origin === ORIGIN && !exists(url)) problems.add(`${page}: dead link ${link}`);
      if (url.origin !== ORIGIN && tag !== "a") problems.add(`${page}: loads ${link}`);
    }
  }
  for (const [, link] of readFileSync(join(DIST, "llms.txt"), "utf8").matchAll(/\]\(([^)]*)\)/g)) {
    if (!exists(new URL(link, ORIGIN))) problems.add(`llms.txt: dead link ${link}`);
  }
  return [...problems];
}
