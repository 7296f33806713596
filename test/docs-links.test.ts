/** Every relative link in the tracked Markdown files leads to a tracked file, and to a heading in it. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { listFiles } from "../scripts/files.mjs";
import { brokenLinks } from "./support/markdown-links.js";

const ROOT = join(import.meta.dirname, "..");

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
