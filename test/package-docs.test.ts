/** The guides in the packed packages, and the pages that their messages cite. */
import { execFileSync } from "node:child_process";
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { findInDocs, listContents } from "../scripts/docs/contents.mjs";
import { PLACEHOLDER } from "../scripts/project.mjs";
import { PUBLISHED, withDependencies } from "../scripts/release/published.mjs";
import { pack } from "../scripts/release/tarballs.mjs";
import { brokenLinks } from "./support/markdown-links.js";

const NAMES: string[] = [...PUBLISHED.keys()];
/** A page in a message and outside a URL, with its package if the message names one. */
const CITATION = /(?<![\w/-])(?:(@titan\/\w+)\/)?(docs\/[\w/-]+\.md(?:#[\w-]+)?)/g;
const COMMENT = /^\s*(\/\*|\*|\/\/).*$/gm;

const modules = mkdtempSync(join(tmpdir(), "titan-package-docs-"));
beforeAll(() => {
  for (const name of NAMES) {
    const [tarball = ""] = pack(modules, [name]);
    const cwd = join(modules, name);
    mkdirSync(cwd, { recursive: true });
    execFileSync("tar", ["-xzf", "-", "--strip-components=1"], {
      cwd,
      input: readFileSync(tarball),
    });
  }
});
afterAll(() => rmSync(modules, { recursive: true }));

function filesOf(name: string, pattern = "**/*.*"): string[] {
  return globSync(pattern, { cwd: join(modules, name) }).map((file) => file.replaceAll("\\", "/"));
}

function read(name: string, file: string): string {
  return readFileSync(join(modules, name, file), "utf8");
}

/** Each citation in a package's code, as its package and its page. */
function citationsIn(name: string): [string | undefined, string][] {
  return filesOf(name, "dist/**/*.{js,cjs}").flatMap((file) => {
    // The bundles of the commands break long strings across lines.
    const code = read(name, file).replaceAll("\\\n", "").replaceAll(COMMENT, "");
    return Array.from(
      code.matchAll(CITATION),
      ([, owner, page = ""]): [string | undefined, string] => [owner, page],
    );
  });
}

describe.each(NAMES)("%s", (name) => {
  test("every relative link leads to a packed file and heading, and none to the placeholder", () => {
    const relativeOnly = (file: string) => read(name, file).replaceAll(/\]\(https:[^)]*\)/g, "]");
    expect(brokenLinks(filesOf(name), relativeOnly)).toEqual([]);
    const hasPlaceholder = (file: string) => read(name, file).includes(`${PLACEHOLDER}/blob`);
    expect(filesOf(name, "**/*.md").filter(hasPlaceholder)).toEqual([]);
  });

  test("the README names the index, which lists each packed page once", () => {
    expect(read(name, "README.md")).toContain(`${name}/docs/README.md`);
    const listed = read(name, "docs/README.md").match(/(?<=^- \[.*?\]\()[^)]+/gm) ?? [];
    const pages = ["README.md", ...listed].map((page) => `docs/${page}`);
    expect(pages.toSorted()).toEqual(filesOf(name, "docs/**/*.md").toSorted());
  });

  test("each page that a message cites is installed with the package", () => {
    const installed: string[] = withDependencies(name);
    const missing = citationsIn(name).filter(([owner, page]) => {
      if (owner === undefined || !installed.includes(owner)) return true;
      const files = ["message.md", ...filesOf(owner, page.replace(/#.*/, ""))];
      const text = (file: string) => (file === "message.md" ? `[](${page})` : read(owner, file));
      return brokenLinks(files, text).includes(`message.md: ${page}`);
    });
    expect(missing).toEqual([]);
  });
});

test("`titan doctor` cites the command's own copy of a page", () => {
  expect(citationsIn("@titan/cli")).toContainEqual(["@titan/cli", "docs/operate/tls.md"]);
});

test("every guide and operator's page is in some package", () => {
  const packed = new Set(NAMES.flatMap((name) => filesOf(name, "docs/**/*.md")));
  const pages: string[] = findInDocs("{guide,operate,raft}/*.md");
  expect(pages).toContain("docs/guide/basics.md");
  expect(pages.filter((page) => !packed.has(page))).toEqual([]);
});

test("the contents for llms.txt list every page of the manual once", () => {
  const listed = listContents((page) => page).match(/(?<=^- \[.*?\]\()[^)]+/gm) ?? [];
  expect(["docs/README.md", ...listed].toSorted()).toEqual(findInDocs("**/*.md"));
});
