import { posix } from "node:path";
import { readProject } from "../../scripts/project.mjs";
import { anchorsIn, withoutCodeBlocks } from "./markdown-anchors.js";

/** Published READMEs link by this address, because npm shows them outside the repository. */
const OWN_ADDRESS = new RegExp(`^${readProject().url}/(?:blob|tree)/main(?=/)`);

/** The targets of inline links and of link definitions. */
function linksIn(markdown: string): string[] {
  const prose = withoutCodeBlocks(markdown).replaceAll(/`[^`\n]*`/g, "");
  const links = prose.matchAll(/\]\(([^)\s]+)[^)]*\)|^\[[^\]^]+\]: +(\S+)/gm);
  return Array.from(links, ([, inline, defined]) => inline ?? defined ?? "");
}

/** The links in the Markdown files among `files` that lead to none of them, or to no heading. */
export function brokenLinks(files: readonly string[], read: (file: string) => string): string[] {
  const isBroken = (page: string, link: string): boolean => {
    const [path = "", anchor] = decodeURI(link.replace(OWN_ADDRESS, "")).split("#");
    if (/^[a-z]+:/.test(path)) return false;
    const target = path === "" ? page : posix.resolve("/", posix.dirname(page), path).slice(1);
    if (!files.includes(target)) return !files.some((file) => file.startsWith(`${target}/`));
    return anchor !== undefined && target.endsWith(".md") && !anchorsIn(read(target)).has(anchor);
  };
  return files
    .filter((file) => file.endsWith(".md"))
    .flatMap((page) =>
      linksIn(read(page))
        .filter((link) => isBroken(page, link))
        .map((link) => `${page}: ${link}`),
    );
}
