/** The manual's table of contents as data, for the packages' indexes and the site's llms.txt. */
import { globSync, readFileSync } from "node:fs";
import { join, posix } from "node:path";
import { ROOT } from "../toolchain.mjs";
import { rewriteLinks } from "./links.mjs";

export const CONTENTS = "docs/README.md";

/**
 * The sorted paths, from the repository's root, of the files in docs/ that match.
 * @param {string} pattern
 */
export function findInDocs(pattern) {
  return globSync(`docs/${pattern}`, { cwd: ROOT })
    .map((path) => path.replaceAll("\\", "/"))
    .toSorted();
}

/** @param {string} path */
export function readSource(path) {
  return readFileSync(join(ROOT, path), "utf8").replaceAll("\r\n", "\n");
}

/**
 * The sections of docs/README.md, with each page where it is first linked. Unlisted pages join
 * their folder.
 * @returns {{ title: string, pages: string[] }[]}
 */
function readSections() {
  const unplaced = new Set(findInDocs("**/*.md").filter((page) => page !== CONTENTS));
  const [introduction = "", ...rest] = readSource(CONTENTS).split(/^## /m);
  const sections = [`Getting started\n${introduction}`, ...rest].map((text) => {
    const pages = [];
    rewriteLinks(text, CONTENTS, ({ target }) => {
      if (unplaced.delete(target)) pages.push(target);
      return "";
    });
    return { title: text.slice(0, text.indexOf("\n")), pages };
  });
  for (const page of unplaced) {
    const isSibling = (other) => posix.dirname(other) === posix.dirname(page);
    (sections.findLast(({ pages }) => pages.some(isSibling)) ?? sections[0]).pages.push(page);
  }
  return sections;
}

/** A page's title, and its first sentence if it opens with a complete one. */
function describe(page) {
  const text = readSource(page).replaceAll(/<!--[^]*?-->/g, "");
  const [, title, opening = ""] = /^# (.+)\n+([\w`[].*\n(?:.+\n)*)?/m.exec(text) ?? [];
  if (title === undefined) throw new Error(`${page} has no title`);
  const plain = opening.replaceAll(/\[([^[\]]*)\]\([^)]*\)/g, "$1").replaceAll(/\s+/g, " ");
  return { title, summary: /^.*?\.(?= )/.exec(plain)?.[0] };
}

/**
 * Markdown with a heading for each section, and a line for each page.
 * @param {(page: string) => string | undefined} addressOf gives no address for a page to leave out
 * @returns {string}
 */
export function listContents(addressOf) {
  const sections = readSections().flatMap(({ title: heading, pages }) => {
    const lines = pages.flatMap((page) => {
      const address = addressOf(page);
      if (address === undefined) return [];
      const { title, summary } = describe(page);
      return `- [${title}](${address})${summary === undefined ? "" : `: ${summary}`}\n`;
    });
    return lines.length === 0 ? [] : `## ${heading}\n\n${lines.join("")}`;
  });
  return sections.join("\n");
}
