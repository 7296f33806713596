/** Every relative link in the tracked Markdown files leads to a tracked file, and to a heading in it. */
import { readFileSync } from "node:fs";
import { join, posix } from "node:path";
import { expect, test } from "vitest";
import { listFiles } from "../scripts/files.mjs";
import { readProject } from "../scripts/project.mjs";
import { anchorsIn, withoutCodeBlocks } from "./support/markdown-anchors.js";

const ROOT = join(import.meta.dirname, "..");
/** Published READMEs link by this address, because npm shows them outside the repository. */
const OWN_ADDRESS = new RegExp(`^${readProject().url}/(?:blob|tree)/main(?=/)`);

/** The targets of inline links and of link definitions. */
function linksIn(markdown: string): string[] {
  const prose = withoutCodeBlocks(markdown).replaceAll(/`[^`\n]*`/g, "");
  const links = prose.matchAll(/\]\(([^)\s]+)[^)]*\)|^\[[^\]^]+\]: +(\S+)/gm);
  return Array.from(links, ([, inline, defined]) => inline ?? defined ?? "");
}

function brokenLinks(files: readonly string[], read: (file: string) => string): string[] {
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

test("every relative link and anchor in the Markdown files resolves", () => {
  const files = listFiles(ROOT);
  expect(files).toContain("README.md");
  expect(brokenLinks(files, (file) => readFileSync(join(ROOT, file), "utf8"))).toEqual([]);
});

test("the link check finds a missing file or heading, and ignores code and external links", () => {
  const pages: Record<string, string> = {
    "a.md": "# The `put` call\n## Twice\n## Twice\n```sh\n# comment\n[x](code.md)\n```\n",
    "docs/b.md": [
      "[x](../a.md#the-put-call) [x](../a.md#twice-1) [x](../docs) [x](https://example.com/x)",
      "`[x](code.md)` [x](a.md) [x](../a.md#comment) [x](#twice)",
      "[x]: https://github.com/titan-kv/titan/blob/main/gone.md",
    ].join("\n"),
  };
  expect(brokenLinks(Object.keys(pages), (file) => pages[file] ?? "")).toEqual([
    "docs/b.md: a.md",
    "docs/b.md: ../a.md#comment",
    "docs/b.md: #twice",
    "docs/b.md: https://github.com/titan-kv/titan/blob/main/gone.md",
  ]);
});
